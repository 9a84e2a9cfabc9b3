//! The directory of a layer, in the format of overlayfs, and the notes that unpacking leaves in it.
//!
//! The kernel follows no link here. [`LayerDir::resolve`] does, as if the directory were the root, so the real
//! depth of every file is known and bounded.
//!
//! A folder is *implied* if the archive has files in it but no entry for the folder itself. Notes are
//! `trusted.` attributes, which no archive can set.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{self, AtFlags, FileType, Mode, OFlags, ResolveFlags, XattrFlags};
use rustix::io::Errno;

use super::LayerError;
use crate::image::rooted_dir::clean;

/// The search for the folder layer takes a descriptor and a stack frame for each level.
pub(in crate::image) const MAX_DEPTH: usize = 512;
/// The kernel's limit.
pub(super) const MAX_PATH_BYTES: usize = 4095;
/// The links in one path. containerd has the same limit.
const MAX_LINKS: usize = 255;

const OPAQUE: &str = "trusted.overlay.opaque";
const IMPLIED_NOTE: &str = "trusted.xebec.implied";
/// On the root: `y` or `n` for each field of [`LayerSummary`].
const SUMMARY_NOTE: &str = "trusted.xebec.summary";

/// What a layer contains, so that most layers need no search for it.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::image) struct LayerSummary {
    pub(in crate::image) has_implied_folders: bool,
    pub(in crate::image) has_whiteouts: bool,
}

pub(in crate::image) struct LayerDir {
    root: OwnedFd,
    /// `None` if the layer has no notes, like those that release 0.2.0 unpacked.
    summary: Option<LayerSummary>,
}

impl LayerDir {
    pub(in crate::image) fn open(path: &Path) -> io::Result<LayerDir> {
        let root = OwnedFd::from(File::open(path)?);
        let mut flags = [0_u8; 2];
        let summary = fs::fgetxattr(&root, SUMMARY_NOTE, &mut flags[..]).is_ok().then_some(LayerSummary {
            has_implied_folders: flags[0] == b'y',
            has_whiteouts: flags[1] == b'y',
        });
        Ok(LayerDir { root, summary })
    }

    /// Opens the folder at a clean path without links.
    pub(in crate::image) fn folder(&self, path: &Path) -> Result<OwnedFd, Errno> {
        open_folder(&self.root, if path.as_os_str().is_empty() { Path::new(".") } else { path })
    }

    /// Returns the clean path without links that `path` stands for. It need not exist.
    pub(in crate::image) fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        let mut path = bounded_path(path)?;
        for _ in 0..=MAX_LINKS {
            match self.replace_first_link(&path)? {
                Some(replaced) => path = bounded_path(&replaced)?,
                None => return Ok(path),
            }
        }
        Err(Errno::LOOP.into())
    }

    fn replace_first_link(&self, path: &Path) -> io::Result<Option<PathBuf>> {
        let mut folder = self.root.try_clone()?;
        let mut walked = PathBuf::new();
        let mut names = path.iter();
        while let Some(name) = names.next() {
            match open_folder(&folder, Path::new(name)) {
                Ok(next) => folder = next,
                Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => {
                    let Ok(target) = fs::readlinkat(&folder, name, Vec::new()) else { break };
                    return Ok(Some(walked.join(OsStr::from_bytes(target.as_bytes())).join(names.as_path())));
                }
                Err(error) => return Err(error.into()),
            }
            walked.push(name);
        }
        Ok(None)
    }

    /// What the layer may contain.
    pub(in crate::image) fn summary(&self) -> LayerSummary {
        self.summary.unwrap_or(LayerSummary { has_implied_folders: true, has_whiteouts: true })
    }

    pub(super) fn note_summary(&self, summary: LayerSummary) -> io::Result<()> {
        let flags =
            [summary.has_implied_folders, summary.has_whiteouts].map(|has| if has { b'y' } else { b'n' });
        set_note(&self.root, SUMMARY_NOTE, &flags)
    }

    /// Whether one of this layer's folders is implied.
    pub(in crate::image) fn is_implied(&self, folder: &OwnedFd) -> io::Result<bool> {
        match self.summary {
            Some(_) => Ok(is_flag_set(folder, IMPLIED_NOTE)),
            // Release 0.2.0 gave every folder that has an entry a time in whole seconds.
            None => Ok(fs::fstat(folder)?.st_mtime_nsec != 0),
        }
    }
}

/// The clean form of a path, if it is within the limits.
pub(super) fn bounded_path(path: &Path) -> Result<PathBuf, LayerError> {
    let path = clean(path);
    let is_too_long = path.as_os_str().len() > MAX_PATH_BYTES || path.iter().count() > MAX_DEPTH;
    if is_too_long { Err(LayerError::PathTooLong) } else { Ok(path) }
}

pub(super) fn open_folder(parent: &OwnedFd, path: &Path) -> Result<OwnedFd, Errno> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    fs::openat2(parent, path, flags, Mode::empty(), ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS)
}

pub(super) fn note_implied(folder: &OwnedFd) -> io::Result<()> {
    set_note(folder, IMPLIED_NOTE, b"y")
}

pub(super) fn forget_implied(folder: &OwnedFd) -> io::Result<()> {
    if is_flag_set(folder, IMPLIED_NOTE) {
        fs::fremovexattr(folder, IMPLIED_NOTE)?;
    }
    Ok(())
}

/// Hides what lower layers have in this folder.
pub(super) fn make_opaque(folder: &OwnedFd) -> io::Result<()> {
    Ok(fs::fsetxattr(folder, OPAQUE, b"y", XattrFlags::empty())?)
}

pub(in crate::image) fn is_opaque(folder: &OwnedFd) -> bool {
    is_flag_set(folder, OPAQUE)
}

pub(in crate::image) fn is_whiteout(parent: &OwnedFd, name: &OsStr) -> bool {
    fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW).is_ok_and(|stat| {
        FileType::from_raw_mode(stat.st_mode) == FileType::CharacterDevice && stat.st_rdev == 0
    })
}

fn is_flag_set(folder: &OwnedFd, name: &str) -> bool {
    let mut value = [0_u8];
    fs::fgetxattr(folder, name, &mut value[..]).is_ok() && value == *b"y"
}

fn set_note(folder: &OwnedFd, name: &str, value: &[u8]) -> io::Result<()> {
    match fs::fsetxattr(folder, name, value, XattrFlags::empty()) {
        // Without root, the layer gets no notes at all.
        Ok(()) | Err(Errno::PERM | Errno::NOTSUP) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
