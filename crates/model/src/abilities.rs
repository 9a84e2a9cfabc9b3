//! What the release on a node can do. Its agent declares that in an annotation, so that masters compare no version names.
//!
//! The value is the agent's `containerRuntimeVersion` and then the abilities, separated by spaces. An earlier agent leaves
//! the annotation in place, so it counts only while the Node reports that version.

use xebec_api::object::Object;

use crate::node;

/// The annotation of a Node.
pub const ABILITIES_ANNOTATION: &str = "xebec.io/abilities";
/// The agent renews its certificate and its pods' tokens when the cluster's keys change.
pub const KEY_ROTATION: &str = "key-rotation";
/// The agent keeps pods from a volume until it is restored.
pub const VOLUME_RESTORE: &str = "volume-restore";
/// The `containerRuntimeVersion` of this release.
pub const RUNTIME_VERSION: &str = concat!("xebec://", env!("CARGO_PKG_VERSION"));

/// The annotation's value for this release.
#[must_use]
pub fn declaration() -> String {
    [RUNTIME_VERSION, KEY_ROTATION, VOLUME_RESTORE].join(" ")
}

/// Whether a Node has an agent, and that agent lacks an ability.
#[must_use]
pub fn agent_lacks(node: &Object, ability: &str) -> bool {
    let runtime_version = node::status::node_info::CONTAINER_RUNTIME_VERSION.get(node);
    let declaration = node.annotation(ABILITIES_ANNOTATION).unwrap_or_default();
    let Some(version) = runtime_version.strip_prefix("xebec://") else { return false };
    let mut words = declaration.split(' ');
    if words.next() == Some(runtime_version) {
        return !words.any(|declared| declared == ability);
    }
    // Release 0.3 has this ability, but is older than the annotation.
    !(ability == KEY_ROTATION && version.starts_with("0.3."))
}
