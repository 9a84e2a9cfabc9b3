//! The content of a backup, unencrypted: `[length u16, head, snapshot of the state]`.
//!
//! The state has the CA and the ServiceAccount key, and the head has the key that unseals them. Nothing of
//! Raft is in an archive, so it fits a cluster of any size. The records of the history are attachments of the snapshot.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use prost::Message;
use xebec_history::HistoryRecord;
use xebec_state::{SnapshotReader, State, encode_attachment};

use crate::error::BackupError;

/// The newest archive format that this binary reads and writes.
const FORMAT: u32 = 1;
/// The largest chunk of an encoded archive.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;

/// Everything that a master needs to found a cluster again.
pub struct BackupContent {
    /// When the backup was taken, in microseconds since 1970.
    pub taken_at_us: i64,
    /// The key that encrypts the cluster's keys in the state.
    pub sealing_key: Vec<u8>,
    /// All objects.
    pub state: State,
    /// The history of changes.
    pub history: Vec<HistoryRecord>,
}

/// An archive that was read to its end. Its history may have gigabytes, so it is verified and left in the file.
pub struct VerifiedArchive {
    /// When the backup was taken, in microseconds since 1970.
    pub taken_at_us: i64,
    /// The key that encrypts the cluster's keys in the state.
    pub sealing_key: Vec<u8>,
    /// All objects.
    pub state: State,
    pub(crate) history_records: usize,
}

#[derive(Message)]
struct ArchiveHead {
    #[prost(uint32, tag = "1")]
    format: u32,
    #[prost(int64, tag = "2")]
    taken_at_us: i64,
    #[prost(bytes = "vec", tag = "3")]
    sealing_key: Vec<u8>,
}

impl BackupContent {
    /// Encodes lazily, in chunks of at most 64 KiB. Omits the events, which still hold deleted Secrets.
    pub fn encode(self) -> impl Iterator<Item = Bytes> + Send {
        let (start, rest) = self.encode_split();
        std::iter::once(start).chain(rest)
    }

    /// Like [`Self::encode`]. Chunks of [`Self::encode_history`] may go between the two parts.
    pub fn encode_split(self) -> (Bytes, impl Iterator<Item = Bytes> + Send) {
        let Self { taken_at_us, sealing_key, state, history } = self;
        let head = ArchiveHead { format: FORMAT, taken_at_us, sealing_key }.encode_to_vec();
        let length = u16::try_from(head.len()).expect("a head has one key and two numbers");
        let (snapshot_head, objects) = state.without_events().into_split_snapshot(CHUNK_BYTES);
        let start = Bytes::from([&length.to_be_bytes(), head.as_slice(), &snapshot_head].concat());
        (start, Self::encode_history(history).chain(objects.flat_map(split_chunk)))
    }

    /// Encodes records lazily, in chunks of at most 64 KiB.
    pub fn encode_history(records: Vec<HistoryRecord>) -> impl Iterator<Item = Bytes> + Send {
        let mut records = records.into_iter();
        let chunks = std::iter::from_fn(move || {
            let mut chunk = BytesMut::new();
            while chunk.len() < CHUNK_BYTES / 2
                && let Some(record) = records.next()
            {
                encode_attachment(&mut chunk, record.encode_to_vec().into());
            }
            (!chunk.is_empty()).then(|| chunk.freeze())
        });
        chunks.flat_map(split_chunk)
    }
}

/// Decodes an archive, and yields the records of its history as they arrive.
pub(crate) struct ArchiveReader<C> {
    head: ArchiveHead,
    chunks: C,
    snapshot: SnapshotReader,
    records: VecDeque<Bytes>,
}

impl<C: Iterator<Item = Result<Vec<u8>, BackupError>>> ArchiveReader<C> {
    /// The first chunk must hold the whole head.
    pub(crate) fn new(mut chunks: C) -> Result<Self, BackupError> {
        let first = chunks.next().transpose()?.unwrap_or_default();
        let (head, rest) = split_head(&first).ok_or_else(|| BackupError::Damaged("invalid head".into()))?;
        if head.format > FORMAT {
            return Err(BackupError::Newer);
        }
        let mut snapshot = SnapshotReader::default();
        snapshot.add(rest)?;
        Ok(Self { head, chunks, snapshot, records: VecDeque::new() })
    }

