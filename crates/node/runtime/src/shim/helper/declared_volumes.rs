//! The paths that an image declares with `VOLUME`. Each is a writable mount of one container, even in a read-only
//! root, and lies in the folder that is measured and removed with that container.
//!
//! A volume that is empty in the image is a plain folder, since `docker` and the like cannot put an overlay on an
//! overlay. A volume with files is bound from the container's own overlay, so that nothing is copied until it is
//! written.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use super::mount_tree::{MountTree, PathError};
use crate::Mount;
use crate::selinux::relabel::relabel_tree;
use crate::shim::protocol::ShimFailure;

/// The most volumes that an image may declare.
const MAX_DECLARED_VOLUMES: usize = 256;

/// Creates the declared volumes of one container.
pub(super) struct DeclaredVolumes<'a> {
    /// The mounted image.
    pub(super) root: &'a Path,
    /// The container's folder on the disk.
    pub(super) work: &'a Path,
    /// The SELinux label of the container's files.
    pub(super) label: Option<&'a str>,
    /// Whether the container may open the device files of its image.
    pub(super) has_devices: bool,
}

impl DeclaredVolumes<'_> {
    /// Returns mounts with resolved targets. A path in a mount of `tree` gets none: unlike containerd, it must not
    /// divert data from the pod's volume into a folder that ends with the container.
    pub(super) fn create(&self, tree: &MountTree, paths: &[String]) -> Result<Vec<Mount>, ShimFailure> {
        if paths.len() > MAX_DECLARED_VOLUMES {
            return Err(ShimFailure::Invalid(format!(
                "the image declares more than {MAX_DECLARED_VOLUMES} volumes: build it with fewer"
            )));
        }
        let resolve =
            |path: &String| tree.resolve(Path::new(path)).map_err(|error| failure(path.as_ref(), &error));
        let targets = paths.iter().map(resolve).collect::<Result<BTreeSet<_>, _>>()?;
        let targets = targets.iter().filter(|target| target.parent().is_some() && tree.is_in_image(target));
        let bind_options = Vec::from_iter((!self.has_devices).then(|| "nodev".to_owned()));
        let mount = |(number, target): (usize, &PathBuf)| match self.create_source(number, target) {
            Ok(source) => {
                Ok(Mount { bind_options: bind_options.clone(), ..Mount::bind(source, target, false) })
            }
            Err(error) => Err(failure(target, &error.into())),
        };
        targets.enumerate().map(mount).collect()
    }

    /// The target has no links, and no process runs in the image yet that could add one.
    fn create_source(&self, number: usize, target: &Path) -> io::Result<PathBuf> {
        let in_image = self.root.join(target.strip_prefix("/").unwrap_or(target));
        let original = match fs::symlink_metadata(&in_image) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Ok(found) if !found.is_dir() || fs::read_dir(&in_image)?.next().is_some() => return Ok(in_image),
            found => Some(found?),
        };
        let folder = self.work.join(format!("declared-{number}"));
        fs::create_dir_all(&folder)?;
        if let Some(original) = original {
            chown(&folder, Some(original.uid()), Some(original.gid()))?;
            fs::set_permissions(&folder, original.permissions())?;
        }
        self.label.into_iter().try_for_each(|label| relabel_tree(&folder, label))?;
        Ok(folder)
    }
}

fn failure(path: &Path, error: &PathError) -> ShimFailure {
    ShimFailure::Invalid(format!("the image's VOLUME {}: {error}", path.display()))
}
