//! Finds the end of a chunked body.
//!
//! The parser accepts only the grammar of RFC 9112, section 7.1, and limits the lengths that the
//! RFC leaves open. Any other body closes its connection.

/// The maximum number of digits in a chunk size.
const MAX_DIGITS: u8 = 15;
/// The size limit of a chunk extension, and of all trailer lines together.
const MAX_LINE_BYTES: u16 = 4096;
/// The maximum number of trailer lines.
const MAX_TRAILERS: u8 = 32;

/// The state of a chunked body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChunkParser {
    state: ChunkState,
    size: u64,
    digits: u8,
    line_bytes: u16,
    trailers: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChunkState {
    Size,
    /// White space after a size, which recipients must tolerate (RFC 9110, section 5.6.3).
    Space,
    Extension,
    SizeEnd,
    Data,
    DataReturn,
    DataEnd,
    /// At the start of a trailer line, or of the final empty line.
    TrailerStart,
    Trailer,
    TrailerEnd,
    LastEnd,
    Done,
}

/// The body does not follow the chunked coding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InvalidChunks;

impl ChunkParser {
    pub(crate) fn new() -> Self {
        Self { state: ChunkState::Size, size: 0, digits: 0, line_bytes: 0, trailers: 0 }
    }

    /// Whether the body is complete.
    pub(crate) fn is_done(&self) -> bool {
        self.state == ChunkState::Done
    }

    /// Parses more bytes. Returns how many of them belong to the body.
    pub(crate) fn advance(&mut self, bytes: &[u8]) -> Result<usize, InvalidChunks> {
        let mut index = 0;
        while index < bytes.len() && self.state != ChunkState::Done {
            if self.state == ChunkState::Data {
                let data_bytes = usize::try_from(self.size).unwrap_or(usize::MAX).min(bytes.len() - index);
                self.size -= data_bytes as u64;
                index += data_bytes;
                if self.size == 0 {
                    self.state = ChunkState::DataReturn;
                }
            } else {
                self.state = self.step(bytes[index])?;
                index += 1;
            }
        }
        Ok(index)
    }

    fn step(&mut self, byte: u8) -> Result<ChunkState, InvalidChunks> {
        Ok(match (self.state, byte) {
            (ChunkState::Size, byte) if byte.is_ascii_hexdigit() && self.digits < MAX_DIGITS => {
                self.digits += 1;
                let digit = char::from(byte).to_digit(16).unwrap_or_default();
                self.size = self.size * 16 + u64::from(digit);
                ChunkState::Size
            }
            (ChunkState::Size | ChunkState::Space, b' ' | b'\t') if self.digits > 0 => {
                self.accept_line_byte(byte, ChunkState::Space)?
            }
            (ChunkState::Size | ChunkState::Space, b';') if self.digits > 0 => ChunkState::Extension,
            (ChunkState::Size | ChunkState::Space | ChunkState::Extension, b'\r') if self.digits > 0 => {
                ChunkState::SizeEnd
            }
            (ChunkState::Extension, byte) => self.accept_line_byte(byte, ChunkState::Extension)?,
            (ChunkState::SizeEnd, b'\n') => {
                self.digits = 0;
                self.line_bytes = 0;
                if self.size == 0 { ChunkState::TrailerStart } else { ChunkState::Data }
            }
            (ChunkState::DataReturn, b'\r') => ChunkState::DataEnd,
            (ChunkState::DataEnd, b'\n') => ChunkState::Size,
            (ChunkState::TrailerStart, b'\r') => ChunkState::LastEnd,
            (ChunkState::TrailerStart, byte)
                if byte != b' ' && byte != b'\t' && self.trailers < MAX_TRAILERS =>
            {
                self.trailers += 1;
                self.accept_line_byte(byte, ChunkState::Trailer)?
            }
            (ChunkState::Trailer, b'\r') => ChunkState::TrailerEnd,
            (ChunkState::Trailer, byte) => self.accept_line_byte(byte, ChunkState::Trailer)?,
            (ChunkState::TrailerEnd, b'\n') => ChunkState::TrailerStart,
            (ChunkState::LastEnd, b'\n') => ChunkState::Done,
            _ => return Err(InvalidChunks),
        })
    }