    pub(crate) fn next_record(&mut self) -> Result<Option<HistoryRecord>, BackupError> {
        loop {
            self.records.extend(self.snapshot.attachments.drain(..));
            if let Some(record) = self.records.pop_front() {
                return HistoryRecord::decode(record)
                    .map(Some)
                    .map_err(|error| BackupError::Damaged(error.to_string()));
            }
            let Some(chunk) = self.chunks.next() else { return Ok(None) };
            self.snapshot.add(&chunk?)?;
        }
    }

    pub(crate) fn verify(mut self) -> Result<VerifiedArchive, BackupError> {
        let mut history_records = 0;
        while self.next_record()?.is_some() {
            history_records += 1;
        }
        let ArchiveHead { taken_at_us, sealing_key, .. } = self.head;
        Ok(VerifiedArchive { taken_at_us, sealing_key, state: self.snapshot.finish()?, history_records })
    }
}

/// A snapshot's chunk ends with a whole object, however large that is.
fn split_chunk(mut chunk: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || (!chunk.is_empty()).then(|| chunk.split_to(chunk.len().min(CHUNK_BYTES))))
}

fn split_head(bytes: &[u8]) -> Option<(ArchiveHead, &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (head, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
    Some((ArchiveHead::decode(head).ok()?, rest))
}

#[cfg(test)]
pub(crate) mod tests {
    use xebec_state::{Key, Operation, Transaction};

    use super::*;

    /// An archive with one Secret of this size, which once had the value `replaced`.
    pub(crate) fn archive(secret_bytes: usize) -> BackupContent {
        let put = |value: Bytes| Operation::Put(Key::new("secrets", "default", "password"), value);
        let operations = vec![put("replaced".into()), put(vec![b'x'; secret_bytes].into())];
        let mut state = State::default();
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        BackupContent { taken_at_us: 7, sealing_key: vec![9; 32], state, history: Vec::new() }
    }

    pub(crate) fn encoded(archive: BackupContent) -> Vec<u8> {
        archive.encode().flatten().collect()
    }

    pub(crate) fn encoded_again(archive: VerifiedArchive) -> Vec<u8> {
        let VerifiedArchive { taken_at_us, sealing_key, state, .. } = archive;
        encoded(BackupContent { taken_at_us, sealing_key, state, history: Vec::new() })
    }

    #[test]
    fn large_objects_travel_in_bounded_chunks() {
        let chunks = archive(3 * CHUNK_BYTES).encode().inspect(|chunk| assert!(chunk.len() <= CHUNK_BYTES));
        let decoded = ArchiveReader::new(chunks.map(|chunk| Ok(chunk.to_vec())))
            .and_then(ArchiveReader::verify)
            .expect("valid");
        assert_eq!(decoded.state.hash(), archive(3 * CHUNK_BYTES).state.hash());
        assert_eq!((decoded.taken_at_us, decoded.sealing_key), (7, vec![9; 32]));
    }

    #[test]
    fn earlier_values_are_left_out() {
        assert!(!String::from_utf8_lossy(&encoded(archive(5))).contains("replaced"));
    }

    #[test]
    fn cut_and_newer_archives_are_refused() {
        let decode = |bytes: &[u8]| {
            ArchiveReader::new(std::iter::once(Ok(bytes.to_vec()))).and_then(ArchiveReader::verify)
        };
        let mut bytes = encoded(archive(5));
        for length in 0..bytes.len() {
            assert!(matches!(decode(&bytes[..length]), Err(BackupError::Damaged(_))), "{length}");
        }
        // The format follows the length and its own tag.
        bytes[3] += 1;
        assert!(matches!(decode(&bytes), Err(BackupError::Newer)));
    }
}
