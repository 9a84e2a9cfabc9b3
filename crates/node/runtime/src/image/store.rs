//! The node's image store on disk.
//!
//! ```text
//! images/lock                   held while images are added or removed
//! images/leases.lock            held while leases are written or checked
//! images/blobs/<hex>            manifests and configs
//! images/layers/<hex>/          an unpacked layer, named by its diff id
//! images/folders/<hex>/         the folder layer of a stack of layers
//! images/refs/<hex of name>     {"name", "manifest"}, and "registry_digest" and "audience" if it was pulled
//! images/leases/<owner>         the layers that a running container uses
//! images/tmp/                   incomplete files and directories
//! images/tmp/pull-<random>/     the incomplete layers of a pull
//! ```
//!
//! Several processes may use the store at the same time, such as the agent and `xebec image
//! import`. A file lock serializes changes. Readers see only complete files, since these are renamed
//! into place.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use nix::fcntl::{Flock, FlockArg};
use xebec_file_tree::remove_tree;
use xebec_files::{AtomicFile, PRIVATE_MODE, write_without_sync};

use super::folder_layer::folder_layer_id;
use super::go_json::DocumentSource;
use super::layer::publish_layer;
use super::pull_dir::is_pull_dir;
use super::references::ImageReference;
use super::{Digest, ImageName, ProcessConfig, decode};
use crate::RuntimeError;
use crate::error::if_found;

/// The image store of a node.
#[derive(Debug, Clone)]
pub struct ImageStore {
    pub(super) root: PathBuf,
}

/// An image that is complete in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// Its manifest's digest.
    pub digest: Digest,
    /// The default settings of its containers.
    pub process: ProcessConfig,
    /// The digests of its uncompressed layers, lowest first.
    pub diff_ids: Vec<Digest>,
    /// Its unpacked layers, lowest first. A repeated layer appears only at its highest position,
    /// since overlayfs refuses the same directory twice.
    pub layers: Vec<PathBuf>,
    /// The total size of its compressed layers in bytes.
    pub size_bytes: u64,
}

impl ImageStore {
    /// Opens the store in `data_dir/images`. Creates it if it does not exist.
    pub fn open(data_dir: &Path) -> Result<ImageStore, RuntimeError> {
        let store = ImageStore { root: data_dir.join("images") };
        private_dir(&store.root).map_err(|error| RuntimeError::io_at("creating", &store.root, error))?;
        for dir in ["blobs", "folders", "layers", "refs", "leases", "tmp"] {
            let path = store.root.join(dir);
            fs::create_dir_all(&path).map_err(|error| RuntimeError::io_at("creating", &path, error))?;
        }
        Ok(store)
    }

    /// Finds an image by name, which is normalized first. If the name has a digest, only the digest
    /// counts.
    pub fn find(&self, name: &str) -> Result<Option<Image>, RuntimeError> {
        let parsed: ImageName = name.parse().map_err(|error: super::NameError| RuntimeError::Image {
            image: name.into(),
            message: error.to_string(),
        })?;
        match self.manifest_digest(&parsed)? {
            Some(digest) => self.load(&digest, name),
            None => Ok(None),
        }
    }

    /// Removes a name, and then all layers that no other name and no container uses. Returns
    /// `false` if the name does not exist.
    pub fn rm(&self, name: &str) -> Result<bool, RuntimeError> {
        let parsed: ImageName =
            name.parse().map_err(|error: super::NameError| RuntimeError::Invalid(error.to_string()))?;
        let _lock = self.lock()?;
        self.clear_tmp()?;
        let path = self.reference_path(&parsed.to_string());
        if if_found("removing", &path, fs::remove_file(&path))?.is_none() {
            return Ok(false);
        }
        self.remove_unreferenced()?;
        Ok(true)
    }

    /// Removes everything that no name and no container uses, such as an image that lost its name
    /// while a container used it. Returns whether anything was removed.
    pub fn reclaim(&self) -> Result<bool, RuntimeError> {
        let _lock = self.lock()?;
        self.clear_tmp()?;
        self.remove_unreferenced()
    }

    /// Protects an image's layers while a container uses them, even if the image loses its names.
    /// `owner` is used as a file name. Returns `false` if a layer was removed in the meantime.
    pub fn lease(&self, owner: &str, image: &Image) -> Result<bool, RuntimeError> {
        let _lock = self.lock_leases()?;
        if !image.layers.iter().all(|layer| layer.is_dir()) {
            return Ok(false);
        }
        let bytes = serde_json::to_vec(&image.diff_ids).expect("digests are strings");
        // A lease protects a running container, so it need not survive the host.
        let path = self.root.join("leases").join(owner);
        write_without_sync(&path, &bytes).map_err(|error| RuntimeError::io_at("writing", &path, error))?;
        self.mark_used(&image.digest, Timestamp::now());
        Ok(true)
    }

