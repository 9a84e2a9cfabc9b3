//! Replaces all files of a volume atomically: a reader sees either the old or the new files. The layout is
//! that of Kubernetes, which some programs watch:
//!
//! ```text
//!   VOLUME/..2026_01_01_00_00_00.0/color        the file
//!   VOLUME/..data  -> ..2026_01_01_00_00_00.0   swapped by one rename
//!   VOLUME/color   -> ..data/color
//! ```

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use jiff::Timestamp;
use nix::unistd::geteuid;
use xebec_file_tree::remove_tree;
use xebec_files::if_found;

use super::visible_files::{self, DATA_LINK};

/// A file in a volume.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct VolumeFile {
    pub(crate) bytes: Bytes,
    pub(crate) mode: u32,
    /// `None` for the agent's own user.
    pub(crate) owner: Option<u32>,
}

/// The files of a volume by relative path.
pub(crate) type VolumeFiles = BTreeMap<PathBuf, VolumeFile>;

/// Makes the folder hold exactly these files, owned by `group`. Returns whether anything changed.
pub(super) fn write(dir: &Path, files: &VolumeFiles, group: Option<u32>, now: Timestamp) -> io::Result<bool> {
    fs::create_dir_all(dir)?;
    fs::set_permissions(dir, fs::Permissions::from_mode(0o755))?;
    let data = dir.join(DATA_LINK);
    if data.is_dir() && holds_exactly(&data, files)? {
        visible_files::update(dir)?;
        return Ok(false);
    }
    if !data.is_dir() {
        // Nothing here is a mount point yet.
        fs::read_dir(dir)?.try_for_each(|entry| remove(&entry?.path()))?;
    }
    let name = unused_version_name(dir, now);
    let written =
        files.iter().try_for_each(|(path, file)| write_file(&dir.join(&name).join(path), file, group));
    if let Err(error) = written {
        // Otherwise each retry would leave another copy.
        remove(&dir.join(&name))?;
        return Err(error);
    }
    fs::create_dir_all(dir.join(&name))?;
    let new_link = dir.join("..data_tmp");
    remove(&new_link)?;
    symlink(&name, &new_link)?;
    fs::rename(&new_link, &data)?;
    visible_files::update(dir)?;
    remove_old_versions(dir, &name)?;
    Ok(true)
}

/// Fails if [`write()`] would take the last of the disk. Unchanged files need no room.
pub(super) fn check_room(dir: &Path, files: &VolumeFiles, stored_bytes: usize) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    match xebec_runtime::check_disk_headroom(dir, stored_bytes as u64) {
        Err(_) if holds_exactly(&dir.join(DATA_LINK), files).unwrap_or(false) => Ok(()),
        outcome => outcome,
    }
}

/// Whether the volume was written before.
pub(super) fn is_written(dir: &Path) -> bool {
    dir.join(DATA_LINK).symlink_metadata().is_ok()
}

fn unused_version_name(dir: &Path, now: Timestamp) -> String {
    let time = now.strftime("%Y_%m_%d_%H_%M_%S");
    let names = (0_u32..).map(|number| format!("..{time}.{number}"));
    names.into_iter().find(|name| !dir.join(name).exists()).expect("the range is unbounded")
}

fn write_file(path: &Path, file: &VolumeFile, group: Option<u32>) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(path, &file.bytes)?;
    if group.is_some() || file.owner.is_some() {
        chown(path, file.owner, group)?;
    }
    fs::set_permissions(path, fs::Permissions::from_mode(file.mode))
}

/// Whether a folder has these files and no others. Reads one file at a time.
fn holds_exactly(dir: &Path, files: &VolumeFiles) -> io::Result<bool> {
    let mut folders = vec![PathBuf::new()];
    let mut found = 0;
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(dir.join(&folder))? {
            let path = folder.join(entry?.file_name());
            let metadata = fs::metadata(dir.join(&path))?;
            if metadata.is_dir() {
                folders.push(path);
                continue;
            }
            let Some(file) = files.get(&path) else { return Ok(false) };
            let owner = Some(metadata.uid()).filter(|uid| *uid != geteuid().as_raw());
            let stored = (metadata.mode() & 0o7777, owner, metadata.len());
            if stored != (file.mode, file.owner, file.bytes.len() as u64)
                || fs::read(dir.join(&path))? != file.bytes
            {
                return Ok(false);
            }
            found += 1;
        }
    }
    Ok(found == files.len())
}

