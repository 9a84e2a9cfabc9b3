//! Creates the files of a tar stream, and converts its whiteouts to the format of overlayfs: `.wh.x` becomes a
//! character device 0:0 named `x`, and `.wh..wh..opq` makes its folder opaque.
//!
//! The archive of a volume has no whiteouts and no devices, leaves no notes, and describes its root too.
//!
//! The disk is the only record of earlier entries. Device files are created, but only a privileged container
//! can open them: the others have their root mounted with `nodev`.

use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use rustix::fs::{self, AtFlags, FileType, Gid, Mode, OFlags, Timespec, Timestamps, Uid, XattrFlags};
use rustix::io::Errno;
use xebec_file_tree::remove_tree;

use super::layer_dir::{
    LayerDir, LayerSummary, bounded_path, forget_implied, is_whiteout, make_opaque, note_implied, open_folder,
};
use super::tar_reader::{EntryKind, TarEntry, TarReader};
use super::{LayerError, volume_attributes};
use crate::descriptor_path::descriptor_path;
use crate::disk::check_disk_headroom;

/// The entries and implied folders of one layer.
pub(super) const MAX_FILES: u64 = 5_000_000;
/// Folders and small files take far more of the disk than of the stream.
const FILES_PER_DISK_CHECK: u64 = 64;
const WHITEOUT_PREFIX: &[u8] = b".wh.";
const OPAQUE_MARKER: &str = ".wh..wh..opq";
/// Go counts nanoseconds in 63 bits. Later times, and those before 1970, become 0.
const MAX_TIME: (i64, i64) = (9_223_372_036, 854_775_807);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ArchiveUse {
    Layer,
    Volume,
}

pub(super) fn extract(source: impl BufRead, dir: &Path, max_files: u64) -> io::Result<()> {
    let mut extractor = LayerExtractor::new(source, dir, max_files, ArchiveUse::Layer)?;
    let mut current = extractor.open_root()?;
    let mut checked_files = 0;
    while let Some(entry) = extractor.reader.next_entry()? {
        if extractor.files >= checked_files + FILES_PER_DISK_CHECK {
            checked_files = extractor.files;
            check_disk_headroom(dir, 0)?;
        }
        extractor.extract_named(&entry, &mut current)?;
    }
    current.restore_mtime()?;
    extractor.dir.note_summary(extractor.summary)
}

/// A folder that is being filled, with the time that it had before.
pub(super) struct OpenFolder {
    fd: OwnedFd,
    /// Has no links, so no entry in the folder can change what it refers to.
    path: PathBuf,
    mtime: Timespec,
}

impl OpenFolder {
    fn new(fd: OwnedFd, path: PathBuf) -> io::Result<OpenFolder> {
        let stat = fs::fstat(&fd)?;
        Ok(OpenFolder {
            fd,
            path,
            mtime: Timespec { tv_sec: stat.st_mtime, tv_nsec: stat.st_mtime_nsec as i64 },
        })
    }

    pub(super) fn restore_mtime(&self) -> io::Result<()> {
        Ok(fs::futimens(&self.fd, &Timestamps { last_access: self.mtime, last_modification: self.mtime })?)
    }
}

pub(super) struct LayerExtractor<R> {
    purpose: ArchiveUse,
    pub(super) reader: TarReader<R>,
    dir: LayerDir,
    summary: LayerSummary,
    pub(super) files: u64,
    max_files: u64,
    /// In a user namespace, no device can be created.
    has_skipped_devices: bool,
}

impl<R: BufRead> LayerExtractor<R> {
    pub(super) fn new(source: R, dir: &Path, max_files: u64, purpose: ArchiveUse) -> io::Result<Self> {
        Ok(Self {
            purpose,
            reader: TarReader::new(source),
            dir: LayerDir::open(dir)?,
            summary: LayerSummary::default(),
            files: 0,
            max_files,
            has_skipped_devices: false,
        })
    }

    pub(super) fn open_root(&self) -> io::Result<OpenFolder> {
        OpenFolder::new(self.dir.folder(Path::new(""))?, PathBuf::new())
    }

    /// An error names the entry.
    pub(super) fn extract_named(&mut self, entry: &TarEntry, current: &mut OpenFolder) -> io::Result<()> {
        self.extract_entry(entry, current).map_err(|error| {
            io::Error::new(error.kind(), format!("{:.200}: {error}", entry.path.to_string_lossy()))
        })
    }

