//! The files of the log: segments, named after their first batch, and spares.
//!
//! A segment gets its space before the first write. Once its entries are purged it becomes a spare, and a later
//! segment overwrites it. So the log keeps running on a full disk, and a write changes no file's size.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use xebec_files::{if_found, rename_durably};

use crate::disk::space;

/// The size of a segment, in bytes. A larger batch has a larger segment to itself.
pub(crate) const SEGMENT_BYTES: u64 = 8 << 20;
/// How many files the folder keeps, in use or spare.
const MIN_FILES: usize = 5;
const SEGMENT_EXTENSION: &str = "wal";
const SPARE_EXTENSION: &str = "spare";

/// An open segment.
#[derive(Debug)]
pub(super) struct Segment {
    pub(super) first_batch: u64,
    pub(super) file: File,
}

/// The folder of a log. The caller holds its lock.
pub(super) struct SegmentFolder {
    path: PathBuf,
    spares: Vec<PathBuf>,
}

impl Segment {
    /// The kernel caches what was read or written in bulk in large units, and each later sync would go through a whole
    /// one. This is only advice to the kernel, so a failure does not matter.
    pub(super) fn drop_cached_pages(&self) {
        let _ = posix_fadvise(&self.file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
    }
}

impl SegmentFolder {
    /// Opens the segments, oldest first.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Vec<Segment>)> {
        let mut segments = Vec::new();
        for file in list(path, SEGMENT_EXTENSION)? {
            let number = file.file_stem().and_then(|stem| u64::from_str_radix(stem.to_str()?, 16).ok());
            if let Some(first_batch) = number {
                segments.push(Segment { first_batch, file: open_file(&file)? });
            }
        }
        let mut folder = Self { path: path.to_owned(), spares: Vec::new() };
        for spare in list(path, SPARE_EXTENSION)? {
            // A new log counts its batches from the start again, and would take old ones for its own.
            if segments.is_empty() || fs::metadata(&spare)?.len() < SEGMENT_BYTES {
                fs::remove_file(spare)?;
            } else {
                folder.spares.push(spare);
            }
        }
        Ok((folder, segments))
    }

    /// The room in the spares, in bytes.
    pub(super) fn spare_bytes(&self) -> u64 {
        self.spares.len() as u64 * SEGMENT_BYTES
    }

    /// Creates spares until the folder has enough beside `segments` files in use, and at least one.
    pub(super) fn add_spares(&mut self, segments: usize) -> io::Result<()> {
        while self.spares.len() < wanted_spares(segments) {
            let path = self.unused_spare_name();
            let created = File::create(&path).and_then(|file| space::allocate(&file, SEGMENT_BYTES));
            if let Err(error) = created {
                if_found(fs::remove_file(path))?;
                return Err(error);
            }
            self.spares.push(path);
        }
        Ok(())
    }

    /// Turns a spare into the segment that begins with this batch.
    pub(super) fn begin_segment(&mut self, first_batch: u64) -> io::Result<Segment> {
        if self.spares.is_empty() {
            self.add_spares(MIN_FILES)?;
        }
        let spare = self.spares.last().expect("one was added");
        let path = self.segment_path(first_batch);
        rename_durably(spare, &path)?;
        self.spares.pop();
        Ok(Segment { first_batch, file: open_file(&path)? })
    }

    /// Turns the oldest segment into a spare, or deletes it. `segments` others stay in use.
    pub(super) fn retire(&mut self, segment: &Segment, segments: usize) -> io::Result<()> {
        let spare = self.unused_spare_name();
        // Segments must go in their order: a gap is damage.
        rename_durably(&self.segment_path(segment.first_batch), &spare)?;
        if self.spares.len() >= wanted_spares(segments) {
            return fs::remove_file(spare);
        }
        self.spares.push(spare);
        segment.drop_cached_pages();
        segment.file.set_len(SEGMENT_BYTES)
    }

    fn segment_path(&self, first_batch: u64) -> PathBuf {
        self.path.join(format!("{first_batch:016x}.{SEGMENT_EXTENSION}"))
    }

    fn unused_spare_name(&self) -> PathBuf {
        let mut names =
            (0..=self.spares.len()).map(|number| self.path.join(format!("{number}.{SPARE_EXTENSION}")));
        names.find(|name| !self.spares.contains(name)).expect("there is one name more than spares")
    }
}

/// Whether a folder has a segment. One that cannot be read counts as having one.
pub(crate) fn has_segments(path: &Path) -> bool {
    !list(path, SEGMENT_EXTENSION).is_ok_and(|segments| segments.is_empty())
}

/// Whether this is a segment or a spare.
pub(crate) fn is_log_file(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == SEGMENT_EXTENSION || extension == SPARE_EXTENSION)
}

fn wanted_spares(segments: usize) -> usize {
    MIN_FILES.saturating_sub(segments).max(1)
}

fn open_file(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open(path)
}

/// The files with this extension, ordered by name.
fn list(folder: &Path, extension: &str) -> io::Result<Vec<PathBuf>> {
    let entries = if_found(fs::read_dir(folder))?.into_iter().flatten();
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    Ok(paths)
}
