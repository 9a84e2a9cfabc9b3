//! The files of the history: numbered segments of frames, `[length u32, sealed and encrypted record]`, and a manifest.
//!
//! The manifest says how much of each segment counts, and is replaced only after that much is on disk. So a bad
//! frame is damage, and never an interrupted write. The order of frames means nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use prost::Message;
use rangemap::RangeSet;
use xebec_files::{AtomicFile, PRIVATE_MODE, create_private_folder, if_found};
use xebec_history::HistoryRecord;

use crate::disk::database::{SEAL_BYTES, seal, seal_into, unseal};
use crate::disk::record_cipher::RecordCipher;
use crate::disk::space;

const MANIFEST: &str = "manifest";
/// The free space below which the history writes nothing. The rest is for the log and the state.
const MIN_FREE_BYTES: u64 = 24 << 20;
const CIPHER_CONTEXT: &[u8] = b"history";
const LENGTH_BYTES: usize = size_of::<u32>();

/// Where a frame begins.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FrameLocation {
    pub(super) segment: u32,
    pub(super) offset: u32,
}

/// Whether a frame is new or has outlived others. Each age has its own segments, so that the frames of a segment tend
/// to be forgotten together.
#[derive(Clone, Copy)]
pub(super) enum FrameAge {
    /// New changes.
    Recent,
    /// Frames that were moved, and the gaps of forgotten ones.
    Old,
}

#[derive(Clone, PartialEq, Message)]
struct SegmentManifest {
    #[prost(btree_map = "uint32, uint32", tag = "1")]
    lengths: BTreeMap<u32, u32>,
    /// The start and the end of each range of seen revisions.
    #[prost(btree_map = "uint64, uint64", tag = "2")]
    seen: BTreeMap<u64, u64>,
    /// The highest revision in each segment.
    #[prost(btree_map = "uint32, uint64", tag = "3")]
    newest: BTreeMap<u32, u64>,
}

pub(super) struct SegmentFiles {
    path: PathBuf,
    cipher: RecordCipher,
    segment_bytes: u32,
    pub(super) lengths: BTreeMap<u32, u32>,
    /// The segment that takes [`FrameAge::Recent`] frames. It may not exist yet.
    recent_segment: u32,
    /// The same for [`FrameAge::Old`] ones.
    old_segment: u32,
    newest: BTreeMap<u32, u64>,
    on_disk: SegmentManifest,
}

impl SegmentFiles {
    /// Passes each intact record to `visit`, with its frame's size. Returns the revisions that were seen, without
    /// those that a damaged segment may have held. Writes nothing.
    pub(super) fn open(
        path: &Path,
        cipher: &RecordCipher,
        segment_bytes: u32,
        mut visit: impl FnMut(&HistoryRecord, u32, FrameLocation),
    ) -> io::Result<(Self, RangeSet<u64>)> {
        let on_disk = read_manifest(path)?;
        let last = on_disk.lengths.keys().last().copied().unwrap_or(0);
        let mut files = Self {
            path: path.to_owned(),
            cipher: cipher.clone(),
            segment_bytes,
            lengths: BTreeMap::new(),
            recent_segment: last,
            old_segment: last + 1,
            newest: BTreeMap::new(),
            on_disk,
        };
        let mut seen: RangeSet<u64> = files.on_disk.seen.iter().map(|(&start, &end)| start..end).collect();
        for (&segment, &length) in &files.on_disk.lengths {
            let mut content = if_found(fs::read(files.segment_path(segment)))?.unwrap_or_default();
            content.truncate(length as usize);
            let mut offset = 0;
            let mut newest = 0;
            while let Some((record, bytes)) = files.decode(&content[offset as usize..]) {
                visit(&record, bytes, FrameLocation { segment, offset });
                offset += bytes;
                newest = record.revision.max(newest);
            }
            if offset > 0 {
                files.lengths.insert(segment, offset);
            }
            files.newest.insert(segment, newest);
            if offset < length {
                seen.remove(0..files.on_disk.newest.get(&segment).map_or(u64::MAX, |newest| newest + 1));
            }
        }
        if files.lengths != files.on_disk.lengths {
            tracing::warn!(path = %path.display(), "the history is damaged: asking the other masters for it");
            files.close_segment(last);
        }
        Ok((files, seen))
    }

    /// Adds a record's frame to `frames`, and returns its size.
    pub(super) fn encode(&self, record: &HistoryRecord, frames: &mut Vec<u8>) -> u32 {
        let plain = record.encode_to_vec();
        let body = self.cipher.encrypt(CIPHER_CONTEXT, &plain);
        let bytes = u32::try_from(LENGTH_BYTES + SEAL_BYTES + body.len()).expect("a record has two objects");
        frames.extend(bytes.to_be_bytes());
        seal_into(frames, &body);
        bytes
    }

    /// The record of the first frame, and that frame's size.
    fn decode(&self, frames: &[u8]) -> Option<(HistoryRecord, u32)> {
        let bytes = u32::from_be_bytes(*frames.first_chunk()?);
        let body = unseal(frames.get(LENGTH_BYTES..bytes as usize)?, &String::new).ok()?;
        Some((HistoryRecord::decode(&*self.cipher.decrypt(CIPHER_CONTEXT, body)?).ok()?, bytes))
    }

