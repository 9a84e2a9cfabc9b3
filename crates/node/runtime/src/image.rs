//! Images: packing, importing and pulling them, and the node's image store.
//!
//! The store keeps manifests and configs as blobs named by their SHA-256 digest, and each layer
//! unpacked in a directory named by its diff id. It does not keep compressed layers. Everything is
//! created under a temporary name, synced, and then renamed. A file with its final name is
//! therefore complete and verified.

mod archive;
mod audience;
mod decode;
mod digest;
mod encode;
mod folder_layer;
mod gc;
mod go_json;
mod import;
mod layer;
mod loaded_libraries;
mod name;
mod pack;
mod process_config;
mod pull;
mod pull_dir;
mod pull_error;
mod references;
mod registry;
mod rooted_dir;
mod store;
mod system;
#[cfg(test)]
mod tests;

pub use audience::ImageAudience;
pub use digest::Digest;
pub use layer::{ArchiveRoom, unpack_volume};
pub(crate) use loaded_libraries::loaded_libraries;
pub use name::{ImageName, NameError};
pub use pack::{PackOptions, pack};
pub use process_config::ProcessConfig;
pub use pull::ImagePuller;
pub use pull_error::{PullError, PullErrorKind};
pub use registry::{Credentials, K3S_REGISTRIES_FILE, Mirror, RegistriesConfig, RegistryConfig};
pub(crate) use rooted_dir::{RootedDir, c_string, openat2};
pub(crate) use store::private_dir;
pub use store::{Image, ImageStore};
pub use system::{SYSTEM_ENTRYPOINT, system_image_name};

/// Unpacks a layer into an empty folder.
///
/// # Errors
/// If the layer is invalid.
#[cfg(feature = "fuzz")]
pub fn unpack_layer(layer: &[u8], dir: &std::path::Path) -> std::io::Result<()> {
    layer::unpack(layer, dir).map(drop)
}
