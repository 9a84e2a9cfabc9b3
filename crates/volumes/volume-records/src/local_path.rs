//! The built-in class `local-path`, and the names that all built-in volumes share.

use std::cmp::Reverse;

use xebec_apimachinery::object::Object;
use xebec_model::storage::is_default_class;
use xebec_model::{node_selector, node_selector_requirement, node_selector_term, object, persistent_volume};

/// The name of the built-in StorageClass.
pub const LOCAL_PATH_CLASS: &str = "local-path";
/// The built-in provisioner of folders on nodes.
pub const LOCAL_PATH_PROVISIONER: &str = "xebec.io/local-path";
/// The provisioner of k3s. The built-in one stands in for it, unless it is installed.
pub const RANCHER_PROVISIONER: &str = "rancher.io/local-path";
/// The label of a local-path volume with its node, see [`local_path_node_label`].
pub const LOCAL_PATH_NODE: &str = "xebec.io/local-path-node";
/// The annotation of a claim, and then of its volume, with the uid of the deleted claim whose data it gets.
pub const EARLIER_CLAIM: &str = "xebec.io/earlier-claim";
/// The annotation of a claim with an [`EARLIER_CLAIM`] whose folder is gone, see [`EarlierData`].
pub const EARLIER_BACKUP: &str = "xebec.io/earlier-backup";
/// The value of [`EARLIER_BACKUP`] if no backup is known.
pub const NO_BACKUP: &str = "none";
/// The annotation of a Node with the hours for which it keeps the folder of a deleted claim.
pub const KEPT_HOURS: &str = "xebec.io/deleted-volume-hours";
/// The hours of a Node without [`KEPT_HOURS`].
pub const DEFAULT_KEPT_HOURS: u16 = 24;
/// The annotation of a local-path volume that says with `false` that its folder goes at once with its claim.
pub const KEEP_AFTER_DELETION: &str = "xebec.io/keep-after-deletion";

const MAX_LABEL_BYTES: usize = 63;

/// Where the data of a deleted claim is, for the claim that an undo has made of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EarlierData<'a> {
    /// In the folder that a node has kept, or in a retained volume.
    Kept,
    /// In the backup with this ID, or the newest one of the claim with this name.
    Backup(&'a str),
    /// Nowhere. The claim gets no volume until a user names a backup, or removes [`EARLIER_CLAIM`].
    Lost,
}

impl<'a> EarlierData<'a> {
    /// What the annotations of a claim say. [`EARLIER_BACKUP`] stays when the claim is bound.
    #[must_use]
    pub fn from_claim(claim: &'a Object) -> Option<Self> {
        match claim.annotation(EARLIER_BACKUP) {
            None => claim.annotation(EARLIER_CLAIM).and(Some(Self::Kept)),
            Some("" | NO_BACKUP) => Some(Self::Lost),
            Some(backup) => Some(Self::Backup(backup)),
        }
    }

    /// The data that a claim still waits for.
    #[must_use]
    pub fn find_awaited(claim: &'a Object) -> Option<Self> {
        claim.annotation(EARLIER_CLAIM).and(Self::from_claim(claim))
    }
}

/// The value of [`LOCAL_PATH_NODE`] for a node: its name, or a hash of a name that is too long for a label.
/// No node has a `_` in its name.
#[must_use]
pub fn local_path_node_label(node: &str) -> String {
    if node.len() <= MAX_LABEL_BYTES {
        return node.to_owned();
    }
    // FNV-1a with 128 bits.
    let hash = node.bytes().fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d_u128, |hash, byte| {
        (hash ^ u128::from(byte)).wrapping_mul(0x0100_0000_0000_0000_0000_013b)
    });
    format!("{}_{hash:032x}", node.chars().take(30).collect::<String>())
}

/// The [`LOCAL_PATH_NODE`] of a volume; empty unless a built-in provisioner has made it.
#[must_use]
pub fn node_label(volume: &Object) -> &str {
    object::metadata::LABELS.get(volume).text(LOCAL_PATH_NODE)
}

/// The node that has the folder of a built-in volume.
#[must_use]
pub fn folder_node(volume: &Object) -> Option<&str> {
    let selector = persistent_volume::spec::node_affinity::REQUIRED.find(volume)?;
    let term = node_selector::NODE_SELECTOR_TERMS.get(selector).next()?;
    let requirement = node_selector_term::MATCH_FIELDS.get(term).next()?;
    let node = node_selector_requirement::VALUES.get(requirement).next()?;
    (local_path_node_label(node) == node_label(volume)).then_some(node)
}

/// The default among StorageClasses. Of several, the newest counts, and the built-in class only if it is alone.
pub fn default_class(classes: impl IntoIterator<Item = Object>) -> Option<Object> {
    classes.into_iter().filter(is_default_class).max_by_key(|class| {
        let created = object::metadata::CREATION_TIMESTAMP.find(class);
        (class.name() != LOCAL_PATH_CLASS, created, Reverse(class.name().to_owned()))
    })
}

#[cfg(test)]
mod tests {
    use xebec_json::json;
    use xebec_model::storage::IS_DEFAULT_CLASS;

    use super::*;

    fn class(name: &str, created: &str, is_default: bool) -> Object {
        let annotations = json!({IS_DEFAULT_CLASS: is_default.to_string()});
        let mut class = Object::default();
        class.set(
            &["metadata"],
            json!({"name": name, "creationTimestamp": created, "annotations": annotations}),
        );
        class
    }

    #[test]
    fn a_default_of_the_user_wins_over_the_built_in_class() {
        let mut classes = vec![class("plain", "4", false), class(LOCAL_PATH_CLASS, "3", true)];
        let name = |classes: &[Object]| default_class(classes.to_vec()).map(|class| class.name().to_owned());
        assert_eq!(name(&classes).as_deref(), Some(LOCAL_PATH_CLASS));
        classes.extend([class("old", "1", true), class("b", "2", true), class("a", "2", true)]);
        assert_eq!(name(&classes).as_deref(), Some("a"));
    }

    #[test]
    fn long_node_names_fit_a_label_and_stay_distinct() {
        assert_eq!(local_path_node_label("n1"), "n1");
        let [first, second] =
            ["a", "b"].map(|end| local_path_node_label(&format!("{}{end}", "n".repeat(70))));
        assert_eq!(first.len(), MAX_LABEL_BYTES);
        assert_ne!(first, second);
    }
}
