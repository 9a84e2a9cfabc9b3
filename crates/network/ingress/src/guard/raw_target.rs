//! Percent-encodes the bytes of a request's target that clients send raw and nginx accepts, but hyper refuses.

use std::ops::Range;

use bytes::BytesMut;
use percent_encoding::percent_encode_byte;

/// Encodes the target of the request line that `inbox` starts with. Returns by how much it grew.
pub(super) fn encode_target(inbox: &mut BytesMut) -> usize {
    let range = find_target(inbox);
    let target = &inbox[range.clone()];
    let query = target.iter().position(|byte| *byte == b'?').unwrap_or(target.len());
    let is_refused = |index: usize| match target[index] {
        b'<' | b'>' | 0x80.. => true,
        b'`' => index < query,
        b'"' => index > query,
        _ => false,
    };
    if !(0..target.len()).any(is_refused) {
        return 0;
    }
    let mut encoded = BytesMut::from(&inbox[..range.start]);
    for (index, byte) in target.iter().enumerate() {
        encoded.extend_from_slice(if is_refused(index) {
            percent_encode_byte(*byte).as_bytes()
        } else {
            std::slice::from_ref(byte)
        });
    }
    let growth = encoded.len() - range.end;
    encoded.extend_from_slice(&inbox[range.end..]);
    *inbox = encoded;
    growth
}

fn find_target(line: &[u8]) -> Range<usize> {
    let mut lengths = line.split(|byte| *byte == b' ').map(<[u8]>::len);
    lengths.next().zip(lengths.next()).map_or(0..0, |(method, target)| method + 1..method + 1 + target)
}
