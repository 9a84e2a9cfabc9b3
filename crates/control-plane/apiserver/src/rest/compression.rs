//! Compresses large responses with gzip if the client accepts it. Small responses are sent as they
//! are, as in Kubernetes.

use std::io::{self, Write as _};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::HeaderMap;
use http::header::ACCEPT_ENCODING;

use super::forward::header_tokens;

/// Smaller responses are not compressed.
const MIN_BYTES: usize = 128 * 1024;

/// Whether a client accepts gzip.
pub(super) fn accepts_gzip(headers: &HeaderMap) -> bool {
    header_tokens(headers, ACCEPT_ENCODING.as_str()).any(|coding| {
        let mut parts = coding.split(';').map(str::trim);
        let refused = |part: &str| matches!(part, "q=0" | "q=0.0" | "q=0.00" | "q=0.000");
        parts.next().is_some_and(|name| matches!(name, "gzip" | "*")) && !parts.any(refused)
    })
}

/// The compressed bytes, or `None` if compression is not worthwhile.
pub(super) fn compressed(bytes: &[u8]) -> Option<Vec<u8>> {
    if bytes.len() < MIN_BYTES {
        return None;
    }
    let mut encoder = GzEncoder::new(Vec::with_capacity(bytes.len() / 4), Compression::fast());
    encoder.write_all(bytes).ok()?;
    encoder.finish().ok()
}

/// Compresses a response chunk by chunk.
pub(super) fn compressed_chunks(
    mut chunks: impl Iterator<Item = io::Result<Bytes>>,
) -> impl Iterator<Item = io::Result<Bytes>> {
    let mut encoder = Some(GzEncoder::new(Vec::new(), Compression::fast()));
    std::iter::from_fn(move || {
        let Some(chunk) = chunks.next() else { return Some(encoder.take()?.finish().map(Bytes::from)) };
        let encoder = encoder.as_mut()?;
        let written = chunk.and_then(|chunk| encoder.write_all(&chunk));
        Some(written.map(|()| std::mem::take(encoder.get_mut()).into()))
    })
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    #[test]
    fn large_responses_are_compressed_if_accepted() {
        for (header, expected) in [
            ("gzip", true),
            ("br, gzip;q=0.5", true),
            ("*", true),
            ("gzip;q=0", false),
            ("identity", false),
            ("", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(ACCEPT_ENCODING, header.parse().expect("a header"));
            assert_eq!(accepts_gzip(&headers), expected, "{header}");
        }
        assert_eq!(compressed(&[7; MIN_BYTES - 1]), None);
        let packed = compressed(&[7; MIN_BYTES]).expect("large");
        let mut unpacked = Vec::new();
        flate2::read::GzDecoder::new(packed.as_slice()).read_to_end(&mut unpacked).expect("gzip");
        assert_eq!(unpacked, [7; MIN_BYTES]);
    }
}
