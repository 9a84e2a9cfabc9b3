//! [`ScalePaths`]: the fields of a custom object that the subresource `scale` reads and writes.

use xebec_apimachinery::object::Object;
use xebec_model::{CustomResourceSubresourceScale, custom_resource_subresource_scale as scale};

/// The maximum number of fields in a path. A write creates one nested map for each.
pub const MAX_PATH_FIELDS: usize = 32;

/// Paths such as `.spec.replicas`.
#[derive(Clone, Debug)]
pub struct ScalePaths {
    spec_replicas: String,
    status_replicas: String,
    label_selector: String,
}

impl ScalePaths {
    pub(super) fn from_subresource(scale: &CustomResourceSubresourceScale) -> Option<Self> {
        let [spec_replicas, status_replicas, label_selector] =
            [scale::SPEC_REPLICAS_PATH, scale::STATUS_REPLICAS_PATH, scale::LABEL_SELECTOR_PATH]
                .map(|field| field.get(scale).to_owned());
        let is_writable =
            spec_replicas.starts_with(".spec.") && split_path(&spec_replicas).len() <= MAX_PATH_FIELDS;
        is_writable.then_some(Self { spec_replicas, status_replicas, label_selector })
    }

    /// The path of the desired replicas.
    #[must_use]
    pub fn spec_replicas(&self) -> Vec<&str> {
        split_path(&self.spec_replicas)
    }

    /// The path of the observed replicas.
    #[must_use]
    pub fn status_replicas(&self) -> Vec<&str> {
        split_path(&self.status_replicas)
    }

    /// The pod selector of an object, or `""`.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "the definition gives the path")]
    pub fn selector<'a>(&self, object: &'a Object) -> &'a str {
        object.text(&split_path(&self.label_selector))
    }

    /// The paths of the desired and the observed replicas, as the definition spells them.
    #[must_use]
    pub fn replica_paths(&self) -> [&str; 2] {
        [&self.spec_replicas, &self.status_replicas]
    }
}

/// The fields of a path such as `.spec.color`. There is at least one.
#[must_use]
pub fn split_path(path: &str) -> Vec<&str> {
    path.strip_prefix('.').unwrap_or(path).split('.').collect()
}
