//! Packs local files into a tar archive and unpacks an archive from a container. The container is not
//! trusted: no entry is written outside the target path.

use std::fs;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use tar::{Archive, Builder, Entry, EntryType, Header};
use xebec_files::if_found;

use super::location::{is_valid_on_windows, relative_path};

/// Buffer size for reading and writing archives.
const CHUNK_BYTES: usize = 32 << 10;
/// Maximum number of skipped entries that are listed by name.
const MAX_LISTED: usize = 10;

/// Packs a file or a directory under another name. Symbolic links inside it are preserved.
pub(super) fn pack(from: &Path, name: &Path, to: impl Write) -> Result<()> {
    let mut archive = Builder::new(BufWriter::with_capacity(CHUNK_BYTES, to));
    let mut pending = vec![(from.to_owned(), name.to_owned())];
    while let Some((path, name)) = pending.pop() {
        append_path(&mut archive, &path, &name, path == from, &mut pending)
            .with_context(|| format!("cannot copy {}", path.display()))?;
    }
    archive.into_inner()?.flush()?;
    Ok(())
}

/// Appends one path to the archive. The children of a directory are added to `pending`.
fn append_path(
    archive: &mut Builder<impl Write>,
    path: &Path,
    name: &Path,
    follows_links: bool,
    pending: &mut Vec<(PathBuf, PathBuf)>,
) -> io::Result<()> {
    let mut header = Header::new_gnu();
    header.set_metadata(&if follows_links { fs::metadata(path)? } else { fs::symlink_metadata(path)? });
    match header.entry_type() {
        EntryType::Regular => append_file(archive, header, name, fs::File::open(path)?),
        EntryType::Symlink => archive.append_link(&mut header, name, fs::read_link(path)?),
        EntryType::Directory => {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                pending.push((entry.path(), name.join(entry.file_name())));
            }
            archive.append_data(&mut header, name, io::empty())
        }
        EntryType::Fifo => archive.append_data(&mut header, name, io::empty()),
        _ => Err(io::Error::other("sockets and devices cannot be copied")),
    }
}

/// Appends a file with exactly the size in its header. If the file changes its size meanwhile, it is
/// truncated or zero-padded, so that the following entries stay readable.
fn append_file(
    archive: &mut Builder<impl Write>,
    mut header: Header,
    name: &Path,
    data: impl Read,
) -> io::Result<()> {
    let size = header.size()?;
    archive.append_data(&mut header, name, data.chain(io::repeat(0)).take(size))
}

/// Entries that were not unpacked.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct SkippedEntries {
    listed: Vec<String>,
    unlisted: usize,
}

impl SkippedEntries {
    fn add(&mut self, entry_name: String) {
        if self.listed.len() < MAX_LISTED { self.listed.push(entry_name) } else { self.unlisted += 1 }
    }

    /// One warning for each listed entry, and one for the number of the others.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> =
            self.listed.iter().map(|entry_name| format!("warning: skipping {entry_name}")).collect();
        if self.unlisted > 0 {
            lines.push(format!("warning: skipping {} more", self.unlisted));
        }
        lines
    }
}

/// Unpacks an archive of the remote path `packed` to the local path `to`. Symbolic links are skipped, because
/// they could point anywhere on this machine.
pub(super) fn unpack(from: impl Read, packed: &Path, to: &Path) -> Result<SkippedEntries> {
    let mut skipped = SkippedEntries::default();
    let mut archive = Archive::new(BufReader::with_capacity(CHUNK_BYTES, from));
    let root = relative_path(packed).unwrap_or_default();
    let mut is_first = true;
    for entry in archive.entries()? {
        let mut entry = entry.context("the archive from the container is truncated")?;
        if cfg!(windows) {
            check_names_for_windows(&entry)?;
        }
        let path = entry.path()?.into_owned();
        let below = relative_path(&path)
            .and_then(|relative_path| Some(relative_path.strip_prefix(&root).ok()?.to_owned()));
        let below = below.ok_or_else(|| {
            anyhow!("the container sent {}, which is outside the requested path", path.display())
        })?;
        // A single file is copied into an existing directory.
        let into = is_first && !entry.header().entry_type().is_dir() && to.is_dir();
        let destination = match packed.file_name() {
            Some(name) if into => to.join(name),
            _ if below.as_os_str().is_empty() => to.to_owned(),
            _ => to.join(below),
        };
        is_first = false;
        unpack_entry(&mut entry, &path, &destination, to, &root, &mut skipped)
            .with_context(|| format!("cannot write {}", destination.display()))?;
    }
    if is_first { Err(anyhow!("the container sent an empty archive")) } else { Ok(skipped) }
}