    fn extract_entry(&mut self, entry: &TarEntry, current: &mut OpenFolder) -> io::Result<()> {
        self.count_file()?;
        let path = bounded_path(&entry.path)?;
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            if self.purpose == ArchiveUse::Volume && entry.kind == EntryKind::Folder {
                current.restore_mtime()?;
                let root = self.dir.folder(Path::new(""))?;
                set_attributes(entry, &root, OsStr::new("."), self.purpose)?;
                *current = OpenFolder::new(root, PathBuf::new())?;
            }
            return Ok(());
        };
        if current.path != parent {
            current.restore_mtime()?;
            *current = self.open_or_imply(parent)?;
        }
        if self.purpose == ArchiveUse::Volume {
            // Unlike the root of a container, a volume is mounted without `nodev`. 0:0 is a whiteout, and no device.
            if matches!(entry.kind, EntryKind::BlockDevice(_) | EntryKind::CharacterDevice(1..)) {
                return Err(LayerError::DeviceInVolume.into());
            }
            self.create(entry, &current.fd, name)
        } else if name == OPAQUE_MARKER {
            make_opaque(&current.fd)
        } else if let Some(hidden) = name.as_bytes().strip_prefix(WHITEOUT_PREFIX) {
            self.create_whiteout(&current.fd, OsStr::from_bytes(hidden))
        } else {
            self.create(entry, &current.fd, name)
        }
    }

    fn count_file(&mut self) -> Result<(), LayerError> {
        self.files += 1;
        if self.files > self.max_files { Err(LayerError::TooManyFiles(self.max_files)) } else { Ok(()) }
    }

    fn open_or_imply(&mut self, path: &Path) -> io::Result<OpenFolder> {
        if let Ok(fd) = self.dir.folder(path) {
            return OpenFolder::new(fd, path.to_owned());
        }
        let path = self.dir.resolve(path)?;
        let mut folder = self.dir.folder(Path::new(""))?;
        for name in &path {
            folder = match open_folder(&folder, name.as_ref()) {
                Err(Errno::NOENT | Errno::NOTDIR) => {
                    self.imply(OpenFolder::new(folder, PathBuf::new())?, name)?
                }
                opened => opened?,
            };
        }
        OpenFolder::new(folder, path)
    }

    fn imply(&mut self, parent: OpenFolder, name: &OsStr) -> io::Result<OwnedFd> {
        self.count_file()?;
        let is_layer = self.purpose == ArchiveUse::Layer;
        let replaces_whiteout = is_layer && is_whiteout(&parent.fd, name);
        if replaces_whiteout {
            remove(&parent.fd, name)?;
        }
        fs::mkdirat(&parent.fd, name, Mode::RWXU).map_err(|error| match error {
            Errno::EXIST => Errno::NOTDIR,
            other => other,
        })?;
        parent.restore_mtime()?;
        let folder = open_folder(&parent.fd, name.as_ref())?;
        fs::fchmod(&folder, Mode::from_raw_mode(0o755))?;
        if replaces_whiteout {
            make_opaque(&folder)?;
        }
        if is_layer {
            self.summary.has_implied_folders = true;
            note_implied(&folder)?;
        }
        Ok(folder)
    }

    fn create_whiteout(&mut self, parent: &OwnedFd, name: &OsStr) -> io::Result<()> {
        match name.as_bytes() {
            b"" => Ok(()),
            b"." | b".." => Err(LayerError::InvalidWhiteout.into()),
            _ => {
                self.summary.has_whiteouts = true;
                replace(parent, name, || {
                    fs::mknodat(parent, name, FileType::CharacterDevice, Mode::empty(), 0)
                })
            }
        }
    }

    fn create(&mut self, entry: &TarEntry, parent: &OwnedFd, name: &OsStr) -> io::Result<()> {
        let create_node = |kind: FileType, device: fs::Dev| {
            replace(parent, name, || fs::mknodat(parent, name, kind, Mode::empty(), device))
        };
        let created = match entry.kind {
            EntryKind::GlobalHeader => return Ok(()),
            EntryKind::File => {
                let flags = OFlags::CREATE | OFlags::EXCL | OFlags::WRONLY | OFlags::CLOEXEC;
                let file =
                    replace(parent, name, || fs::openat(parent, name, flags, Mode::RUSR | Mode::WUSR))?;
                self.reader.write_content(&mut File::from(file))
            }
            EntryKind::Folder => match open_folder(parent, name.as_ref()) {
                Ok(existing) => forget_implied(&existing),
                Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => {
                    replace(parent, name, || fs::mkdirat(parent, name, Mode::RWXU))
                }
                Err(error) => Err(error.into()),
            },
            EntryKind::Symlink => replace(parent, name, || fs::symlinkat(&entry.link_target, parent, name)),
            EntryKind::HardLink => self.create_hard_link(&entry.link_target, parent, name),
            EntryKind::Fifo => create_node(FileType::Fifo, 0),
            EntryKind::CharacterDevice(device) => {
                self.summary.has_whiteouts |= device == 0;
                create_node(FileType::CharacterDevice, device)
            }
            EntryKind::BlockDevice(device) => create_node(FileType::BlockDevice, device),
        };
        match (entry.kind, created.as_ref().err().and_then(Errno::from_io_error)) {
            (EntryKind::CharacterDevice(_) | EntryKind::BlockDevice(_), Some(Errno::PERM)) => {
                self.has_skipped_devices = true;
                Ok(())
            }
            (EntryKind::HardLink, Some(Errno::NOENT)) if self.has_skipped_devices => Ok(()),
            // GNU tar gives only the first name the attributes, and a change of owner would clear capabilities.
            (EntryKind::HardLink, _) if self.purpose == ArchiveUse::Volume => created,
            _ => created.and_then(|()| set_attributes(entry, parent, name, self.purpose)),
        }
    }

    /// The target is a file of the same layer. If it is a symbolic link, it is not followed.
    fn create_hard_link(&self, target: &Path, parent: &OwnedFd, name: &OsStr) -> io::Result<()> {
        let target = bounded_path(target)?;
        let (folder, target_name) = target.parent().zip(target.file_name()).ok_or(Errno::NOENT)?;
        let folder = self.dir.folder(&self.dir.resolve(folder)?)?;
        replace(parent, name, || fs::linkat(&folder, target_name, parent, name, AtFlags::empty()))
    }
}