    /// Where the next frames of this age go.
    pub(super) fn end(&self, age: FrameAge) -> FrameLocation {
        let segment = match age {
            FrameAge::Recent => self.recent_segment,
            FrameAge::Old => self.old_segment,
        };
        FrameLocation { segment, offset: self.lengths.get(&segment).copied().unwrap_or(0) }
    }

    pub(super) fn append(&mut self, age: FrameAge, frames: &[u8], newest_revision: u64) -> io::Result<()> {
        if frames.is_empty() {
            return Ok(());
        }
        let FrameLocation { segment, offset } = self.end(age);
        self.create_folder()?;
        check_room(&self.path)?;
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(offset == 0).mode(PRIVATE_MODE);
        let file = options.open(self.segment_path(segment))?;
        // Cut a failed write off again, since its first part may have filled the disk.
        file.write_all_at(frames, offset.into()).inspect_err(|_| drop(file.set_len(offset.into())))?;
        let newest = self.newest.entry(segment).or_default();
        *newest = newest_revision.max(*newest);
        let length = offset + u32::try_from(frames.len()).expect("frames come in small batches");
        self.lengths.insert(segment, length);
        if length >= self.segment_bytes {
            self.close_segment(segment);
        }
        Ok(())
    }

    /// From now on, no frames go to this segment.
    pub(super) fn close_segment(&mut self, segment: u32) {
        let unused = self.recent_segment.max(self.old_segment) + 1;
        if segment == self.recent_segment {
            self.recent_segment = unused;
        } else if segment == self.old_segment {
            self.old_segment = unused;
        }
    }

    pub(super) fn read_record(&self, location: FrameLocation, bytes: u32) -> io::Result<HistoryRecord> {
        match self.decode(&self.read(location, bytes)?) {
            Some((record, _)) => Ok(record),
            None => Err(io::Error::new(io::ErrorKind::InvalidData, "a record is damaged")),
        }
    }

    pub(super) fn read(&self, location: FrameLocation, bytes: u32) -> io::Result<Vec<u8>> {
        let mut frames = vec![0; bytes as usize];
        File::open(self.segment_path(location.segment))?
            .read_exact_at(&mut frames, location.offset.into())?;
        Ok(frames)
    }

    /// Makes all frames durable, and then deletes the segments that are no longer in [`Self::lengths`].
    pub(super) fn commit(&mut self, seen: &RangeSet<u64>) -> io::Result<()> {
        self.newest.retain(|segment, _| self.lengths.contains_key(segment));
        let manifest = SegmentManifest {
            newest: self.newest.clone(),
            lengths: self.lengths.clone(),
            seen: seen.iter().map(|it| (it.start, it.end)).collect(),
        };
        if manifest == self.on_disk {
            return Ok(());
        }
        for (segment, length) in &self.lengths {
            if self.on_disk.lengths.get(segment) != Some(length) {
                File::open(self.segment_path(*segment))?.sync_data()?;
            }
        }
        self.create_folder()?;
        let mut file =
            AtomicFile::create_at(&self.path.join(MANIFEST), self.path.join("manifest.part"), PRIVATE_MODE)?;
        io::Write::write_all(&mut file, &seal(&manifest.encode_to_vec()))?;
        file.commit()?;
        self.on_disk = manifest;
        let mut unused = list_segments(&self.path)?.into_iter().filter(|it| !self.lengths.contains_key(it));
        unused.try_for_each(|segment| fs::remove_file(self.segment_path(segment)))
    }

    /// Creates the history's folder, but not its parents: a removed or unmounted data folder must not appear again.
    fn create_folder(&self) -> io::Result<()> {
        if !self.path.exists() && self.path.parent().is_some_and(Path::exists) {
            create_private_folder(&self.path)?;
        }
        Ok(())
    }

    fn segment_path(&self, segment: u32) -> PathBuf {
        self.path.join(format!("{segment:010}"))
    }
}

pub(super) fn check_room(path: &Path) -> io::Result<()> {
    if space::free_bytes(path)? < MIN_FREE_BYTES { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
}

/// Reads the manifest. If it is missing or damaged, returns one under which every segment is read to its end.
fn read_manifest(path: &Path) -> io::Result<SegmentManifest> {
    let sealed = if_found(fs::read(path.join(MANIFEST)))?.unwrap_or_default();
    if let Some(manifest) =
        unseal(&sealed, &String::new).ok().and_then(|body| SegmentManifest::decode(body).ok())
    {
        return Ok(manifest);
    }
    Ok(SegmentManifest {
        lengths: list_segments(path)?.into_iter().map(|it| (it, u32::MAX)).collect(),
        ..SegmentManifest::default()
    })
}

fn list_segments(path: &Path) -> io::Result<BTreeSet<u32>> {
    let entries = if_found(fs::read_dir(path))?.into_iter().flatten().flatten();
    Ok(entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect())
}
