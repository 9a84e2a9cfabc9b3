//! The fuzz check of SPDY's frames and header blocks.

use bytes::BytesMut;

use super::headers::Inflater;
use super::{Frame, decode};

/// A connection has the same frames whether it arrives whole or byte by byte, and their headers decode or
/// are refused.
///
/// # Panics
/// If not.
pub fn check_spdy(input: &[u8]) {
    let frames = decode_frames(input, usize::MAX);
    assert_eq!(frames, decode_frames(input, 1));
    let mut inflater = Inflater::new();
    for frame in frames {
        if let Frame::SynStream { headers, .. } | Frame::Headers { headers } = frame
            && inflater.headers(&headers).is_err()
        {
            return;
        }
    }
}

/// Returns the frames before the first error.
fn decode_frames(input: &[u8], piece_bytes: usize) -> Vec<Frame> {
    let mut buffer = BytesMut::new();
    let mut frames = Vec::new();
    for piece in input.chunks(piece_bytes) {
        buffer.extend_from_slice(piece);
        while let Some(decoded) = decode(&mut buffer).transpose() {
            let Ok(frame) = decoded else { return frames };
            frames.push(frame);
        }
    }
    frames
}