    /// Releases all leases whose owner starts with this prefix. The next [`ImageStore::rm`] or
    /// [`ImageStore::reclaim`] removes unused layers.
    pub fn release(&self, owner_prefix: &str) -> Result<(), RuntimeError> {
        for path in self.files("leases")? {
            if path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(owner_prefix)) {
                remove_file(&path)?;
            }
        }
        Ok(())
    }

    /// Releases one lease.
    pub fn release_one(&self, owner: &str) -> Result<(), RuntimeError> {
        remove_file(&self.root.join("leases").join(owner))
    }

    /// The layers of each container.
    pub(super) fn leases(&self) -> Result<Vec<Vec<Digest>>, RuntimeError> {
        let mut leases = Vec::new();
        for path in self.files("leases")? {
            let bytes = if_found("reading", &path, fs::read(&path))?.unwrap_or_default();
            match serde_json::from_slice(&bytes) {
                Ok(layers) => leases.push(layers),
                // A power failure has left it incomplete, and has ended the container too.
                Err(error) if error.is_eof() || bytes.contains(&0) => {}
                Err(error) => return Err(RuntimeError::io_at("reading", &path, error)),
            }
        }
        Ok(leases)
    }

    pub(super) fn blob_path(&self, digest: &Digest) -> PathBuf {
        self.root.join("blobs").join(digest.hex())
    }

    pub(super) fn layer_path(&self, diff_id: &Digest) -> PathBuf {
        self.root.join("layers").join(diff_id.hex())
    }

    pub(super) fn tmp(&self) -> PathBuf {
        self.root.join("tmp")
    }

    /// Acquires the lock that is required to change the store. It is released on drop or when the
    /// process exits.
    pub(super) fn lock(&self) -> Result<Flock<File>, RuntimeError> {
        self.lock_file("lock")
    }

    /// Acquires the lock that is required to protect layers, or to remove unprotected ones.
    pub(super) fn lock_leases(&self) -> Result<Flock<File>, RuntimeError> {
        self.lock_file("leases.lock")
    }

    fn lock_file(&self, name: &str) -> Result<Flock<File>, RuntimeError> {
        let path = self.root.join(name);
        let fail = |error: io::Error| RuntimeError::io_at("locking", &path, error);
        let file = File::options().create(true).truncate(false).write(true).open(&path).map_err(fail)?;
        Flock::lock(file, FlockArg::LockExclusive).map_err(|(_, errno)| fail(errno.into()))
    }

    /// Removes leftovers of interrupted operations. The caller holds the lock.
    pub(super) fn clear_tmp(&self) -> Result<(), RuntimeError> {
        self.remove_abandoned_pulls()?;
        for path in self.files("tmp")?.into_iter().filter(|path| !is_pull_dir(path) && path.is_dir()) {
            remove_tree(&path).map_err(|error| RuntimeError::io_at("removing", &path, error))?;
        }
        Ok(())
    }

    /// Stores a layer unless it exists. `fill` creates its files in an empty directory. The caller holds the lock.
    pub(super) fn put_layer(
        &self,
        diff_id: &Digest,
        fill: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let target = self.layer_path(diff_id);
        if target.is_dir() {
            return Ok(());
        }
        let partial = self.tmp().join(format!("{}.layer", diff_id.hex()));
        fs::create_dir(&partial)?;
        // The cause may be a full disk. The next import removes what stays.
        fill(&partial).inspect_err(|_| drop(self.clear_tmp()))?;
        publish_layer(&partial, &target)
    }

    /// Stores an image whose layers are unpacked. Its names are written last, so they never dangle.
    pub(super) fn put_image(
        &self,
        config: &[u8],
        manifest: &[u8],
        names: &[ImageName],
    ) -> Result<(), RuntimeError> {
        self.put_blob(config)?;
        let digest = self.put_blob(manifest)?;
        names.iter().try_for_each(|name| {
            self.put_reference(&ImageReference {
                name: name.to_string(),
                manifest: digest.clone(),
                registry_digest: None,
                audience: None,
            })
        })
    }

    pub(super) fn put_blob(&self, bytes: &[u8]) -> Result<Digest, RuntimeError> {
        let digest = Digest::from_bytes(bytes);
        self.write(&self.blob_path(&digest), bytes)?;
        Ok(digest)
    }

    /// Writes a file atomically, with a temporary name that no other process uses.
    pub(super) fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), RuntimeError> {
        let name = path.file_name().expect("every path here has a name").to_string_lossy();
        let partial = self.tmp().join(format!("{name}.{}", std::process::id()));
        let written = AtomicFile::create_at(path, partial, PRIVATE_MODE).and_then(|mut file| {
            file.write_all(bytes)?;
            file.commit()
        });
        written.map_err(|error| RuntimeError::io_at("writing", path, error))
    }

    pub(super) fn files(&self, dir: &str) -> Result<Vec<PathBuf>, RuntimeError> {
        let path = self.root.join(dir);
        let read = fs::read_dir(&path).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        read.map_err(|error| RuntimeError::io_at("reading", &path, error))
    }

    /// Reads an image. `None` if a part of it is missing.
    pub(super) fn load(&self, digest: &Digest, name: &str) -> Result<Option<Image>, RuntimeError> {
        let Some((config, size_bytes)) = self.document(digest, name, config_digest_and_size)? else {
            return Ok(None);
        };
        let Some((process, diff_ids)) = self.document(&config, name, process_and_diff_ids)? else {
            return Ok(None);
        };
        let mut seen = BTreeSet::new();
        let topmost = diff_ids.iter().rev().filter(|id| seen.insert(*id));
        let mut layers: Vec<PathBuf> = topmost.map(|id| self.layer_path(id)).collect();
        layers.reverse();
        if !layers.iter().all(|layer| layer.is_dir()) {
            return Ok(None);
        }
        Ok(Some(Image { digest: digest.clone(), process, diff_ids, layers, size_bytes }))
    }

    /// Reads a blob, verifies its digest and parses it.
    fn document<T>(
        &self,
        digest: &Digest,
        name: &str,
        parse: fn(&[u8]) -> io::Result<T>,
    ) -> Result<Option<T>, RuntimeError> {
        let path = self.blob_path(digest);
        let fail = |message: String| RuntimeError::Image { image: name.into(), message };
        let Some(bytes) = if_found("reading", &path, fs::read(&path))? else { return Ok(None) };
        if Digest::from_bytes(&bytes) != *digest {
            return Err(fail(format!("{} is damaged; import the image again", path.display())));
        }
        parse(&bytes).map(Some).map_err(|error| fail(error.to_string()))
    }

    /// Removes unused blobs and layers. Returns whether there were any. The caller holds the lock.
    pub(super) fn remove_unreferenced(&self) -> Result<bool, RuntimeError> {
        let mut kept = BTreeSet::new();
        for reference in self.references()? {
            kept.insert(reference.manifest.hex().to_owned());
            let Some((config, _)) =
                self.document(&reference.manifest, &reference.name, config_digest_and_size)?
            else {
                continue;
            };
            kept.insert(config.hex().to_owned());
            if let Some((_, diff_ids)) = self.document(&config, &reference.name, process_and_diff_ids)? {
                kept.extend(directory_names(&diff_ids));
            }
        }
        let leases = self.lock_leases()?;
        for diff_ids in self.leases()?.iter().chain([&self.staged_layers()?]) {
            kept.extend(directory_names(diff_ids));
        }
        let unneeded = |path: &PathBuf| {
            !path.file_name().is_some_and(|name| kept.contains(name.to_string_lossy().as_ref()))
        };
        let blobs: Vec<PathBuf> = self.files("blobs")?.into_iter().filter(unneeded).collect();
        for path in &blobs {
            remove_file(path)?;
        }
        let mut unused = Vec::new();
        for path in self.files("layers")?.into_iter().chain(self.files("folders")?).filter(unneeded) {
            unused.push(self.move_to_tmp(&path)?);
        }
        drop(leases);
        for path in &unused {
            remove_tree(path).map_err(|error| RuntimeError::io_at("removing", path, error))?;
        }
        Ok(!blobs.is_empty() || !unused.is_empty())
    }

    /// Moves a directory away before its deletion, so that nobody sees it half deleted.
    fn move_to_tmp(&self, path: &Path) -> Result<PathBuf, RuntimeError> {
        let name = path.file_name().expect("every path here has a name").to_string_lossy();
        let renamed = self.tmp().join(format!("{name}.gone"));
        fs::rename(path, &renamed).map_err(|error| RuntimeError::io_at("removing", path, error))?;
        Ok(renamed)
    }
}

