//! The framing between agent and shim: a length (four bytes, big-endian, of the rest), a kind (one
//! byte), and the payload.

use std::io;

/// The maximum size of a payload.
pub(crate) const MAX_FRAME_BYTES: usize = 8 << 20;

const HEADER_BYTES: usize = 5;

/// The kind of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FrameKind {
    /// A JSON message of the protocol.
    Json = 0,
    /// Data for stdin.
    Stdin = 1,
    /// Data from stdout.
    Stdout = 2,
    /// Data from stderr.
    Stderr = 3,
}

impl FrameKind {
    /// The kind for an output: 0 is stdout, 1 is stderr.
    pub(super) fn for_output(stream: usize) -> FrameKind {
        if stream == 0 { FrameKind::Stdout } else { FrameKind::Stderr }
    }
}

/// One frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Frame {
    pub(crate) kind: FrameKind,
    pub(crate) payload: Vec<u8>,
}

/// Appends a frame to `out`.
pub(crate) fn encode(kind: FrameKind, payload: &[u8], out: &mut Vec<u8>) {
    assert!(payload.len() <= MAX_FRAME_BYTES, "the writer bounds its frames");
    out.extend_from_slice(&(payload.len() as u32 + 1).to_be_bytes());
    out.push(kind as u8);
    out.extend_from_slice(payload);
}

/// Decodes frames from a byte stream.
#[derive(Debug, Default)]
pub(crate) struct FrameDecoder {
    buffer: Vec<u8>,
}

impl FrameDecoder {
    /// Adds received bytes.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next complete frame.
    pub(crate) fn next(&mut self) -> io::Result<Option<Frame>> {
        if self.buffer.len() < HEADER_BYTES {
            return Ok(None);
        }
        let length = u32::from_be_bytes([self.buffer[0], self.buffer[1], self.buffer[2], self.buffer[3]]);
        let length = length as usize;
        if length == 0 || length > MAX_FRAME_BYTES + 1 {
            return Err(io::Error::other(format!("invalid frame length {length}")));
        }
        if self.buffer.len() < 4 + length {
            return Ok(None);
        }
        let kind = match self.buffer[4] {
            0 => FrameKind::Json,
            1 => FrameKind::Stdin,
            2 => FrameKind::Stdout,
            3 => FrameKind::Stderr,
            other => return Err(io::Error::other(format!("unknown frame kind {other}"))),
        };
        let payload = self.buffer[HEADER_BYTES..4 + length].to_vec();
        self.buffer.drain(..4 + length);
        Ok(Some(Frame { kind, payload }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_decode_from_any_chunk_size() {
        let frames = [
            (FrameKind::Json, b"{}".to_vec()),
            (FrameKind::Stdout, vec![]),
            (FrameKind::Stderr, vec![7; 300]),
        ];
        let mut bytes = Vec::new();
        for (kind, payload) in &frames {
            encode(*kind, payload, &mut bytes);
        }
        for step in [1, 2, 3, 7, bytes.len()] {
            let mut decoder = FrameDecoder::default();
            let mut found = Vec::new();
            for chunk in bytes.chunks(step) {
                decoder.push(chunk);
                while let Some(frame) = decoder.next().expect("valid") {
                    found.push((frame.kind, frame.payload));
                }
            }
            assert_eq!(found, frames);
        }
    }

    #[test]
    fn invalid_headers_are_rejected() {
        for bytes in [[0, 0, 0, 0, 0], [255, 255, 255, 255, 0], [0, 0, 0, 1, 9]] {
            let mut decoder = FrameDecoder::default();
            decoder.push(&bytes);
            assert!(decoder.next().is_err());
        }
    }
}
