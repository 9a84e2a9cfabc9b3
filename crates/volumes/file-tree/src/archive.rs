//! Writes a tree as a tar archive that GNU tar reads. Holes become zeros, and sockets are left out.

use std::collections::HashMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use tar::{EntryType, Header};
use xebec_node_rpc::v1::FileAttributes;

use crate::attributes;
use crate::entry::{TreeEntry, at, check_depth};

/// Files that change meanwhile are archived at the size that they had when they were opened.
///
/// # Errors
/// The first error of `output`, or of reading a file. The archive then lacks the mark of its end.
pub fn write_archive(root: &Path, output: impl Write) -> io::Result<()> {
    let mut writer = ArchiveWriter {
        tar: tar::Builder::new(AbandonableOutput { output, is_abandoned: false }),
        first_names: HashMap::new(),
    };
    let written = writer.append(&TreeEntry::open_root(root)?, Path::new(""));
    // The builder marks the end also when it is dropped, and a reader would take the part for the whole.
    writer.tar.get_mut().is_abandoned = written.is_err();
    written?;
    writer.tar.into_inner()?.flush()
}

struct AbandonableOutput<W> {
    output: W,
    is_abandoned: bool,
}

impl<W: Write> Write for AbandonableOutput<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.is_abandoned { Ok(bytes.len()) } else { self.output.write(bytes) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

struct ArchiveWriter<W: Write> {
    tar: tar::Builder<W>,
    /// Of the regular files with several names, by their device and inode.
    first_names: HashMap<(u64, u64), PathBuf>,
}

impl<W: Write> ArchiveWriter<W> {
    fn append(&mut self, entry: &TreeEntry, path: &Path) -> io::Result<()> {
        if entry.metadata.file_type().is_socket() {
            return Ok(());
        }
        let name_in_archive = if path.is_empty() { Path::new(".") } else { path };
        self.append_one(entry, name_in_archive).map_err(at(name_in_archive))?;
        if entry.metadata.is_dir() {
            check_depth(path.iter().count())?;
            for name in entry.list().map_err(at(path))? {
                let path = path.join(&name);
                if let Some(child) = entry.find_child(&name).map_err(at(&path))? {
                    self.append(&child, &path)?;
                }
            }
        }
        Ok(())
    }

    fn append_one(&mut self, entry: &TreeEntry, path: &Path) -> io::Result<()> {
        let attributes = attributes::read(entry)?;
        let kind = entry.metadata.file_type();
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
        let name = path.as_os_str().as_bytes();
        let name_field = &mut header.as_old_mut().name;
        let kept_bytes = name.len().min(name_field.len());
        name_field[..kept_bytes].copy_from_slice(&name[..kept_bytes]);
        let long_name = (kept_bytes < name.len()).then_some(name);
        self.append_records(&attributes, long_name, link_target.as_deref())?;
        if link_target.is_some() {
            return self.append_header(header, io::empty());
        }
        if kind.is_file() {
            let size_bytes = entry.metadata.size();
            header.set_entry_type(EntryType::Regular);
            header.set_size(size_bytes);
            let content = entry.open_content(File::options().read(true))?.chain(io::repeat(0));
            return self.append_header(header, content.take(size_bytes));
        }
        header.set_entry_type(match kind {
            kind if kind.is_dir() => EntryType::Directory,
            kind if kind.is_fifo() => EntryType::Fifo,
            kind if kind.is_char_device() => EntryType::Char,
            _ => EntryType::Block,
        });
        header.set_device_major(rustix::fs::major(entry.metadata.rdev()))?;
        header.set_device_minor(rustix::fs::minor(entry.metadata.rdev()))?;
        self.append_header(header, io::empty())
    }

    /// `None` unless the entry is a further name of a file in the archive.
    fn find_first_name(&mut self, entry: &TreeEntry, path: &Path) -> Option<&Path> {
        if !entry.metadata.is_file() || entry.metadata.nlink() < 2 {
            return None;
        }
        let inode = (entry.metadata.dev(), entry.metadata.ino());
        let first = self.first_names.entry(inode).or_insert_with(|| path.to_owned());
        (first != path).then_some(first.as_path())
    }

    fn append_header(&mut self, mut header: Header, content: impl Read) -> io::Result<()> {
        header.set_cksum();
        self.tar.append(&header, content)
    }

    /// What the header has no room for. The crate would normalize the target of a link, and refuse some long names.
    fn append_records(
        &mut self,
        attributes: &FileAttributes,
        long_name: Option<&[u8]>,
        link_target: Option<&[u8]>,
    ) -> io::Result<()> {
        let mut records = Vec::from_iter(long_name.map(|name| ("path".to_owned(), name)));
        records.extend(link_target.map(|target| ("linkpath".to_owned(), target)));
        for xattr in &attributes.xattrs {
            let name = str::from_utf8(&xattr.name).ok().filter(|name| !name.contains('='));
            let name = name.ok_or_else(|| {
                let name = OsStr::from_bytes(&xattr.name);
                io::Error::other(format!("tar cannot hold the extended attribute {name:?}"))
            })?;
            records.push((format!("SCHILY.xattr.{name}"), &xattr.value));
        }
        self.tar.append_pax_extensions(records.iter().map(|(key, value)| (key.as_str(), *value)))
    }
}