/// The names of the directories that a stack of layers needs.
fn directory_names(diff_ids: &[Digest]) -> impl Iterator<Item = String> {
    diff_ids.iter().cloned().chain([folder_layer_id(diff_ids)]).map(|id| id.hex().to_owned())
}

/// Parses a manifest. Returns the digest of its config and the total size of its layers.
fn config_digest_and_size(manifest: &[u8]) -> io::Result<(Digest, u64)> {
    let manifest = decode::manifest(manifest, DocumentSource::Store)?;
    let size_bytes = manifest.layers().iter().map(|layer| layer.size()).fold(0, u64::saturating_add);
    Ok((Digest::from_descriptor(manifest.config())?, size_bytes))
}

fn process_and_diff_ids(config: &[u8]) -> io::Result<(ProcessConfig, Vec<Digest>)> {
    let config = decode::config(config, DocumentSource::Store)?;
    let process = config.config().as_ref().map(ProcessConfig::from).unwrap_or_default();
    Ok((process, decode::diff_ids(&config)?))
}

/// Creates a directory that only root can access. Images can contain setuid programs, and container
/// configurations contain Secrets.
pub(crate) fn private_dir(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o700))
}

pub(super) fn remove_file(path: &Path) -> Result<(), RuntimeError> {
    if_found("removing", path, fs::remove_file(path)).map(drop)
}

pub(super) fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, RuntimeError> {
    let Some(bytes) = if_found("reading", path, fs::read(path))? else { return Ok(None) };
    serde_json::from_slice(&bytes).map(Some).map_err(|error| RuntimeError::io_at("reading", path, error))
}
