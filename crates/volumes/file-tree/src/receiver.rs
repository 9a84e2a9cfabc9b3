//! Builds the copy of a tree from the changes of a [`crate::TreeSender`]. No change reaches outside the copy.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, AtFlags, FallocateFlags, FileType, Mode};
use rustix::io::Errno;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{
    CloseFile, CopyInventory, FileAttributes, FileBlock, FileRange, HardLink, OpenFile, SpecialFile,
    TreeChanges, open_file,
};

use crate::entry::{TreeEntry, at, check_depth};
use crate::folder_stack::FolderStack;
use crate::sender::send_inventory;
use crate::walk::remove_tree;
use crate::{attributes, compression};

const COPY: &str = "copy";
const SHARED: &str = "shared";
/// The most that one change clears.
const MAX_CLEARED_BYTES: u64 = 1 << 20;
/// After so many bytes, the disk starts to write a file, and so has little left at the end of a pass.
const WRITEBACK_BYTES: usize = 1 << 20;

/// The target of one copy. After an error, only a new receiver can continue that copy.
pub struct TreeReceiver {
    scratch: PathBuf,
    /// Has each shared file, under its number.
    shared: TreeEntry,
    folders: FolderStack,
    /// The path of the current folder or the open file, for errors.
    current: PathBuf,
    open: Option<ReceivedFile>,
}

struct ReceivedFile {
    entry: TreeEntry,
    content: File,
    /// Written since the last start of writeback.
    dirty_bytes: usize,
}

impl ReceivedFile {
    fn write(&mut self, FileBlock { offset, data }: FileBlock) -> io::Result<()> {
        self.content.write_all_at(&data, offset)?;
        self.dirty_bytes += data.len();
        if self.dirty_bytes >= WRITEBACK_BYTES {
            self.dirty_bytes = 0;
            // It does not wait for the disk, and also keeps the copy from displacing the cache of other pods.
            rustix::fs::fadvise(&self.content, 0, None, Advice::DontNeed)?;
        }
        Ok(())
    }
}

