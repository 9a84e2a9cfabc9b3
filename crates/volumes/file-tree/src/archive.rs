//! Writes a tree as a tar archive that GNU tar and an import read, with its ACLs, extended attributes and holes.
//! Sockets are left out.

mod records;
mod sparse_map;

use std::collections::HashMap;
use std::fs::File;
use std::hash::{Hash as _, Hasher as _};
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use tar::{EntryType, Header};
use xxhash_rust::xxh3::Xxh3Default;

use self::records::PaxRecords;
use self::sparse_map::SparseMap;
use crate::attributes;
use crate::entry::{TreeEntry, at};
use crate::walk::{TreeWalk, WalkOrder, WalkStep};

const BLOCK_BYTES: u64 = 512;
/// No tar unpacks a longer path, and no import does.
const MAX_PATH_BYTES: usize = 4095;
/// What an import reads for one entry.
const MAX_RECORD_BYTES: usize = 1 << 20;

/// What becomes of an archive whose tree changes while it is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OnChange {
    /// It fails, so a whole archive is that of one instant.
    Fail,
    /// Each file is archived at the size that it had when it was opened.
    Continue,
}

/// # Errors
/// The first error of `output`, or of reading a file. The archive then lacks the mark of its end.
pub fn write_archive(root: &Path, on_change: OnChange, output: impl Write) -> io::Result<()> {
    let fingerprint = || (on_change == OnChange::Fail).then(|| take_fingerprint(root)).transpose();
    let before = fingerprint()?;
    let mut writer = ArchiveWriter { output, first_names: HashMap::new() };
    for_each_entry(root, |entry, path| writer.append(entry, path))?;
    if fingerprint()? != before {
        return Err(io::Error::other("the files have changed during the export: run it again"));
    }
    writer.output.write_all(&[0; 2 * BLOCK_BYTES as usize])?;
    writer.output.flush()
}

/// In the order of the archive, and with the names that they have there.
fn for_each_entry(root: &Path, mut visit: impl FnMut(&TreeEntry, &Path) -> io::Result<()>) -> io::Result<()> {
    let root = TreeEntry::open_root(root)?;
    let root_name = Path::new(".");
    visit(&root, root_name).map_err(at(root_name))?;
    let mut walk = TreeWalk::new(root, WalkOrder::ByName);
    while let Some(step) = walk.next_step()? {
        if let WalkStep::Entry(entry) = step {
            visit(&entry, walk.path()).map_err(at(walk.path()))?;
            if entry.metadata.is_dir() {
                walk.enter_for_copy(entry)?;
            }
        }
    }
    Ok(())
}

/// It changes with the first write of any process that opens a file afterwards.
fn take_fingerprint(root: &Path) -> io::Result<u64> {
    let mut hasher = Xxh3Default::new();
    for_each_entry(root, |TreeEntry { metadata, .. }, _| {
        (metadata.ino(), metadata.size(), metadata.ctime(), metadata.ctime_nsec()).hash(&mut hasher);
        Ok(())
    })?;
    Ok(hasher.finish())
}

struct ArchiveWriter<W> {
    output: W,
    /// Of the regular files with several names, by their device and inode.
    first_names: HashMap<(u64, u64), PathBuf>,
}

impl<W: Write> ArchiveWriter<W> {
    fn append(&mut self, entry: &TreeEntry, path: &Path) -> io::Result<()> {
        let kind = entry.metadata.file_type();
        if kind.is_socket() {
            return Ok(());
        }
        let name = path.as_os_str().as_bytes();
        if name.len() > MAX_PATH_BYTES {
            return Err(io::Error::other(format!(
                "the path has more than {MAX_PATH_BYTES} bytes: shorten it"
            )));
        }
        let attributes = attributes::read(entry)?;
        let mut header = Header::new_gnu();
        header.set_mode(attributes.mode & 0o7777);
        header.set_uid(attributes.uid.into());
        header.set_gid(attributes.gid.into());
        header.set_mtime(attributes.mtime_seconds.try_into().unwrap_or_default());
        header.set_size(0);
        let link_target = if kind.is_symlink() {
            header.set_entry_type(EntryType::Symlink);
            Some(entry.link_target()?)
        } else {
            header.set_entry_type(EntryType::Link);
            self.find_first_name(entry, path).map(|first| first.as_os_str().as_bytes().to_vec())
        };
        // The crate would normalize the target of a link, and refuse some long names.
        let mut records = PaxRecords::default();
        let name_field = &mut header.as_old_mut().name;
        let kept_bytes = name.len().min(name_field.len());
        name_field[..kept_bytes].copy_from_slice(&name[..kept_bytes]);
        if kept_bytes < name.len() {
            records.add(b"path", name);
        }
        if let Some(target) = &link_target {
            records.add(b"linkpath", target);
        }
        attributes.xattrs.iter().for_each(|xattr| records.add_attribute(xattr));
        self.append_records(&records)?;
        if link_target.is_some() {
            return self.append_header(header);
        }
        if kind.is_file() {
            return self.append_file(header, entry);
        }
        header.set_entry_type(match kind {
            kind if kind.is_dir() => EntryType::Directory,
            kind if kind.is_fifo() => EntryType::Fifo,
            kind if kind.is_char_device() => EntryType::Char,
            _ => EntryType::Block,
        });
        header.set_device_major(rustix::fs::major(entry.metadata.rdev()))?;
        header.set_device_minor(rustix::fs::minor(entry.metadata.rdev()))?;
        self.append_header(header)
    }

    /// `None` unless the entry is a further name of a file in the archive.
    fn find_first_name(&mut self, entry: &TreeEntry, path: &Path) -> Option<&Path> {
        if !entry.metadata.is_file() || entry.metadata.nlink() < 2 {
            return None;
        }
        let first = self.first_names.entry(entry.inode()).or_insert_with(|| path.to_owned());
        (first != path).then_some(first.as_path())
    }

    fn append_file(&mut self, mut header: Header, entry: &TreeEntry) -> io::Result<()> {
        let mut file = entry.open_content(File::options().read(true))?;
        let map = SparseMap::read(&file, entry.metadata.size())?;
        let rest_of_map = map.describe_in(&mut header);
        self.append_header(header)?;
        self.output.write_all(&rest_of_map)?;
        let mut stored_bytes = 0;
        for part in map.parts {
            file.seek(SeekFrom::Start(part.start))?;
            // What the file has lost meanwhile reads as zeros.
            let mut content = (&file).chain(io::repeat(0)).take(part.end - part.start);
            stored_bytes += io::copy(&mut content, &mut self.output)?;
        }
        self.pad(stored_bytes)
    }

    fn append_records(&mut self, PaxRecords(records): &PaxRecords) -> io::Result<()> {
        if records.is_empty() {
            return Ok(());
        }
        if records.len() > MAX_RECORD_BYTES {
            return Err(io::Error::other("its extended attributes have more than 1 MiB: remove some"));
        }
        let mut header = Header::new_ustar();
        header.set_entry_type(EntryType::XHeader);
        header.set_size(records.len() as u64);
        self.append_header(header)?;
        self.output.write_all(records)?;
        self.pad(records.len() as u64)
    }

    fn append_header(&mut self, mut header: Header) -> io::Result<()> {
        header.set_cksum();
        self.output.write_all(header.as_bytes())
    }

    fn pad(&mut self, content_bytes: u64) -> io::Result<()> {
        self.output
            .write_all(&[0; BLOCK_BYTES as usize][..(content_bytes.wrapping_neg() % BLOCK_BYTES) as usize])
    }
}
