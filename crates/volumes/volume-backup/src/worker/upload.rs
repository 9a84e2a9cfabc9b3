//! Hands a stream of entries to rustic, which stores their new chunks and saves a snapshot of them.
//!
//! rustic leaves out what it cannot read, and only logs that. So the errors are collected here, and its count of the
//! entries is compared with ours.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::{iter, thread};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rustic_core::repofile::{Node, SnapshotFile};
use rustic_core::{
    BackupOptions, IndexedIdsStatus, ParentOptions, ReadSource, ReadSourceEntry, Repository, RusticResult,
};
use xebec_file_tree::{TreeEntry, at};

use super::nodes;
use super::parent_link::ParentLink;
use super::repository::PlainError as _;

/// So many entries are handed over at once, because waking a thread takes as long as looking at a file. Each entry of
/// up to three batches may hold a descriptor.
const BATCH_ENTRIES: usize = 128;

/// rustic tells blobs apart by their hash alone. So it would keep only one of a folder's list and a chunk with the same
/// bytes. Every other list has a secret, see [`nodes::ChangeMark`]. A chunk like this one gets a further line break,
/// which lies beyond the size of its file.
const EMPTY_TREE: &[u8] = b"{\"nodes\":[]}\n";

/// Where the content of a regular file is read from.
pub(super) enum ContentSource {
    Volume(TreeEntry),
    Copy(PathBuf),
}

type EntryBatch = Vec<ReadSourceEntry<ContentReader>>;

/// Takes the entries of a volume: each folder before its entries, and those in the order of their names.
pub(super) struct EntrySink {
    queue: SyncSender<EntryBatch>,
    batch: EntryBatch,
    root: PathBuf,
    parent: Arc<ParentLink>,
    read_error: Arc<OnceLock<String>>,
    count: u64,
}

impl EntrySink {
    /// `path` is relative to the volume's root. A file without `content` must be unchanged in the earlier snapshot.
    pub(super) fn add(&mut self, path: &Path, node: Node, content: Option<ContentSource>) -> Result<()> {
        if let Some(error) = self.read_error.get() {
            bail!("{error}");
        }
        let open = content.map(|source| ContentReader {
            source,
            file: None,
            left_bytes: node.meta.size,
            tail: Vec::new(),
            path: path.to_owned(),
            parent: self.parent.clone(),
            read_error: self.read_error.clone(),
        });
        self.send(ReadSourceEntry { path: self.root.join(path), node, open })
    }

    fn send(&mut self, entry: ReadSourceEntry<ContentReader>) -> Result<()> {
        self.count += 1;
        self.batch.push(entry);
        if self.batch.len() < BATCH_ENTRIES { Ok(()) } else { self.flush() }
    }

    fn flush(&mut self) -> Result<()> {
        let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH_ENTRIES));
        self.queue.send(batch).map_err(|_| anyhow!("the upload has ended early"))
    }
}

/// Saves the draft of a snapshot with what `produce` adds, below the path `root`.
pub(super) fn upload(
    repository: &Repository<IndexedIdsStatus>,
    parent: &Arc<ParentLink>,
    root: &Path,
    earlier_id: &str,
    produce: impl FnOnce(&mut EntrySink) -> Result<()> + Send,
) -> Result<SnapshotFile> {
    let (queue, queued) = mpsc::sync_channel(1);
    let read_error = Arc::<OnceLock<String>>::default();
    let mut sink = EntrySink {
        queue,
        batch: Vec::new(),
        root: root.to_owned(),
        parent: parent.clone(),
        read_error: read_error.clone(),
        count: 0,
    };
    let earlier = ParentOptions::default().parents(vec![earlier_id.to_owned()]).force(earlier_id.is_empty());
    let options = BackupOptions::default().no_scan(true).parent_opts(earlier);
    let (saved, produced) = thread::scope(|scope| {
        let producer = scope.spawn(move || {
            let above = root.parent().context("the root has no parent")?;
            let node = nodes::plain_folder(above.file_name().unwrap_or_default());
            sink.send(ReadSourceEntry { path: above.to_owned(), node, open: None })?;
            produce(&mut sink)?;
            sink.flush().map(|()| sink.count)
        });
        let source = QueuedEntries(Mutex::new(Some(queued)));
        let saved = repository.archive(&options, &source, SnapshotFile::default(), &[root.to_owned()]);
        // The producer may still wait for room.
        drop(source);
        (saved, producer.join())
    });
    let snapshot = saved.plain()?;
    let count = produced.map_err(|_| anyhow!("the reader of the volume has panicked"))??;
    if let Some(error) = read_error.get() {
        bail!("{error}");
    }
    let summary = snapshot.summary.as_ref().context("the snapshot has no summary")?;
    // It counts the folder / too.
    let saved_count = summary.total_files_processed + summary.total_dirs_processed - 1;
    ensure!(saved_count == count, "only {saved_count} of {count} files were saved");
    Ok(snapshot)
}

struct QueuedEntries(Mutex<Option<Receiver<EntryBatch>>>);

impl ReadSource for QueuedEntries {
    type Open = ContentReader;
    type Iter = Box<dyn Iterator<Item = RusticResult<ReadSourceEntry<ContentReader>>> + Send>;

    fn size(&self) -> RusticResult<Option<u64>> {
        Ok(None)
    }

    fn entries(&self) -> Self::Iter {
        match self.0.lock().unwrap_or_else(PoisonError::into_inner).take() {
            Some(queued) => Box::new(queued.into_iter().flatten().map(Ok)),
            None => Box::new(iter::empty()),
        }
    }
}

/// Yields exactly the size that the file's node has. What the file has lost meanwhile reads as zeros.
struct ContentReader {
    source: ContentSource,
    /// It is opened only if it has changed.
    file: Option<File>,
    left_bytes: u64,
    /// What the last few short reads have yielded. A chunk begins with a read of its own.
    tail: Vec<u8>,
    path: PathBuf,
    parent: Arc<ParentLink>,
    read_error: Arc<OnceLock<String>>,
}

impl ContentReader {
    fn fill(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let file = match (&mut self.file, &self.source) {
            (Some(file), _) => file,
            (unopened, ContentSource::Volume(entry)) => {
                unopened.insert(entry.open_content(File::options().read(true))?)
            }
            (unopened, ContentSource::Copy(path)) => unopened.insert(File::open(path)?),
        };
        match file.read(buffer)? {
            0 => {
                buffer.fill(0);
                Ok(buffer.len())
            }
            length => Ok(length),
        }
    }
}

impl Read for ContentReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = buffer.len().min(self.left_bytes.try_into().unwrap_or(usize::MAX));
        if wanted == 0 && self.tail == EMPTY_TREE && !buffer.is_empty() {
            self.tail.clear();
            buffer[0] = b'\n';
            return Ok(1);
        }
        if wanted == 0 {
            return Ok(0);
        }
        let filled = self.fill(&mut buffer[..wanted]).map_err(at(&self.path));
        let length = filled.inspect_err(|error| drop(self.read_error.set(error.to_string())))?;
        if self.left_bytes <= EMPTY_TREE.len() as u64 {
            self.tail.extend(&buffer[..length]);
        }
        self.left_bytes -= length as u64;
        self.parent.count_done(length);
        Ok(length)
    }
}
