//! What an agent says about its release: its version, and the abilities that masters of release 0.4.0 ask for.
//!
//! Those masters refuse to rotate keys, or to restore a volume on a node, unless the Node has the annotation. Its value is
//! the agent's `containerRuntimeVersion` and then the abilities, separated by spaces.

/// The annotation of a Node.
pub const ABILITIES_ANNOTATION: &str = "xebec.io/abilities";
/// The `containerRuntimeVersion` of this release.
pub const RUNTIME_VERSION: &str = concat!("xebec://", env!("CARGO_PKG_VERSION"));

/// The annotation's value for this release.
#[must_use]
pub fn declaration() -> String {
    format!("{RUNTIME_VERSION} key-rotation volume-restore")
}

/// The version of Xebec in a Node's `containerRuntimeVersion`. `None` if no agent of Xebec has written it.
#[must_use]
pub fn agent_version(runtime_version: &str) -> Option<&str> {
    runtime_version.strip_prefix("xebec://")
}
