//! The layer of empty folders that goes on top of an image, if its other layers would show a folder wrongly.
//!
//! An archive with only `tmp/seed` implies `tmp`, which must keep the owner and mode that it has in the layers
//! below. overlayfs takes them from the highest layer. containerd copies them while it unpacks, and so stores a
//! layer once for each stack below it. Here a layer is stored once and unpacked in parallel with the others, and
//! the folder layer corrects the result.
//!
//! It also repeats each folder in which the lowest layer alone has whiteouts, since overlayfs leaves those out of
//! a listing only if it merges the folder.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::fs::{Dir, FileType, Gid, Mode, Timespec, Timestamps, Uid, XattrFlags};
use rustix::io::Errno;

use super::decode::MAX_LAYERS;
use super::layer::{LayerDir, MAX_DEPTH, is_opaque, is_whiteout, publish_layer};
use super::{Digest, Image, ImageStore, RootedDir};
use crate::RuntimeError;

/// Bounds the time of one search, in which each folder may be looked up in each layer.
const MAX_LOOKUPS: usize = 10_000_000;
/// The kernel's limit for the value of an extended attribute, and for the list of their names.
const MAX_XATTR_BYTES: usize = 64 << 10;

impl ImageStore {
    /// The directories to mount for an image, lowest first. The caller holds a lease on it.
    pub fn layers_to_mount(&self, image: &Image) -> Result<Vec<PathBuf>, RuntimeError> {
        let mut layers = image.layers.clone();
        // Earlier releases stored images that leave no room for another layer.
        if image.diff_ids.len() > MAX_LAYERS {
            return Ok(layers);
        }
        let target = self.root.join("folders").join(folder_layer_id(&image.diff_ids).hex());
        let fail = |error| RuntimeError::io(format!("merging the folders of image {}", image.digest), error);
        if !target.is_dir() {
            let staging = self.stage_pull(&[])?;
            let paths: Vec<PathBuf> = image.diff_ids.iter().map(|id| self.layer_path(id)).collect();
            create_folder_layer(&paths, &staging.path().join("folders"), &target).map_err(fail)?;
        }
        // overlayfs needs one layer, also for an image that has none.
        if layers.is_empty() || fs::read_dir(&target).map_err(fail)?.next().is_some() {
            layers.push(target);
        }
        Ok(layers)
    }
}

/// Names the folder layer of a stack of layers.
pub(super) fn folder_layer_id(diff_ids: &[Digest]) -> Digest {
    Digest::from_bytes(diff_ids.iter().map(Digest::hex).collect::<String>().as_bytes())
}

fn create_folder_layer(layers: &[PathBuf], partial: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir(partial)?;
    let search = FolderSearch {
        layers: layers.iter().map(|path| LayerDir::open(path)).collect::<io::Result<_>>()?,
        output: RootedDir::open(partial)?,
        lookups: Cell::new(0),
    };
    let levels: Vec<usize> = (0..layers.len()).rev().collect();
    if search.visit_children(Path::new(""), &levels)? {
        publish_layer(partial, target)
    } else {
        // An empty directory records the result, and needs no sync of the file system.
        fs::create_dir_all(target)
    }
}

/// Walks the merged tree as far as it has folders of layers that may need a correction. A *level* is an index
/// into `layers`, and the levels of a folder are those that overlayfs merges for it, highest first.
struct FolderSearch {
    layers: Vec<LayerDir>,
    output: RootedDir,
    lookups: Cell<usize>,
}

impl FolderSearch {
    /// Returns whether the output needs this folder because of what it contains.
    fn visit_children(&self, path: &Path, levels: &[usize]) -> io::Result<bool> {
        let mut is_needed = false;
        for level in levels.iter().filter(|level| self.is_searched(**level)) {
            for entry in Dir::new(self.layers[*level].folder(path)?)? {
                let entry = entry?;
                let name = OsStr::from_bytes(entry.file_name().to_bytes());
                is_needed |= match entry.file_type() {
                    FileType::Directory if name != "." && name != ".." => {
                        self.visit(&path.join(name), levels, *level)?
                    }
                    FileType::CharacterDevice if levels == [0] => {
                        is_whiteout(&self.layers[0].folder(path)?, name)
                    }
                    _ => false,
                };
            }
        }
        Ok(is_needed)
    }

    /// Visits a folder if `found_at` is the first of its levels to be searched. Returns whether it was copied.
    fn visit(&self, path: &Path, parent_levels: &[usize], found_at: usize) -> io::Result<bool> {
        let levels = self.merged_levels(path, parent_levels)?;
        if levels.iter().find(|level| self.is_searched(**level)) != Some(&found_at) {
            return Ok(false);
        }
        let is_needed = path.iter().count() < MAX_DEPTH && self.visit_children(path, &levels)?;
        self.copy_folder(path, levels[0], is_needed)
    }

    fn is_searched(&self, level: usize) -> bool {
        let summary = self.layers[level].summary();
        if level == 0 { summary.has_whiteouts } else { summary.has_implied_folders }
    }

