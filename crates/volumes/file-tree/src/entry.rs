//! A file, link or folder that is held by a descriptor. It stays the same one, whatever happens to its name.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};
use xebec_files::if_found;

/// Of a copy. Archives and backups spell out each path, so their size grows with the square of the depth.
pub(crate) const MAX_DEPTH: usize = 256;
/// An error shows this much of each end of a long path. It must fit into the status of a call.
const SHOWN_PATH_BYTES: usize = 150;

/// An entry of a tree.
pub struct TreeEntry {
    /// Only names the file. Opening a FIFO or a device for real would have effects.
    pub(crate) handle: File,
    /// Of the moment at which it was opened.
    pub metadata: Metadata,
}

impl TreeEntry {
    /// The path is the administrator's, so links in it are followed.
    pub fn open_root(path: &Path) -> io::Result<Self> {
        Self::new(File::open(path)?)
    }

    /// Only names what is at `path`, which may be of any type.
    pub(crate) fn open_with(path: &Path, flags: OFlags) -> io::Result<Self> {
        Self::new(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC | flags, Mode::empty())?.into())
    }

    fn new(handle: File) -> io::Result<Self> {
        Ok(Self { metadata: handle.metadata()?, handle })
    }

    /// `None` if the folder has no such entry.
    pub fn find_child(&self, name: &OsStr) -> io::Result<Option<Self>> {
        let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let opened = rustix::fs::openat(&self.handle, name, flags, Mode::empty());
        if_found(opened.map_err(io::Error::from))?.map(|handle| Self::new(handle.into())).transpose()
    }

    pub(crate) fn child(&self, name: &OsStr) -> io::Result<Self> {
        self.find_child(name)?.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// The names in a folder, sorted.
    pub fn list(&self) -> io::Result<Vec<OsString>> {
        let entries = if_found(fs::read_dir(self.path()))?.into_iter().flatten();
        let mut names = entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        // A name that is removed and created again meanwhile may be listed twice.
        names.dedup();
        Ok(names)
    }

    /// The numbers of its device and its inode.
    #[must_use]
    pub fn inode(&self) -> (u64, u64) {
        (self.metadata.dev(), self.metadata.ino())
    }

    /// Looks at its metadata again.
    pub fn refresh(&mut self) -> io::Result<()> {
        self.metadata = self.handle.metadata()?;
        Ok(())
    }

    /// Fails unless it is a regular file.
    pub fn open_content(&self, options: &OpenOptions) -> io::Result<File> {
        if !self.metadata.is_file() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "it is not a regular file"));
        }
        options.open(self.path())
    }

    /// Fails unless it is a symbolic link.
    pub fn link_target(&self) -> io::Result<Vec<u8>> {
        Ok(rustix::fs::readlinkat(&self.handle, "", Vec::new())?.into_bytes())
    }

    /// Leads to the entry itself, also if that is a link and the call follows links.
    pub(crate) fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.handle.as_raw_fd()).into()
    }
}

/// Fails for a folder that is too deep for a copy.
pub(crate) fn check_depth(depth: usize) -> io::Result<()> {
    if depth > MAX_DEPTH {
        return Err(io::Error::other(format!("the volume has more than {MAX_DEPTH} levels of folders")));
    }
    Ok(())
}

/// For `map_err`: names the file of an error.
pub fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        let bytes = path.as_os_str().as_bytes();
        let shown = if bytes.len() > 3 * SHOWN_PATH_BYTES {
            [&bytes[..SHOWN_PATH_BYTES], b"...", &bytes[bytes.len() - SHOWN_PATH_BYTES..]].concat()
        } else {
            bytes.to_vec()
        };
        io::Error::new(error.kind(), format!("{:?}: {error}", OsStr::from_bytes(&shown)))
    }
}
