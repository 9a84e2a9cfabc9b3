//! The content of a batch: the log's positions after it, then its entries. Each is a protobuf message with
//! its length before it.
//!
//! Every batch repeats the positions, so any number of the oldest segments can go. A vote, a truncation and a
//! purge need no record of their own.

use std::ops::Range;

use prost::Message;
use prost::encoding::{decode_varint, encode_varint};

use crate::disk::record_cipher::RecordCipher;
use crate::log::positions::LogPositions;
use crate::proto::v1;
use crate::types::{self, Entry};

/// Where an entry is within the content of its batch.
pub(super) struct EntryRange {
    pub(super) index: u64,
    pub(super) range: Range<usize>,
}

/// Field numbers never change.
#[derive(Message)]
struct PositionsRecord {
    #[prost(message, optional, tag = "1")]
    vote: Option<v1::Vote>,
    #[prost(message, optional, tag = "2")]
    purged: Option<v1::LogId>,
    #[prost(message, optional, tag = "3")]
    last: Option<v1::LogId>,
    #[prost(message, optional, tag = "4")]
    committed: Option<v1::LogId>,
    #[prost(uint64, tag = "5")]
    truncations: u64,
}

/// An entry is `[index, length, v1::Entry]`. Only the last part is encrypted.
pub(super) fn encode<'a>(
    cipher: &RecordCipher,
    positions: &LogPositions,
    entries: impl IntoIterator<Item = &'a Entry>,
) -> (Vec<u8>, Vec<EntryRange>) {
    let [purged, last, committed] = [positions.purged, positions.last, positions.committed]
        .map(|id| id.as_ref().map(types::log_id_to_wire));
    let vote = positions.vote.as_ref().map(types::vote_to_wire);
    let truncations = positions.truncations;
    let mut content =
        PositionsRecord { vote, purged, last, committed, truncations }.encode_length_delimited_to_vec();
    let add_entry = |entry: &Entry| {
        let index = entry.log_id.index;
        let plain = types::entry_to_wire(entry).encode_to_vec();
        let record = cipher.encrypt(&index.to_be_bytes(), &plain);
        encode_varint(index, &mut content);
        encode_varint(record.len() as u64, &mut content);
        content.extend_from_slice(&record);
        EntryRange { index, range: content.len() - record.len()..content.len() }
    };
    let ranges = entries.into_iter().map(add_entry).collect();
    (content, ranges)
}

/// `None` if the content is not a batch.
pub(super) fn decode(content: &[u8]) -> Option<(LogPositions, Vec<EntryRange>)> {
    let mut rest = content;
    let record = PositionsRecord::decode_length_delimited(&mut rest).ok()?;
    let [purged, last, committed] =
        [record.purged, record.last, record.committed].map(|id| id.as_ref().map(types::log_id_from_wire));
    let vote = types::vote_from_wire(record.vote.as_ref()).ok();
    let mut ranges = Vec::new();
    while !rest.is_empty() {
        let index = decode_varint(&mut rest).ok()?;
        let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
        let start = content.len() - rest.len();
        rest = rest.get(length..)?;
        ranges.push(EntryRange { index, range: start..start + length });
    }
    Some((LogPositions { vote, purged, last, committed, truncations: record.truncations }, ranges))
}

/// Decodes the bytes of an [`EntryRange`].
pub(super) fn decode_entry(cipher: &RecordCipher, index: u64, record: &[u8]) -> Option<Entry> {
    let plain = cipher.decrypt(&index.to_be_bytes(), record)?;
    types::entry_from_wire(v1::Entry::decode(&*plain).ok()?).ok()
}