/// Removes the folders of earlier versions.
fn remove_old_versions(dir: &Path, current: &str) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let is_old = name.to_string_lossy().starts_with("..") && name != *DATA_LINK && name != *current;
        if is_old {
            remove(&dir.join(name))?;
        }
    }
    Ok(())
}

fn remove(path: &Path) -> io::Result<()> {
    if_found(remove_tree(path)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(all: &[(&str, &str, u32)]) -> VolumeFiles {
        all.iter()
            .map(|(path, text, mode)| {
                (
                    PathBuf::from(path),
                    VolumeFile { bytes: (*text).to_owned().into(), mode: *mode, owner: None },
                )
            })
            .collect()
    }

    /// Every name in the folder: links with their targets, files with their contents.
    fn tree(dir: &Path, below: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for entry in fs::read_dir(dir.join(below)).expect("a folder") {
            let name = entry.expect("an entry").file_name().into_string().expect("a name");
            let path = if below.is_empty() { name } else { format!("{below}/{name}") };
            let metadata = dir.join(&path).symlink_metadata().expect("the path exists");
            if metadata.is_symlink() {
                lines
                    .push(format!("{path} -> {}", fs::read_link(dir.join(&path)).expect("a link").display()));
            } else if metadata.is_dir() {
                lines.extend(tree(dir, &path));
            } else {
                let text = fs::read_to_string(dir.join(&path)).expect("a text");
                lines.push(format!("{path} {:o} {text}", metadata.permissions().mode() & 0o7777));
            }
        }
        lines.sort();
        lines
    }

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    #[test]
    fn files_are_replaced_atomically() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path().join("volume");
        assert!(!is_written(&dir));
        let first = files(&[("color", "red", 0o644), ("etc/deep/key", "k", 0o400)]);
        assert!(write(&dir, &first, None, at(0)).expect("written") && is_written(&dir));
        let expected = [
            "..1970_01_01_00_00_00.0/color 644 red",
            "..1970_01_01_00_00_00.0/etc/deep/key 400 k",
            "..data -> ..1970_01_01_00_00_00.0",
            "color -> ..data/color",
            "etc -> ..data/etc",
        ];
        assert_eq!(tree(&dir, ""), expected);
        assert!(!write(&dir, &first, None, at(5)).expect("written"), "nothing changed");
        assert_eq!(tree(&dir, ""), expected);
        let opened = fs::File::open(dir.join("color")).expect("the old file");
        assert!(
            write(&dir, &files(&[("color", "blue", 0o600), ("size", "7", 0o644)]), None, at(5))
                .expect("written")
        );
        let expected = [
            "..1970_01_01_00_00_05.0/color 600 blue",
            "..1970_01_01_00_00_05.0/size 644 7",
            "..data -> ..1970_01_01_00_00_05.0",
            "color -> ..data/color",
            "size -> ..data/size",
        ];
        assert_eq!(tree(&dir, ""), expected);
        assert_eq!(
            io::read_to_string(opened).expect("still there"),
            "red",
            "an open file keeps its contents"
        );
        assert!(write(&dir, &VolumeFiles::new(), None, at(5)).expect("written"));
        assert_eq!(tree(&dir, ""), ["..data -> ..1970_01_01_00_00_05.1"]);
    }

    #[test]
    fn failed_write_leaves_nothing() {
        let dir = tempfile::tempdir().expect("a folder");
        let conflicting = files(&[("a", "a file", 0o644), ("a/b", "below a file", 0o644)]);
        write(dir.path(), &conflicting, None, at(0)).expect_err("a is no folder");
        assert_eq!(fs::read_dir(dir.path()).expect("a folder").count(), 0);
    }

    #[test]
    fn leftovers_of_a_crash_or_an_older_agent_are_replaced() {
        let dir = tempfile::tempdir().expect("a folder");
        let dir = dir.path();
        fs::write(dir.join("color"), "a plain file").expect("written");
        fs::create_dir(dir.join("..1969_01_01_00_00_00.0")).expect("created");
        symlink("nowhere", dir.join("..data_tmp")).expect("created");
        symlink("nowhere", dir.join("..data")).expect("created");
        assert!(write(dir, &files(&[("color", "red", 0o644)]), None, at(0)).expect("written"));
        let expected = [
            "..1970_01_01_00_00_00.0/color 644 red",
            "..data -> ..1970_01_01_00_00_00.0",
            "color -> ..data/color",
        ];
        assert_eq!(tree(dir, ""), expected);
    }
}
