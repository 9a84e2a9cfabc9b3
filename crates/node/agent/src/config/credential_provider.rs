//! The `[image_credential_provider]` table of a node's configuration.

use std::path::PathBuf;

use serde::Deserialize;

/// Where the kubelet's `CredentialProviderConfig` is, and the programs that it names.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CredentialProviderPaths {
    pub(crate) config: PathBuf,
    pub(crate) bin_dir: PathBuf,
}
