//! The files that a container will see, before anything is mounted.
//!
//! A path is looked up in the source of the deepest mount above it, so links of the image and of volumes lead
//! where they will lead in the container, even if they dangle. Nothing is read or created outside a source.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Component, Path, PathBuf};

use super::own_dev::DEV;
use crate::descriptor_path::descriptor_path;
use crate::image::RootedDir;
use crate::{Mount, MountSource};

/// The file systems that libcontainer mounts first.
pub(super) const KERNEL_FOLDERS: [&str; 3] = [DEV, "/proc", "/sys"];
/// The most names in one path, including those of its links.
const MAX_PATH_NAMES: usize = 256;

/// Why a path of a container cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum PathError {
    #[error("the path has more than {MAX_PATH_NAMES} names, or its links form a loop")]
    TooManyNames,
    #[error("it does not exist in the read-only mount at {0}: create it there, or use another path")]
    ReadOnly(PathBuf),
    #[error("{0} is a file, where a folder is needed: use another path")]
    NotAFolder(PathBuf),
    #[error("{0} is a folder, and a file cannot be mounted on it: add the file's name to the path")]
    NotAFile(PathBuf),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// What a path refers to.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum TreeEntry {
    Missing,
    Folder,
    File,
    Link(PathBuf),
    /// It is in a file system that does not exist yet. libcontainer creates the mount points there.
    Unknown,
}

/// The file or folder of the host behind a mount.
struct MountedFiles {
    source: PathBuf,
    may_create: bool,
}

/// The root of a container and the mounts that were added so far.
pub(super) struct MountTree {
    /// By target. `None` is a file system that does not exist yet.
    mounts: BTreeMap<PathBuf, Option<MountedFiles>>,
}

impl MountTree {
    pub(super) fn new(root: &Path) -> MountTree {
        let mut mounts = BTreeMap::from(KERNEL_FOLDERS.map(|folder| (PathBuf::from(folder), None)));
        mounts.insert("/".into(), Some(MountedFiles { source: root.to_owned(), may_create: true }));
        MountTree { mounts }
    }

    /// Adds a mount whose target is resolved.
    pub(super) fn add(&mut self, mount: &Mount) {
        let files = match &mount.source {
            // A volume at /dev is mounted last, and is left unchanged.
            MountSource::Bind(source) if mount.target != Path::new(DEV) => Some(MountedFiles {
                source: source.clone(),
                may_create: !mount.read_only || mount.takes_mount_points,
            }),
            _ => None,
        };
        self.mounts.insert(mount.target.clone(), files);
    }

    /// The absolute path without links and `..`. It need not exist.
    pub(super) fn resolve(&self, path: &Path) -> Result<PathBuf, PathError> {
        let mut resolved = PathBuf::from("/");
        let mut rest = path.to_owned();
        for _ in 0..=MAX_PATH_NAMES {
            let mut parts = rest.components();
            let Some(part) = parts.next() else { return Ok(resolved) };
            let mut next = PathBuf::new();
            match part {
                Component::RootDir => resolved = "/".into(),
                Component::ParentDir => _ = resolved.pop(),
                Component::Normal(name) => match self.inspect(&resolved.join(name))? {
                    TreeEntry::Link(target) => next = target,
                    _ => resolved.push(name),
                },
                Component::CurDir | Component::Prefix(_) => {}
            }
            rest = next.join(parts.as_path());
        }
        Err(PathError::TooManyNames)
    }

    /// Whether a resolved path is in no mount but the root.
    pub(super) fn is_in_image(&self, path: &Path) -> bool {
        self.find_mount(path).0.parent().is_none()
    }

    /// Looks at a path whose parent is resolved.
    pub(super) fn inspect(&self, path: &Path) -> Result<TreeEntry, PathError> {
        let (target, Some(files), below) = self.find_mount(path) else { return Ok(TreeEntry::Unknown) };
        let is_folder = fs::metadata(&files.source)?.is_dir();
        let Some((parent, name)) = below.parent().zip(below.file_name()) else {
            return Ok(if is_folder { TreeEntry::Folder } else { TreeEntry::File });
        };
        if !is_folder {
            return Err(PathError::NotAFolder(target.to_owned()));
        }
        let found = RootedDir::open(&files.source)?.find(parent).and_then(|parent| read_entry(&parent, name));
        match found {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(TreeEntry::Missing),
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => {
                Err(PathError::NotAFolder(target.join(parent)))
            }
            found => Ok(found?),
        }
    }