    fn merged_levels(&self, path: &Path, parent_levels: &[usize]) -> io::Result<Vec<usize>> {
        let mut levels = Vec::new();
        for &level in parent_levels {
            match self.look_up(level, path)? {
                FolderLookup::Missing => {}
                FolderLookup::OtherFile => break,
                FolderLookup::Found(folder) => {
                    levels.push(level);
                    if is_opaque(&folder) {
                        break;
                    }
                }
            }
        }
        Ok(levels)
    }

    /// Copies the folder of `level` if it is needed or inherits other attributes. Returns whether it did.
    fn copy_folder(&self, path: &Path, level: usize, is_needed: bool) -> io::Result<bool> {
        let own = self.layers[level].folder(path)?;
        let source = self.find_described(path, level)?;
        let attributes = FolderAttributes::read(source.as_ref().unwrap_or(&own))?;
        if !is_needed && attributes == FolderAttributes::read(&own)? {
            return Ok(false);
        }
        self.output.dir(path)?;
        let copy = OwnedFd::from(self.output.open_file(path)?);
        attributes.apply(&copy)?;
        let stat = rustix::fs::fstat(&own)?;
        let time = Timespec { tv_sec: stat.st_mtime, tv_nsec: stat.st_mtime_nsec as i64 };
        rustix::fs::futimens(&copy, &Timestamps { last_access: time, last_modification: time })?;
        Ok(true)
    }

    /// The nearest folder at or below `level` that has an entry in its archive. As in containerd, links within
    /// a layer are followed, and opaque folders hide nothing.
    fn find_described(&self, path: &Path, level: usize) -> io::Result<Option<OwnedFd>> {
        let mut path = path.to_owned();
        for level in (0..=level).rev() {
            let mut found = (self.look_up(level, &path)?, path.clone());
            if matches!(found.0, FolderLookup::OtherFile) {
                let target = match self.layers[level].resolve(&path) {
                    Ok(target) if target.file_name().is_some() => target,
                    Err(error)
                        if error
                            .raw_os_error()
                            .is_some_and(|code| !matches!(code, libc::ELOOP | libc::ENAMETOOLONG)) =>
                    {
                        return Err(error);
                    }
                    // The link leads to the root, or nowhere.
                    _ => break,
                };
                found = (self.look_up(level, &target)?, target);
            }
            match found {
                (FolderLookup::Missing, _) => {}
                (FolderLookup::OtherFile, _) => break,
                (FolderLookup::Found(folder), target) if self.layers[level].is_implied(&folder)? => {
                    path = target
                }
                (FolderLookup::Found(folder), _) => return Ok(Some(folder)),
            }
        }
        Ok(None)
    }

    fn look_up(&self, level: usize, path: &Path) -> io::Result<FolderLookup> {
        self.lookups.set(self.lookups.get() + 1);
        if self.lookups.get() > MAX_LOOKUPS {
            return Err(io::Error::other(
                "too many layers have too many folders: build it with fewer layers",
            ));
        }
        match self.layers[level].folder(path) {
            Ok(folder) => Ok(FolderLookup::Found(folder)),
            Err(Errno::NOENT) => Ok(FolderLookup::Missing),
            Err(Errno::NOTDIR | Errno::LOOP | Errno::NAMETOOLONG) => Ok(FolderLookup::OtherFile),
            Err(error) => Err(error.into()),
        }
    }
}

enum FolderLookup {
    Found(OwnedFd),
    Missing,
    /// The path leads to or through a file, a link or a whiteout.
    OtherFile,
}

/// What an implied folder inherits.
#[derive(PartialEq)]
struct FolderAttributes {
    uid: u32,
    gid: u32,
    mode: u32,
    xattrs: BTreeMap<OsString, Vec<u8>>,
}

impl FolderAttributes {
    fn read(folder: &OwnedFd) -> io::Result<FolderAttributes> {
        let mut names = vec![0_u8; MAX_XATTR_BYTES];
        let length = match rustix::fs::flistxattr(folder, &mut names[..]) {
            Err(Errno::NOTSUP) => 0,
            length => length?,
        };
        let mut xattrs = BTreeMap::new();
        for name in names[..length].split(|byte| *byte == 0) {
            if !name.is_empty() && !name.starts_with(b"trusted.") {
                let name = OsStr::from_bytes(name);
                let mut value = vec![0_u8; MAX_XATTR_BYTES];
                let length = rustix::fs::fgetxattr(folder, name, &mut value[..])?;
                xattrs.insert(name.to_owned(), value[..length].to_vec());
            }
        }
        let stat = rustix::fs::fstat(folder)?;
        Ok(FolderAttributes { uid: stat.st_uid, gid: stat.st_gid, mode: stat.st_mode & 0o7777, xattrs })
    }

    fn apply(&self, folder: &OwnedFd) -> io::Result<()> {
        rustix::fs::fchown(folder, Some(Uid::from_raw(self.uid)), Some(Gid::from_raw(self.gid)))?;
        for (name, value) in &self.xattrs {
            rustix::fs::fsetxattr(folder, name, value, XattrFlags::empty())?;
        }
        Ok(rustix::fs::fchmod(folder, Mode::from_raw_mode(self.mode))?)
    }
}