/// Checks the names of an entry that become local paths: its own, and the target of a hard link.
fn check_names_for_windows(entry: &Entry<'_, impl Read>) -> Result<()> {
    let mut names = vec![entry.path_bytes()];
    if entry.header().entry_type().is_hard_link() {
        names.extend(entry.link_name_bytes());
    }
    for name in names {
        let name = String::from_utf8_lossy(&name);
        ensure!(
            is_valid_on_windows(&name),
            "Windows cannot store the name {name:?}: rename or pack it in the container"
        );
    }
    Ok(())
}

fn unpack_entry(
    entry: &mut Entry<'_, impl Read>,
    path: &Path,
    destination: &Path,
    to: &Path,
    root: &Path,
    skipped: &mut SkippedEntries,
) -> Result<()> {
    match entry.header().entry_type() {
        EntryType::Directory => Ok(fs::create_dir_all(destination)?),
        EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
            if let Some(directory) = destination.parent() {
                fs::create_dir_all(directory)?;
            }
            entry.unpack(destination)?;
            Ok(())
        }
        // A hard link to an earlier entry.
        EntryType::Link => {
            let first = entry.link_name()?.and_then(|name| relative_path(&name));
            let first = first.and_then(|name| Some(to.join(name.strip_prefix(root).ok()?)));
            match first.filter(|first| first.is_file()) {
                Some(first) if first == destination => {}
                // The existing path may be a symbolic link, and a copy would write through it.
                Some(first) => {
                    if_found(fs::remove_file(destination))?;
                    fs::copy(first, destination)?;
                }
                None => skipped.add(format!("link: {}", path.display())),
            }
            Ok(())
        }
        EntryType::Symlink => {
            let target = entry.link_name()?.map(|name| name.display().to_string()).unwrap_or_default();
            skipped.add(format!("symlink: {} -> {target}", path.display()));
            Ok(())
        }
        _ => {
            skipped.add(format!("special file: {}", path.display()));
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{FileExt, PermissionsExt, symlink};

    fn packed(from: &Path, name: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        pack(from, Path::new(name), &mut bytes).expect("packing succeeds");
        bytes
    }

    fn raw_archive(entries: &[(&str, EntryType, &str)]) -> Vec<u8> {
        let mut archive = Builder::new(Vec::new());
        for (path, kind, text) in entries {
            let mut header = Header::new_gnu();
            header.set_entry_type(*kind);
            header.set_mode(0o644);
            // Written directly, because `tar` refuses to write such a name.
            header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
            let linked = matches!(kind, EntryType::Link | EntryType::Symlink);
            if linked {
                header.set_link_name(text).expect("link name fits");
            }
            let body = if linked { "" } else { text };
            header.set_size(body.len() as u64);
            header.set_cksum();
            archive.append(&header, body.as_bytes()).expect("packing succeeds");
        }
        archive.into_inner().expect("complete archive")
    }

    #[test]
    fn a_directory_survives_a_round_trip_except_for_links() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let from = directory.path().join("from");
        let to = directory.path().join("to");
        fs::create_dir_all(from.join("deep")).expect("creation succeeds");
        fs::write(from.join("deep/run"), "text").expect("file is written");
        fs::set_permissions(from.join("deep/run"), PermissionsExt::from_mode(0o750)).expect("mode is set");
        symlink("/etc/passwd", from.join("link")).expect("creation succeeds");
        let skipped =
            unpack(&packed(&from, "tmp/x")[..], Path::new("/tmp/x"), &to).expect("unpacking succeeds");
        assert_eq!(skipped.lines(), ["warning: skipping symlink: tmp/x/link -> /etc/passwd"]);
        assert_eq!(fs::read_to_string(to.join("deep/run")).expect("entry exists"), "text");
        let mode = fs::metadata(to.join("deep/run")).expect("entry exists").permissions().mode();
        assert_eq!((mode & 0o777, to.join("link").exists()), (0o750, false));
    }

    #[test]
    fn packs_sparse_files() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let path = directory.path().join("holes");
        fs::File::create(&path).and_then(|file| file.write_all_at(b"end", 1 << 20)).expect("file is written");
        let bytes = packed(&path, "holes");
        let mut text = Vec::new();
        let mut archive = Archive::new(&bytes[..]);
        let mut entry = archive
            .entries()
            .expect("valid archive")
            .next()
            .expect("archive has an entry")
            .expect("complete archive");
        assert_eq!(entry.header().entry_type(), EntryType::Regular);
        entry.read_to_end(&mut text).expect("complete archive");
        assert!(text.len() == (1 << 20) + 3 && text.ends_with(b"\0end"), "{} bytes", text.len());
    }

    #[test]
    fn a_file_that_changes_its_size_does_not_damage_the_archive() {
        let mut archive = Builder::new(Vec::new());
        for (name, data) in [("shrunk", "ab"), ("grown", "abcdef"), ("same", "abcd")] {
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Regular);
            header.set_size(4);
            append_file(&mut archive, header, Path::new(name), data.as_bytes()).expect("packing succeeds");
        }
        let bytes = archive.into_inner().expect("complete archive");
        let mut texts = Vec::new();
        for entry in Archive::new(&bytes[..]).entries().expect("valid archive") {
            texts.push(io::read_to_string(entry.expect("complete archive")).expect("valid UTF-8"));
        }
        assert_eq!(texts, ["ab\0\0", "abcd", "abcd"]);
    }

    #[test]
    fn unpacks_a_file_to_a_path_or_into_a_directory() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let bytes = raw_archive(&[("tmp/a", EntryType::Regular, "text")]);
        for (to, expected) in [("b", "b"), (".", "a")] {
            let to = directory.path().join(to);
            unpack(&bytes[..], Path::new("/tmp/a"), &to).expect("unpacking succeeds");
            assert_eq!(fs::read_to_string(directory.path().join(expected)).expect("entry exists"), "text");
        }
        let linked = raw_archive(&[("d/a", EntryType::Regular, "text"), ("d/b", EntryType::Link, "d/a")]);
        let to = directory.path().join("d");
        unpack(&linked[..], Path::new("d"), &to).expect("unpacking succeeds");
        assert_eq!(fs::read_to_string(to.join("b")).expect("entry exists"), "text");
    }

    #[test]
    fn hard_links_do_not_write_through_symbolic_links() {
        let scratch = tempfile::tempdir().expect("directory is accessible");
        let to = scratch.path().join("d");
        let outside = scratch.path().join("beside");
        fs::create_dir(&to).expect("creation succeeds");
        fs::write(&outside, "ours").expect("file is written");
        symlink(&outside, to.join("b")).expect("creation succeeds");
        let directory = EntryType::Directory;
        let file = EntryType::Regular;
        let link = EntryType::Link;
        let entries =
            [("d", directory, ""), ("d/a", file, "text"), ("d/b", link, "d/a"), ("d/a", link, "d/a")];
        unpack(&raw_archive(&entries)[..], Path::new("d"), &to).expect("unpacking succeeds");
        let read = |path: &Path| fs::read_to_string(path).expect("entry exists");
        assert_eq!([read(&outside), read(&to.join("a")), read(&to.join("b"))], ["ours", "text", "text"]);
    }

    #[test]
    fn writes_nothing_outside_the_target() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let to = directory.path().join("to");
        for path in ["tmp/x/../../../beside", "tmp/y", "/etc/shadow", "tmp/x/a/../../b"] {
            let bytes = raw_archive(&[(path, EntryType::Regular, "text")]);
            let error = unpack(&bytes[..], Path::new("/tmp/x"), &to).expect_err(path);
            assert!(error.to_string().contains("which is outside the requested path"), "{path}: {error:#}");
        }
        assert!(fs::read_dir(directory.path()).expect("entry exists").next().is_none());
        let nothing = unpack(&raw_archive(&[])[..], Path::new("/tmp/x"), &to).expect_err("empty archive");
        assert_eq!(nothing.to_string(), "the container sent an empty archive");
    }
}
