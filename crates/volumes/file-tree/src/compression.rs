//! Compresses the changes of a part for their way to another host. The master passes them on without a look at them.

use std::io;

use bytes::Bytes;
use prost::Message as _;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{TreeChange, TreeChanges};

/// It is faster than most networks, also for data that does not shrink.
const ZSTD_LEVEL: i32 = 1;
/// The limit of gRPC for a message without compression.
const MAX_EXPANDED_BYTES: u64 = 4 << 20;

pub(crate) fn compress(part: TreeChanges) -> io::Result<TreeChanges> {
    let plain = TreeChanges { changes: part.changes, ..TreeChanges::default() }.encode_to_vec();
    let frame = zstd::bulk::compress(&plain, ZSTD_LEVEL)?;
    Ok(TreeChanges { changes: vec![TreeChange { change: Some(Change::Compressed(frame.into())) }], ..part })
}

/// Takes [`compress`] back. Other changes stay as they are.
pub(crate) fn expand(changes: Vec<TreeChange>) -> io::Result<Vec<TreeChange>> {
    let [TreeChange { change: Some(Change::Compressed(frame)) }] = &changes[..] else { return Ok(changes) };
    let Ok(Some(size_bytes @ ..=MAX_EXPANDED_BYTES)) = zstd::zstd_safe::get_frame_content_size(frame) else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a part from the other node is too large"));
    };
    let plain = zstd::bulk::decompress(frame, size_bytes as usize)?;
    Ok(TreeChanges::decode(Bytes::from(plain))?.changes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_expands_only_up_to_the_limit() {
        let round_trip = |bytes: u64| {
            let changes =
                vec![TreeChange { change: Some(Change::Remove(vec![b'a'; bytes as usize].into())) }];
            let part = TreeChanges { changes: changes.clone(), ends_pass: true, ..TreeChanges::default() };
            let compressed = compress(part).expect("compressed");
            assert!(compressed.ends_pass && compressed.encoded_len() < 1000);
            expand(compressed.changes).map(|expanded| expanded == changes).map_err(|error| error.to_string())
        };
        assert_eq!(round_trip(MAX_EXPANDED_BYTES - 100), Ok(true));
        assert_eq!(round_trip(MAX_EXPANDED_BYTES), Err("a part from the other node is too large".to_owned()));
    }
}
