//! The system image `xebec.local/system:<version>`, which contains only this executable as
//! `/xebec`.
//!
//! The executable is static and needs no other files. It is copied into a layer once per build,
//! without an archive.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use oci_spec::image::{Descriptor, MediaType};

use super::digest::HashingStream;
use super::layer::publish_layer;
use super::pack::file_header;
use super::{Digest, ImageName, ImageStore, ProcessConfig, encode};
use crate::RuntimeError;

/// The path of the executable in the image.
pub const SYSTEM_ENTRYPOINT: &str = "/xebec";

/// The name of the system image for a version.
pub fn system_image_name(version: &str) -> String {
    format!("xebec.local/system:{version}")
}

impl ImageStore {
    /// Creates the system image from an executable, if it does not exist yet. Returns its name.
    pub fn add_system_image(&self, executable: &Path, version: &str) -> Result<String, RuntimeError> {
        let name = system_image_name(version);
        let added = self.add_executable(executable, &name);
        added.map_err(|error| RuntimeError::io(format!("packing {}", executable.display()), error))?;
        Ok(name)
    }

    fn add_executable(&self, executable: &Path, name: &str) -> io::Result<()> {
        let parsed: ImageName = name.parse().map_err(io::Error::other)?;
        let _lock = self.lock().map_err(io::Error::other)?;
        let stamp = stamp(executable)?;
        let known = fs::read_to_string(self.tmp().join("system.stamp")).unwrap_or_default();
        if known == stamp && matches!(self.find(name), Ok(Some(_))) {
            return Ok(());
        }
        self.clear_tmp().map_err(io::Error::other)?;
        let (diff_id, size) = layer_digest(executable)?;
        self.add_layer(executable, &diff_id)?;
        let process = ProcessConfig {
            entrypoint: Some(vec![SYSTEM_ENTRYPOINT.into()]),
            working_dir: "/".into(),
            ..ProcessConfig::default()
        };
        let config = encode::config(process, &diff_id);
        let manifest =
            encode::manifest(&config, vec![Descriptor::new(MediaType::ImageLayer, size, &diff_id)]);
        self.put_image(&config, &manifest, &[parsed]).map_err(io::Error::other)?;
        fs::write(self.tmp().join("system.stamp"), stamp)
    }

    fn add_layer(&self, executable: &Path, diff_id: &Digest) -> io::Result<()> {
        let target = self.layer_path(diff_id);
        if target.is_dir() {
            return Ok(());
        }
        let partial = self.tmp().join(format!("{}.layer", diff_id.hex()));
        fs::create_dir(&partial)?;
        let file = partial.join("xebec");
        fs::copy(executable, &file)?;
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755))?;
        publish_layer(&partial, &target)
    }
}

/// Identifies a build of the executable without reading it.
fn stamp(executable: &Path) -> io::Result<String> {
    let metadata = fs::metadata(executable)?;
    let (dev, inode, size) = (metadata.dev(), metadata.ino(), metadata.size());
    Ok(format!("{dev} {inode} {size} {}.{}", metadata.mtime(), metadata.mtime_nsec()))
}

/// The digest and size of the layer's tar, which is never written to disk.
fn layer_digest(executable: &Path) -> io::Result<(Digest, u64)> {
    let mut file = File::open(executable)?;
    let mut tar = tar::Builder::new(HashingStream::new(io::sink()));
    let size = file.metadata()?.len();
    tar.append_data(&mut file_header(size, 0o755), "xebec", file.by_ref().take(size))?;
    let (_, digest, size) = tar.into_inner()?.finish();
    Ok((digest, size))
}
