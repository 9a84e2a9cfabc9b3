//! Unpacks a layer into a directory, and converts its whiteouts to the format of overlayfs.
//!
//! `.wh.x` becomes a character device 0:0 named `x`. `.wh..wh..opq` sets `trusted.overlay.opaque=y`
//! on its directory. All paths are resolved within the directory, so that a malicious archive
//! cannot write elsewhere. Device files are skipped, since containers get their own /dev.

#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::{CString, OsStr};
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::sys::stat::{Mode, SFlag, UtimensatFlags};
use nix::sys::time::TimeSpec;
use nix::unistd::{Gid, Uid, UnlinkatFlags};
use tar::{Entry, EntryType};
use xebec_durable::rename_durably;

use super::digest::HashingStream;
use super::rooted_dir::{RootedDir, c_string, clean, set_xattr};
use super::{Digest, rooted_dir};

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";
/// The prefix of extended attributes in PAX headers.
const PAX_XATTR: &str = "SCHILY.xattr.";
/// The limit for the headers of one entry. `tar` reads long names and PAX records into memory.
const MAX_HEADER_BYTES: u64 = 4 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// The verified digests of an unpacked layer.
pub(super) struct UnpackedLayer {
    /// The digest of the layer as it was read, possibly compressed.
    pub(super) digest: Digest,
    /// The digest of the uncompressed tar.
    pub(super) diff_id: Digest,
}

/// Unpacks a layer, compressed or not, into the empty directory `dir`.
pub(super) fn unpack(source: impl Read, dir: &Path) -> io::Result<UnpackedLayer> {
    let mut compressed = HashingStream::new(source);
    let diff_id = {
        let mut plain = HashingStream::new(decompress(&mut compressed)?);
        extract(BufReader::with_capacity(BUFFER_BYTES, &mut plain), dir)?;
        // Both digests include the padding after the last entry.
        io::copy(&mut plain, &mut io::sink())?;
        plain.finish().1
    };
    io::copy(&mut compressed, &mut io::sink())?;
    Ok(UnpackedLayer { digest: compressed.finish().1, diff_id })
}

/// Moves a verified layer into the store. If a concurrent pull or import was faster, its copy stays,
/// since a container may have mounted it.
pub(super) fn publish_layer(partial: &Path, target: &Path) -> io::Result<()> {
    sync_file_system(partial)?;
    if !target.is_dir() {
        match rename_durably(partial, target) {
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOTEMPTY | libc::EEXIST)) => {}
            renamed => return renamed,
        }
    }
    std::fs::remove_dir_all(partial)
}

/// Syncs the file system that contains the path, so that its data survives a power failure.
#[allow(unsafe_code, reason = "nix has no syncfs")]
fn sync_file_system(path: &Path) -> io::Result<()> {
    let dir = File::open(path)?;
    // SAFETY: the descriptor is open.
    if unsafe { libc::syncfs(dir.as_raw_fd()) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Decompresses gzip and zstd, which it detects by the first bytes. Returns other data unchanged.
pub(super) fn decompress<'a>(source: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut source = BufReader::with_capacity(BUFFER_BYTES, source);
    let mut magic = [0; 4];
    let mut filled = 0;
    while filled < magic.len() {
        match source.read(&mut magic[filled..])? {
            0 => break,
            read => filled += read,
        }
    }
    let whole = io::Cursor::new(magic).take(filled as u64).chain(source);
    Ok(match magic {
        [0x1f, 0x8b, ..] => Box::new(flate2::bufread::MultiGzDecoder::new(whole)),
        [0x28, 0xb5, 0x2f, 0xfd] => Box::new(zstd::stream::read::Decoder::with_buffer(whole)?),
        _ => Box::new(whole),
    })
}

fn extract(source: impl Read, dir: &Path) -> io::Result<()> {
    let root = RootedDir::open(dir)?;
    let mut seen = ExtractedEntries::default();
    let remaining_bytes = Cell::new(MAX_HEADER_BYTES);
    let mut archive = tar::Archive::new(HeaderLimit { source, remaining_bytes: &remaining_bytes });
    for entry in archive.entries()? {
        let mut entry = entry?;
        remaining_bytes.set(u64::MAX);
        let path = entry.path()?.into_owned();
        extract_entry(&root, &mut entry, &path, &mut seen)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", path.display())))?;
        remaining_bytes.set(MAX_HEADER_BYTES);
    }
    // Set last and deepest first, since writing into a directory changes its time.
    for (path, mtime) in seen.folders.iter().rev() {
        let (parent, name) = root.parent(path)?;
        set_mtime(&parent, &name, *mtime)?;
    }
    Ok(())
}

/// A reader with a limit that can change while `tar` owns the reader.
struct HeaderLimit<'a, R> {
    source: R,
    remaining_bytes: &'a Cell<u64>,
}