    /// Accepts a byte of a line whose text does not matter.
    fn accept_line_byte(&mut self, byte: u8, next_state: ChunkState) -> Result<ChunkState, InvalidChunks> {
        self.line_bytes += 1;
        let allowed = self.line_bytes < MAX_LINE_BYTES && (!byte.is_ascii_control() || byte == b'\t');
        if allowed { Ok(next_state) } else { Err(InvalidChunks) }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn advance(text: &str) -> Result<(usize, bool), InvalidChunks> {
        let mut chunks = ChunkParser::new();
        chunks.advance(text.as_bytes()).map(|len| (len, chunks.is_done()))
    }

    #[test]
    fn bodies_end_at_the_last_chunk() {
        for body in [
            "0\r\n\r\n",
            "3\r\nabc\r\n0\r\n\r\n",
            "A;x=y\r\n0123456789\r\n00\r\nT: 1\r\nU: 2\r\n\r\n",
            "3  \r\nabc\r\n1\t;x = y\r\nd\r\n0 \r\n\r\n",
        ] {
            assert_eq!(advance(body), Ok((body.len(), true)), "{body:?}");
            assert_eq!(advance(&format!("{body}GET /")), Ok((body.len(), true)), "{body:?}");
            assert_eq!(advance(&body[..body.len() - 1]), Ok((body.len() - 1, false)), "{body:?}");
        }
    }

    #[test]
    fn invalid_bodies_are_refused() {
        for body in [
            "\r\n",
            "g\r\n",
            "-1\r\n",
            "+1\r\na",
            "0x1\r\na",
            " 1\r\na",
            "1 1\r\na",
            "1 x\r\na",
            "1 \na",
            " \r\n",
            "1\na\r\n",
            "1\r\nab",
            "1\r\na\n",
            ";x\r\n",
            "1;\n",
            "1;x\u{1}\r\n",
            "0\r\n\n",
            "0\r\n X: y\r\n",
            "0\r\nX: y\n\r\n",
            "1111111111111111\r\n",
        ] {
            assert_eq!(advance(body), Err(InvalidChunks), "{body:?}");
        }
        assert_eq!(advance(&format!("1;{}\r\n", "x".repeat(5000))), Err(InvalidChunks));
        assert_eq!(advance(&format!("1{}\r\n", " ".repeat(5000))), Err(InvalidChunks));
        assert_eq!(advance(&format!("0\r\n{}", "X: y\r\n".repeat(50))), Err(InvalidChunks));
    }

    proptest! {
        #[test]
        fn the_result_does_not_depend_on_packet_boundaries(
            parts in prop::collection::vec("[a-z]{1,40}", 0..6), cuts in prop::collection::vec(0_usize..200, 0..6)
        ) {
            let chunks: String = parts.iter().map(|part| format!("{:x}\r\n{part}\r\n", part.len())).collect();
            let body = format!("{chunks}0\r\n\r\n");
            let bytes = format!("{body}GET / HTTP/1.1\r\n").into_bytes();
            let mut cuts: Vec<usize> = cuts.into_iter().map(|cut| cut.min(bytes.len())).collect();
            cuts.push(bytes.len());
            cuts.sort_unstable();
            let mut scanner = ChunkParser::new();
            let mut taken = 0;
            for cut in cuts {
                taken += scanner.advance(&bytes[taken..cut.max(taken)]).expect("well formed");
            }
            prop_assert_eq!((taken, scanner.is_done()), (body.len(), true));
        }

        #[test]
        fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let mut scanner = ChunkParser::new();
            if let Ok(taken) = scanner.advance(&bytes) {
                prop_assert!(taken == bytes.len() || scanner.is_done());
            }
        }
    }
}