impl TreeReceiver {
    /// `scratch` is a folder that nobody else changes. It is empty, or has the copy of an earlier receiver.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn new(scratch: &Path) -> io::Result<Self> {
        fs::create_dir_all(scratch.join(COPY))?;
        fs::create_dir_all(scratch.join(SHARED))?;
        Ok(Self {
            scratch: scratch.to_owned(),
            shared: TreeEntry::open_root(&scratch.join(SHARED))?,
            folders: FolderStack::new(TreeEntry::open_root(&scratch.join(COPY))?),
            current: PathBuf::new(),
            open: None,
        })
    }

    /// The root of the copy.
    #[must_use]
    pub fn root(&self) -> PathBuf {
        Self::root_in(&self.scratch)
    }

    /// The root of the copy that a receiver makes in `scratch`.
    #[must_use]
    pub fn root_in(scratch: &Path) -> PathBuf {
        scratch.join(COPY)
    }

    /// Lists what the copy has so far, for [`crate::TreeSender::learn`]. This reads all of it.
    ///
    /// # Errors
    /// The first error of `send`, or of reading a file.
    pub fn send_inventory(
        &self,
        total_bytes: u64,
        send: &mut dyn FnMut(CopyInventory) -> io::Result<()>,
    ) -> io::Result<()> {
        let shared = TreeEntry::open_root(&self.scratch.join(SHARED))?;
        send_inventory(TreeEntry::open_root(&self.root())?, shared, total_bytes, send)
    }

    /// A pass is on the disk when its last part has been applied.
    ///
    /// # Errors
    /// If the disk fails, or no sender would send these changes.
    pub fn apply(&mut self, part: TreeChanges) -> io::Result<()> {
        for change in compression::expand(part.changes)? {
            let change = change.change.ok_or_else(|| invalid("is unknown: upgrade this node"))?;
            let applied = self.apply_change(change);
            applied.map_err(at(&self.current))?;
        }
        if part.ends_pass {
            if self.folders.len() > 1 || self.open.is_some() {
                return Err(invalid("ends the pass too early"));
            }
            rustix::fs::syncfs(&self.shared.handle)?;
        }
        Ok(())
    }

    /// Cuts the open file off after what `measure` finds to be right in it, and returns that length.
    ///
    /// # Errors
    /// If the disk fails, or no file is open.
    pub fn keep_start(&mut self, measure: impl FnOnce(&File) -> u64) -> io::Result<u64> {
        let file = self.file()?;
        if file.entry.metadata.len() == 0 {
            return Ok(0);
        }
        let kept_bytes = measure(&file.entry.open_content(File::options().read(true))?);
        file.content.set_len(kept_bytes).map(|()| kept_bytes)
    }

    /// Drops the further names of files, and returns the root of the copy.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn finish(self) -> io::Result<PathBuf> {
        remove_tree(&self.scratch.join(SHARED))?;
        Ok(self.root())
    }

    fn apply_change(&mut self, change: Change) -> io::Result<()> {
        match change {
            Change::EnterFolder(name) => self.enter_folder(checked_name(&name)?),
            Change::LeaveFolder(attributes) => self.leave_folder(&attributes),
            Change::Remove(name) => self.remove(checked_name(&name)?),
            Change::OpenFile(OpenFile { file }) => self.open_file(file),
            Change::Write(block) => self.file()?.write(block),
            Change::Clear(range) => clear(&self.file()?.content, range),
            Change::CloseFile(end) => self.close_file(end),
            Change::CreateSpecial(special) => self.create_special(special),
            Change::Compressed(_) => Err(invalid("is compressed, and not the only one of its part")),
            Change::RemoveShared(number) => {
                Ok(rustix::fs::unlinkat(&self.shared.handle, number.to_string(), AtFlags::empty())?)
            }
            Change::CreateLink(HardLink { name, shared }) => {
                let name = checked_name(&name)?;
                let folder = &self.folder()?.handle;
                Ok(rustix::fs::linkat(
                    &self.shared.handle,
                    shared.to_string(),
                    folder,
                    name,
                    AtFlags::empty(),
                )?)
            }
        }
    }

    fn folder(&self) -> io::Result<&TreeEntry> {
        self.folders
            .current()
            .ok_or_else(|| io::Error::other("another process has moved a folder of the copy"))
    }

    fn file(&mut self) -> io::Result<&mut ReceivedFile> {
        self.open.as_mut().ok_or_else(|| invalid("needs an open file"))
    }

    fn enter_folder(&mut self, name: &OsStr) -> io::Result<()> {
        self.current.push(name);
        check_depth(self.folders.len())?;
        unless_existing(rustix::fs::mkdirat(&self.folder()?.handle, name, Mode::RWXU))?;
        let folder = self.folder()?.child(name)?;
        if !folder.metadata.is_dir() {
            return Err(invalid("enters what is not a folder"));
        }
        self.folders.push(name, folder);
        Ok(())
    }

    fn leave_folder(&mut self, attributes: &FileAttributes) -> io::Result<()> {
        attributes::apply(self.folder()?, attributes)?;
        if self.folders.len() > 1 {
            self.folders.pop()?;
            self.current.pop();
        }
        Ok(())
    }

    fn remove(&self, name: &OsStr) -> io::Result<()> {
        match rustix::fs::unlinkat(&self.folder()?.handle, name, AtFlags::empty()) {
            Err(Errno::ISDIR) => remove_tree(&self.folder()?.path().join(name)),
            Err(Errno::NOENT) => Ok(()),
            removed => Ok(removed?),
        }
    }

    fn open_file(&mut self, place: Option<open_file::File>) -> io::Result<()> {
        let name = match &place {
            Some(open_file::File::Name(name)) => checked_name(name)?.to_owned(),
            Some(open_file::File::Shared(number)) => number.to_string().into(),
            None => return Err(invalid("names no file")),
        };
        self.current.push(&name);
        let is_shared = matches!(place, Some(open_file::File::Shared(_)));
        let folder = if is_shared { &self.shared } else { self.folder()? };
        let owner_only = Mode::RUSR | Mode::WUSR;
        unless_existing(rustix::fs::mknodat(&folder.handle, &name, FileType::RegularFile, owner_only, 0))?;
        let entry = folder.child(&name)?;
        let content = entry.open_content(File::options().write(true))?;
        self.open = Some(ReceivedFile { entry, content, dirty_bytes: 0 });
        Ok(())
    }

    fn close_file(&mut self, end: CloseFile) -> io::Result<()> {
        let file = self.open.take().ok_or_else(|| invalid("needs an open file"))?;
        file.content.set_len(end.size_bytes)?;
        attributes::apply(&file.entry, &end.attributes.unwrap_or_default())?;
        self.current.pop();
        Ok(())
    }

    fn create_special(&self, special: SpecialFile) -> io::Result<()> {
        let name = checked_name(&special.name)?;
        let attributes = special.attributes.unwrap_or_default();
        let folder = self.folder()?;
        match FileType::from_raw_mode(attributes.mode) {
            FileType::Symlink => rustix::fs::symlinkat(&special.link_target[..], &folder.handle, name)?,
            kind => rustix::fs::mknodat(&folder.handle, name, kind, Mode::empty(), special.device)?,
        }
        attributes::apply(&folder.child(name)?, &attributes)
    }
}

pub(crate) fn clear(file: &File, FileRange { offset, length }: FileRange) -> io::Result<()> {
    if length > MAX_CLEARED_BYTES {
        return Err(invalid("clears too much"));
    }
    match rustix::fs::fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, length)
    {
        Err(Errno::NOTSUP) => file.write_all_at(&vec![0; length as usize], offset),
        punched => Ok(punched?),
    }
}

fn checked_name(name: &[u8]) -> io::Result<&OsStr> {
    if matches!(name, b"" | b"." | b"..") || name.contains(&b'/') {
        return Err(invalid("has a path for a name"));
    }
    Ok(OsStr::from_bytes(name))
}

fn unless_existing(created: Result<(), Errno>) -> io::Result<()> {
    match created {
        Err(Errno::EXIST) => Ok(()),
        created => Ok(created?),
    }
}

fn invalid(fault: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("a change from the other node {fault}"))
}
