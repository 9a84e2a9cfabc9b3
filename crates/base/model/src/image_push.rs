//! The record of one `xctl image push`, a ConfigMap. Nodes keep the archive while it exists, and the leader copies
//! the archive to those that lack it.
//!
//! `xctl` creates the record before it sends anything, and adds the images' names when it has finished.

use xebec_apimachinery::object::Object;
use xebec_json::json;

use crate::config_map;

/// The namespace of the records.
pub const NAMESPACE: &str = "kube-system";
/// The label of each record.
pub const LABEL: &str = "xebec.io/image-push";
/// A record's name is this and its number.
pub const NAME_PREFIX: &str = "image-push-";

/// What a record says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImagePush {
    /// A later push has a higher one.
    pub number: u64,
    /// Of the archive, in hexadecimal digits.
    pub sha256: String,
    /// Of the archive.
    pub size_bytes: u64,
    /// The label selector of the nodes that get it. Empty for all.
    pub selector: String,
    /// The names in the archive. Empty until the push has finished.
    pub images: Vec<String>,
}

impl ImagePush {
    /// `None` for any other ConfigMap.
    #[must_use]
    pub fn from_record(record: &Object) -> Option<Self> {
        let data = config_map::DATA.get(record);
        Some(Self {
            number: record.name().strip_prefix(NAME_PREFIX)?.parse().ok()?,
            sha256: data.get("sha256")?.to_owned(),
            size_bytes: data.text("bytes").parse().ok()?,
            selector: data.text("selector").to_owned(),
            images: data.text("images").split_whitespace().map(str::to_owned).collect(),
        })
    }

    /// The name of the record.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{NAME_PREFIX}{}", self.number)
    }

    /// The ConfigMap.
    #[must_use]
    pub fn to_record(&self) -> Object {
        let metadata = json!({"namespace": NAMESPACE, "name": self.name(), "labels": {LABEL: "true"}});
        let mut record =
            Object::from_typed(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}));
        config_map::DATA.insert(&mut record, "sha256", self.sha256.as_str());
        config_map::DATA.insert(&mut record, "bytes", self.size_bytes.to_string());
        config_map::DATA.insert(&mut record, "selector", self.selector.as_str());
        config_map::DATA.insert(&mut record, "images", self.images.join(" "));
        record
    }

    /// Whether `xctl` has sent the archive to all nodes that it could reach.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        !self.images.is_empty()
    }

    /// Whether later pushes have each of its images, for all of its nodes.
    #[must_use]
    pub fn is_superseded(&self, all: &[Self]) -> bool {
        let later = all.iter().filter(|push| push.number > self.number);
        let covering = later.filter(|push| push.selector.is_empty() || push.selector == self.selector);
        self.is_finished()
            && self.images.iter().all(|image| covering.clone().any(|push| push.images.contains(image)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_push_is_superseded_when_no_node_needs_any_of_its_images() {
        let pushes = [("a b", ""), ("a c", ""), ("b", "arm"), ("", ""), ("a", ""), ("b", ""), ("c", "arm")];
        let pushes = Vec::from_iter(pushes.into_iter().zip(1..).map(|((images, selector), number)| {
            let images = images.split_whitespace().map(str::to_owned).collect();
            let push = ImagePush { number, images, selector: selector.to_owned(), ..ImagePush::default() };
            ImagePush::from_record(&push.to_record()).expect("a record")
        }));
        let superseded = pushes.iter().filter(|push| push.is_superseded(&pushes));
        assert_eq!(Vec::from_iter(superseded.map(|push| push.number)), [1, 3]);
    }
}
