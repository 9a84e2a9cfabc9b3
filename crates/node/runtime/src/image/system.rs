//! The system image `xebec.local/system:<version>`, which contains this executable as
//! `/xebec`.
//!
//! A static executable needs no other files. One from `cargo install` is linked dynamically, and takes
//! its libraries along. The files are copied into a layer once per build, without an archive.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};

use oci_spec::image::{Descriptor, MediaType};

use super::digest::HashingStream;
use super::pack::file_header;
use super::{Digest, ImageName, ImageStore, ProcessConfig, encode};
use crate::{RuntimeError, check_disk_headroom};

/// The path of the executable in the image.
pub const SYSTEM_ENTRYPOINT: &str = "/xebec";
/// A volume of the image, and so writable in a read-only root. An `emptyDir` would make `kubectl drain` refuse the pod.
const SCRATCH_FOLDER: &str = "tmp";
const SCRATCH_MODE: u32 = 0o1777;

/// The name of the system image for a version.
pub fn system_image_name(version: &str) -> String {
    format!("xebec.local/system:{version}")
}

/// A file of the host that goes into the image.
struct ImageFile<'a> {
    source: &'a Path,
    /// Relative to the image's root, and without `..`.
    path: PathBuf,
}

impl<'a> ImageFile<'a> {
    fn new(source: &'a Path, path: &Path) -> Self {
        Self { source, path: path.components().filter(|part| matches!(part, Component::Normal(_))).collect() }
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }
}

impl ImageStore {
    /// Creates the system image from an executable and its libraries, unless it exists. Returns its name.
    pub fn add_system_image(
        &self,
        executable: &Path,
        libraries: &[PathBuf],
        version: &str,
    ) -> Result<String, RuntimeError> {
        let name = system_image_name(version);
        match self.add_executable(executable, libraries, &name) {
            // The agent must start, since it is what evicts pods from a full disk.
            Err(error) if matches!(self.find(&name), Ok(Some(_))) => {
                tracing::error!(%error, "the system pods keep their earlier build: make room, and restart the node");
            }
            added => added.map_err(|error| RuntimeError::io_at("packing", executable, error))?,
        }
        Ok(name)
    }

    fn add_executable(&self, executable: &Path, libraries: &[PathBuf], name: &str) -> io::Result<()> {
        let parsed: ImageName = name.parse().map_err(io::Error::other)?;
        let _lock = self.lock().map_err(io::Error::other)?;
        let mut files = vec![ImageFile::new(executable, SYSTEM_ENTRYPOINT.as_ref())];
        files.extend(libraries.iter().map(|library| ImageFile::new(library, library)));
        let stamp = files.iter().map(|file| stamp(file.source)).collect::<io::Result<Vec<_>>>()?.join("\n");
        let known = fs::read_to_string(self.tmp().join("system.stamp")).unwrap_or_default();
        if known == stamp && matches!(self.find(name), Ok(Some(_))) {
            return Ok(());
        }
        self.clear_tmp().map_err(io::Error::other)?;
        let (diff_id, size) = layer_digest(&files)?;
        self.put_layer(&diff_id, |dir| copy_files(&files, dir))?;
        let process = ProcessConfig {
            entrypoint: Some(vec![SYSTEM_ENTRYPOINT.into()]),
            env: library_search_path(&files[1..]).map(|variable| vec![variable]),
            working_dir: "/".into(),
            volumes: vec![format!("/{SCRATCH_FOLDER}")],
            ..ProcessConfig::default()
        };
        let config = encode::config(process, &diff_id);
        let manifest =
            encode::manifest(&config, vec![Descriptor::new(MediaType::ImageLayer, size, &diff_id)]);
        self.put_image(&config, &manifest, &[parsed]).map_err(io::Error::other)?;
        fs::write(self.tmp().join("system.stamp"), stamp)
    }
}

fn copy_files(files: &[ImageFile<'_>], dir: &Path) -> io::Result<()> {
    for file in files {
        fs::create_dir_all(dir.join(file.folder()))?;
        check_disk_headroom(dir, fs::metadata(file.source)?.len())?;
        fs::copy(file.source, dir.join(&file.path))?;
        // The system pods do not run as root, and the agent may have any umask.
        for path in file.path.ancestors() {
            fs::set_permissions(dir.join(path), fs::Permissions::from_mode(0o755))?;
        }
    }
    fs::create_dir_all(dir.join(SCRATCH_FOLDER))?;
    fs::set_permissions(dir.join(SCRATCH_FOLDER), fs::Permissions::from_mode(SCRATCH_MODE))
}

/// Tells the dynamic loader where the libraries are, since the image has no `ld.so.cache`.
fn library_search_path(libraries: &[ImageFile<'_>]) -> Option<String> {
    let mut folders: Vec<String> =
        libraries.iter().map(|file| format!("/{}", file.folder().display())).collect();
    folders.dedup();
    (!folders.is_empty()).then(|| format!("LD_LIBRARY_PATH={}", folders.join(":")))
}

/// Identifies a build of a file without reading it.
fn stamp(file: &Path) -> io::Result<String> {
    let metadata = fs::metadata(file)?;
    let dev = metadata.dev();
    let inode = metadata.ino();
    let size = metadata.size();
    Ok(format!("{dev} {inode} {size} {}.{}", metadata.mtime(), metadata.mtime_nsec()))
}

/// The digest and size of the layer's tar, which is never written to disk.
fn layer_digest(files: &[ImageFile<'_>]) -> io::Result<(Digest, u64)> {
    let mut tar = tar::Builder::new(HashingStream::new(io::sink()));
    for file in files {
        let source = File::open(file.source)?;
        let size = source.metadata()?.len();
        tar.append_data(&mut file_header(size, 0o755), &file.path, source.take(size))?;
    }
    let mut scratch = file_header(0, SCRATCH_MODE);
    scratch.set_entry_type(tar::EntryType::Directory);
    tar.append_data(&mut scratch, SCRATCH_FOLDER, io::empty())?;
    let (_, digest, size) = tar.into_inner()?.finish();
    Ok((digest, size))
}