/// Creates a file, in place of what an earlier entry left under its name.
fn replace<T>(parent: &OwnedFd, name: &OsStr, create: impl Fn() -> Result<T, Errno>) -> io::Result<T> {
    match create() {
        Err(Errno::EXIST) => remove(parent, name).and_then(|()| Ok(create()?)),
        created => Ok(created?),
    }
}

fn remove(parent: &OwnedFd, name: &OsStr) -> io::Result<()> {
    match fs::unlinkat(parent, name, AtFlags::empty()) {
        Err(Errno::ISDIR) => remove_tree(&descriptor_path(parent).join(name)),
        removed => Ok(removed?),
    }
}

/// The order matters: a change of owner clears the setuid bit and the capabilities, and an ACL changes the mode.
fn set_attributes(entry: &TarEntry, parent: &OwnedFd, name: &OsStr, purpose: ArchiveUse) -> io::Result<()> {
    // To the kernel, the highest ID means "unchanged".
    let [uid, gid] = [entry.uid, entry.gid].map(|id| (id != u32::MAX).then_some(id));
    fs::chownat(parent, name, uid.map(Uid::from_raw), gid.map(Gid::from_raw), AtFlags::SYMLINK_NOFOLLOW)?;
    match purpose {
        ArchiveUse::Layer => set_layer_xattrs(entry, parent, name)?,
        ArchiveUse::Volume => volume_attributes::apply(entry, &descriptor_path(parent).join(name))?,
    }
    let may_be_symlink = matches!(entry.kind, EntryKind::Symlink | EntryKind::HardLink);
    if !(may_be_symlink && file_type(parent, name)?.is_symlink()) {
        fs::chmodat(parent, name, Mode::from_raw_mode(entry.mode), AtFlags::empty())?;
    }
    let is_valid = ((0, 0)..=MAX_TIME).contains(&(entry.mtime.tv_sec, entry.mtime.tv_nsec));
    let time = if is_valid { entry.mtime } else { Timespec { tv_sec: 0, tv_nsec: 0 } };
    let times = Timestamps { last_access: time, last_modification: time };
    Ok(fs::utimensat(parent, name, &times, AtFlags::SYMLINK_NOFOLLOW)?)
}

fn set_layer_xattrs(entry: &TarEntry, parent: &OwnedFd, name: &OsStr) -> io::Result<()> {
    let is_file_or_folder = || file_type(parent, name).map(|kind| kind.is_file() || kind.is_dir());
    for (key, value) in entry.records.xattrs().filter(|(key, _)| !key.starts_with(b"trusted.")) {
        let path = descriptor_path(parent).join(name);
        match fs::lsetxattr(path, OsStr::from_bytes(key), value, XattrFlags::empty()) {
            Ok(()) | Err(Errno::NOTSUP) => {}
            // Only files and folders can have such attributes.
            Err(Errno::PERM) if key.starts_with(b"user.") && !is_file_or_folder()? => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn file_type(parent: &OwnedFd, name: &OsStr) -> Result<FileType, Errno> {
    fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW).map(|stat| FileType::from_raw_mode(stat.st_mode))
}
