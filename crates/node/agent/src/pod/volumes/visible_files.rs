//! The names that containers see in a volume from the API. Each is a link into `..data`, unless something is
//! mounted at or below it.
//!
//! The kernel drops a mount whose mount point is removed, so no file and no folder is ever removed here. A folder
//! holds the links for its part of the volume, and a file is a copy that is updated in place:
//!
//! ```text
//!   VOLUME/color        -> ..data/color
//!   VOLUME/conf.d/base  -> ../..data/conf.d/base
//!   VOLUME/conf.d/extra/                            a mount point
//! ```

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, chown, symlink};
use std::path::{Path, PathBuf};

pub(super) const DATA_LINK: &str = "..data";

/// Makes the visible names match the files in `..data`.
pub(super) fn update(dir: &Path) -> io::Result<()> {
    let mut folders = vec![PathBuf::new()];
    while let Some(below) = folders.pop() {
        folders.extend(update_folder(dir, &below)?);
    }
    Ok(())
}

/// Replaces the links on the way to a mount point, since they lead into a version that the next write removes. No
/// container may have the volume yet. The runtime creates the parts that the volume does not have.
pub(super) fn pin(dir: &Path, mount_point: &Path) -> io::Result<()> {
    let mut below = PathBuf::new();
    for name in mount_point.iter().take_while(|name| !is_internal(name)) {
        below.push(name);
        let visible = dir.join(&below);
        let original = dir.join(DATA_LINK).join(&below);
        if !original.exists() {
            break;
        }
        if !visible.is_symlink() {
            continue;
        }
        fs::remove_file(&visible)?;
        if original.is_dir() {
            fs::create_dir(&visible)?;
            update_folder(dir, &below)?;
        } else {
            fs::write(&visible, "")?;
            update_copy(&visible, &original)?;
        }
    }
    Ok(())
}

/// Updates the entries of one folder. Returns the folders among them.
fn update_folder(dir: &Path, below: &Path) -> io::Result<Vec<PathBuf>> {
    let visible = dir.join(below);
    let data = dir.join(DATA_LINK).join(below);
    let mut missing = if data.is_dir() { read_names(&data)? } else { BTreeSet::new() };
    let is_top = below.as_os_str().is_empty();
    let mut folders = Vec::new();
    for name in read_names(&visible)?.iter().filter(|name| !(is_top && is_internal(name))) {
        let path = visible.join(name);
        let is_wanted = missing.remove(name);
        let kind = path.symlink_metadata()?.file_type();
        if kind.is_dir() {
            folders.push(below.join(name));
        } else if kind.is_file() {
            update_copy(&path, &data.join(name))?;
        } else if !is_wanted {
            fs::remove_file(path)?;
        }
    }
    let top: PathBuf = below.iter().map(|_| "..").collect();
    for name in missing {
        symlink(top.join(DATA_LINK).join(below).join(&name), visible.join(name))?;
    }
    Ok(folders)
}

/// Gives a file the contents, the owner and the mode of the original. Without an original, it is empty.
fn update_copy(copy: &Path, original: &Path) -> io::Result<()> {
    let mut bytes = Vec::new();
    if original.is_file() {
        let metadata = original.metadata()?;
        chown(copy, Some(metadata.uid()), Some(metadata.gid()))?;
        fs::set_permissions(copy, metadata.permissions())?;
        bytes = fs::read(original)?;
    }
    if fs::read(copy)? == bytes { Ok(()) } else { fs::write(copy, bytes) }
}

fn read_names(folder: &Path) -> io::Result<BTreeSet<OsString>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect()
}

/// Whether a name belongs to the writer, or leads out of the volume.
fn is_internal(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"..")
}