impl<R: Read> Read for HeaderLimit<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(buffer)?;
        let remaining = self.remaining_bytes.get().checked_sub(read as u64);
        self.remaining_bytes.set(remaining.ok_or_else(|| io::Error::other("a tar header is too long"))?);
        Ok(read)
    }
}

/// Information about previous entries.
#[derive(Default)]
struct ExtractedEntries {
    /// Directories with their modification times.
    folders: Vec<(PathBuf, u64)>,
    /// Skipped device files, and hard links to them.
    devices: BTreeSet<PathBuf>,
}

/// Extracts one entry.
fn extract_entry(
    root: &RootedDir,
    entry: &mut Entry<'_, impl Read>,
    path: &Path,
    seen: &mut ExtractedEntries,
) -> io::Result<()> {
    let kind = entry.header().entry_type();
    if matches!(kind, EntryType::XGlobalHeader) || path.file_name().is_none() {
        return Ok(());
    }
    let (parent, name) = root.parent(path)?;
    if name.as_bytes().starts_with(WHITEOUT) {
        return apply_whiteout(&parent, &name);
    }
    if kind.is_dir() {
        seen.folders.push((path.to_owned(), entry.header().mtime()?));
    }
    remove_existing(&parent, &name, kind.is_dir())?;
    let is_device = matches!(kind, EntryType::Char | EntryType::Block);
    if is_device || kind.is_hard_link() && seen.devices.contains(&clean(&link_target(entry)?)) {
        seen.devices.insert(clean(path));
        return Ok(());
    }
    seen.devices.remove(&clean(path));
    create(root, entry, &parent, &name)?;
    if !kind.is_hard_link() {
        set_metadata(entry, &parent, &name)?;
    }
    Ok(())
}

fn apply_whiteout(parent: &OwnedFd, name: &CString) -> io::Result<()> {
    if name.as_bytes() == OPAQUE {
        let dot = CString::new(".").expect("a dot has no zero byte");
        return set_xattr(parent, &dot, "trusted.overlay.opaque", b"y");
    }
    let hidden = &name.as_bytes()[WHITEOUT.len()..];
    if hidden.is_empty() || hidden.starts_with(b".wh.") {
        return Ok(());
    }
    if matches!(hidden, b"." | b"..") {
        return Err(io::Error::other("a whiteout must name an entry of its directory"));
    }
    let hidden = c_string(OsStr::from_bytes(hidden))?;
    remove_existing(parent, &hidden, false)?;
    nix::sys::stat::mknodat(Some(parent.as_raw_fd()), hidden.as_c_str(), SFlag::S_IFCHR, Mode::empty(), 0)?;
    Ok(())
}

/// Removes what an earlier entry of this layer created under this name. A directory is kept if the
/// new entry is one, too.
fn remove_existing(parent: &OwnedFd, name: &CString, keep_folder: bool) -> io::Result<()> {
    let fd = Some(parent.as_raw_fd());
    match nix::unistd::unlinkat(fd, name.as_c_str(), UnlinkatFlags::NoRemoveDir) {
        Ok(()) | Err(Errno::ENOENT) => Ok(()),
        Err(Errno::EISDIR) if keep_folder => Ok(()),
        Err(Errno::EISDIR) => {
            let base = PathBuf::from(format!("/proc/self/fd/{}", parent.as_raw_fd()));
            std::fs::remove_dir_all(base.join(OsStr::from_bytes(name.as_bytes())))
        }
        Err(error) => Err(error.into()),
    }
}

