//! The fuzz checks of the guard's parsers: how the bytes arrive must not change where a request ends.

use super::chunk_parser::{ChunkParser, InvalidChunks};
use super::head::{BodyFraming, HeadScanner, ScanResult};

/// The guard accepts the same head whole and byte by byte, and hyper's parser ends it at the same byte.
///
/// # Panics
/// If not.
pub fn check_head(input: &[u8]) {
    let accepted = |result| if let ScanResult::Request(head) = result { Some(head) } else { None };
    let mut scanner = HeadScanner::default();
    let mut steps = (1..=input.len()).map(|end| scanner.scan(&input[..end]));
    let stepwise = steps.find(|result| *result != ScanResult::Partial).and_then(accepted);
    assert_eq!(stepwise, accepted(HeadScanner::default().scan(input)));

    let Some(head) = stepwise else { return };
    let mut fields = vec![httparse::EMPTY_HEADER; input.len()];
    let mut request = httparse::Request::new(&mut fields);
    if let Ok(status) = request.parse(input) {
        assert_eq!(status, httparse::Status::Complete(head.len));
        let has_encoding = request.headers.iter().any(|it| it.name.eq_ignore_ascii_case("transfer-encoding"));
        assert_eq!(has_encoding, head.body == BodyFraming::Chunked);
    }
}

/// A chunked body ends at the same byte whether it arrives whole or byte by byte.
///
/// # Panics
/// If not.
pub fn check_chunks(input: &[u8]) {
    let parse = |piece_bytes: usize| -> Result<(usize, bool), InvalidChunks> {
        let mut parser = ChunkParser::new();
        let used = input.chunks(piece_bytes).map(|piece| parser.advance(piece)).sum::<Result<usize, _>>()?;
        Ok((used, parser.is_done()))
    };
    assert_eq!(parse(1), parse(usize::MAX));
}