    /// Creates a folder at a resolved path, if it is missing.
    pub(super) fn create_folder(&self, path: &Path) -> Result<(), PathError> {
        match self.inspect(path)? {
            TreeEntry::File => Err(PathError::NotAFolder(path.to_owned())),
            TreeEntry::Missing => {
                let (source, below) = self.open_writable(path)?;
                Ok(source.dir(below).map(drop)?)
            }
            _ => Ok(()),
        }
    }

    /// Creates an empty file at a resolved path, if it is missing.
    pub(super) fn create_file(&self, path: &Path) -> Result<(), PathError> {
        match (self.inspect(path)?, path.file_name()) {
            (TreeEntry::Folder, _) => Err(PathError::NotAFile(path.to_owned())),
            (TreeEntry::Missing, Some(name)) => {
                let (source, below) = self.open_writable(path)?;
                let parent = source.dir(below.parent().unwrap_or(below))?;
                Ok(File::create_new(descriptor_path(&parent).join(name)).map(drop)?)
            }
            _ => Ok(()),
        }
    }

    /// The source in which a path is created, and the path below it.
    fn open_writable<'a>(&self, path: &'a Path) -> Result<(RootedDir, &'a Path), PathError> {
        match self.find_mount(path) {
            (_, Some(files), below) if files.may_create => Ok((RootedDir::open(&files.source)?, below)),
            (target, ..) => Err(PathError::ReadOnly(target.to_owned())),
        }
    }

    /// The target and the files of the deepest mount at or above a path, and the path below that target.
    fn find_mount<'a>(&self, path: &'a Path) -> (&'a Path, Option<&MountedFiles>, &'a Path) {
        let mut found = path.ancestors().filter_map(|target| {
            Some((target, self.mounts.get(target)?.as_ref(), path.strip_prefix(target).ok()?))
        });
        found.next().expect("the path is absolute, and the root is a mount")
    }
}

fn read_entry(parent: &OwnedFd, name: &OsStr) -> io::Result<TreeEntry> {
    // The path goes through the descriptor, since a running container may replace the folder.
    let path = descriptor_path(parent).join(name);
    Ok(match fs::symlink_metadata(&path)? {
        found if found.is_symlink() => TreeEntry::Link(fs::read_link(path)?),
        found if found.is_dir() => TreeEntry::Folder,
        _ => TreeEntry::File,
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use expect_test::expect;

    use super::*;

    #[test]
    fn links_lead_where_they_lead_in_the_container() {
        let dir = tempfile::tempdir().expect("a folder");
        let [root, volume] = ["root", "volume"].map(|name| dir.path().join(name));
        [&root.join("var"), &volume].into_iter().try_for_each(fs::create_dir_all).expect("created");
        fs::write(root.join("file"), "").expect("written");
        for (link, target) in [
            (root.join("var/run"), "../run"),
            (root.join("up"), "../../.."),
            (root.join("loop"), "loop"),
            (root.join("data"), "/hidden"),
            (volume.join("back"), "/var/run/x"),
        ] {
            symlink(target, link).expect("linked");
        }
        let mut tree = MountTree::new(&root);
        tree.add(&Mount::bind(volume, "/v", false));
        let paths =
            ["/var/run/a", "var//./run/../b/", "/up/volume", "/v/back/y", "/v/data", "/loop", "/file/x"];
        let show = |path: &str| match tree.resolve(Path::new(path)) {
            Ok(resolved) => format!("{path}: {}\n", resolved.display()),
            Err(error) => format!("{path}: {error}\n"),
        };
        expect![[r#"
            /var/run/a: /run/a
            var//./run/../b/: /b
            /up/volume: /volume
            /v/back/y: /run/x/y
            /v/data: /v/data
            /loop: the path has more than 256 names, or its links form a loop
            /file/x: /file is a file, where a folder is needed: use another path
        "#]]
        .assert_eq(&paths.map(show).concat());
    }
}