fn create(
    root: &RootedDir,
    entry: &mut Entry<'_, impl Read>,
    parent: &OwnedFd,
    name: &CString,
) -> io::Result<()> {
    let fd = Some(parent.as_raw_fd());
    let name = name.as_c_str();
    match entry.header().entry_type() {
        EntryType::Directory => match nix::sys::stat::mkdirat(fd, name, Mode::S_IRWXU) {
            Ok(()) | Err(Errno::EEXIST) => Ok(()),
            Err(error) => Err(error.into()),
        },
        EntryType::Symlink => {
            let target = link_target(entry)?;
            Ok(nix::unistd::symlinkat(&target, fd, name)?)
        }
        EntryType::Link => {
            let target = link_target(entry)?;
            let (from, from_name) = root.parent(&target)?;
            let from_fd = Some(from.as_raw_fd());
            Ok(nix::unistd::linkat(from_fd, from_name.as_c_str(), fd, name, AtFlags::empty())?)
        }
        EntryType::Fifo => Ok(nix::sys::stat::mknodat(fd, name, SFlag::S_IFIFO, Mode::S_IRUSR, 0)?),
        _ => {
            let mut file = new_file(parent, name)?;
            // On its own, `io::copy` writes 8 KiB at a time.
            let capacity = entry.size().min(BUFFER_BYTES as u64) as usize;
            io::copy(&mut BufReader::with_capacity(capacity, entry), &mut file).map(|_| ())
        }
    }
}

fn link_target(entry: &Entry<'_, impl Read>) -> io::Result<PathBuf> {
    let target = entry.link_name()?.ok_or_else(|| io::Error::other("the link has no target"))?;
    Ok(target.into_owned())
}

#[allow(unsafe_code, reason = "nix 0.29 returns a raw descriptor")]
fn new_file(parent: &OwnedFd, name: &std::ffi::CStr) -> io::Result<File> {
    let flags = OFlag::O_CREAT | OFlag::O_EXCL | OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let fd = nix::fcntl::openat(Some(parent.as_raw_fd()), name, flags, Mode::S_IRUSR | Mode::S_IWUSR)?;
    // SAFETY: the kernel has just created this descriptor, and nothing else owns it.
    Ok(unsafe { File::from_raw_fd(fd) })
}

/// Sets owner, mode, extended attributes and time. The order matters: changing the owner resets
/// mode bits and attributes.
fn set_metadata(entry: &mut Entry<'_, impl Read>, parent: &OwnedFd, name: &CString) -> io::Result<()> {
    let kind = entry.header().entry_type();
    let fd = Some(parent.as_raw_fd());
    let (uid, gid) = (entry.header().uid()? as u32, entry.header().gid()? as u32);
    nix::unistd::fchownat(
        fd,
        name.as_c_str(),
        Some(Uid::from_raw(uid)),
        Some(Gid::from_raw(gid)),
        AtFlags::AT_SYMLINK_NOFOLLOW,
    )?;
    if !kind.is_symlink() {
        let mode = Mode::from_bits_truncate(entry.header().mode()? & 0o7777);
        nix::sys::stat::fchmodat(fd, name.as_c_str(), mode, nix::sys::stat::FchmodatFlags::FollowSymlink)?;
    }
    for (key, value) in xattrs(entry)? {
        match rooted_dir::set_xattr(parent, name, &key, &value) {
            Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {}
            set => set?,
        }
    }
    set_mtime(parent, name, entry.header().mtime()?)
}

fn xattrs(entry: &mut Entry<'_, impl Read>) -> io::Result<Vec<(String, Vec<u8>)>> {
    let mut found = Vec::new();
    for extension in entry.pax_extensions()?.into_iter().flatten() {
        let extension = extension?;
        if let Ok(key) = extension.key()
            && let Some(name) = key.strip_prefix(PAX_XATTR)
            // An archive must not set the attributes of overlayfs.
            && !name.starts_with("trusted.overlay.")
        {
            found.push((name.to_owned(), extension.value_bytes().to_owned()));
        }
    }
    Ok(found)
}

fn set_mtime(parent: &OwnedFd, name: &CString, seconds: u64) -> io::Result<()> {
    let time = TimeSpec::new(i64::try_from(seconds).unwrap_or(0), 0);
    let flags = UtimensatFlags::NoFollowSymlink;
    nix::sys::stat::utimensat(Some(parent.as_raw_fd()), name.as_c_str(), &time, &time, flags)?;
    Ok(())
}
