//! Compresses text responses with gzip. Each part is flushed, so a response that streams is not held back.

use std::io::{self, Write as _};

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{
    ACCEPT_ENCODING, ACCEPT_RANGES, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, VARY,
};
use http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode};
use hyper::body::{Body as _, Incoming};
use xebec_shares::{SharePermit, SharedLimit};

const MIN_BYTES: u64 = 256;
/// An encoder takes some hundred KiB. Further responses stay as they are.
pub(crate) const MAX_ENCODERS: usize = 128;

pub(crate) struct BodyEncoder {
    gzip: GzEncoder<Vec<u8>>,
    _slot: SharePermit,
}

pub(crate) fn accepts_gzip(request: &HeaderMap) -> bool {
    list(request, ACCEPT_ENCODING).any(|item| {
        let (name, weight) = item.split_once(';').unwrap_or((&item, "q=1"));
        name.trim() == "gzip" && weight.bytes().any(|byte| matches!(byte, b'1'..=b'9'))
    })
}

impl BodyEncoder {
    /// Changes the head of a response that is worth compressing.
    pub(crate) fn start(
        response: &mut Response<Incoming>,
        is_accepted: bool,
        slots: &SharedLimit,
        namespace: &str,
    ) -> Option<Box<Self>> {
        let is_large = response.status() == StatusCode::OK
            && response.body().size_hint().upper().is_none_or(|bytes| bytes >= MIN_BYTES)
            && !response.body().is_end_stream();
        let headers = response.headers_mut();
        if !is_large
            || !is_text(headers)
            || headers.contains_key(CONTENT_ENCODING)
            || list(headers, CACHE_CONTROL).any(|it| it == "no-transform")
        {
            return None;
        }
        headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
        if !is_accepted {
            return None;
        }
        let slot = slots.try_take(namespace, 1).ok()?;
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        headers.remove(CONTENT_LENGTH);
        headers.remove(ACCEPT_RANGES);
        if let Some(tag) = headers.get_mut(ETAG).filter(|tag| tag.as_bytes().starts_with(b"\"")) {
            *tag = HeaderValue::from_bytes(&[b"W/", tag.as_bytes()].concat())
                .expect("a valid value with a prefix is valid");
        }
        Some(Box::new(Self { gzip: GzEncoder::new(Vec::new(), Compression::new(2)), _slot: slot }))
    }

    pub(super) fn encode(&mut self, data: &[u8], is_last: bool) -> io::Result<Bytes> {
        self.gzip.write_all(data)?;
        if is_last {
            self.gzip.try_finish()?;
        } else {
            self.gzip.flush()?;
        }
        Ok(std::mem::take(self.gzip.get_mut()).into())
    }
}

/// Events would hold an encoder for ever, and gRPC needs its trailers.
fn is_text(headers: &HeaderMap) -> bool {
    list(headers, CONTENT_TYPE).next().is_some_and(|field| {
        let kind = field.split(';').next().unwrap_or_default().trim();
        let is_text =
            kind.starts_with("text/") || ["json", "xml", "javascript"].iter().any(|end| kind.ends_with(end));
        is_text && kind != "text/event-stream" && !kind.starts_with("application/grpc")
    })
}

fn list(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = String> {
    headers
        .get_all(name)
        .into_iter()
        .filter_map(|field| field.to_str().ok())
        .flat_map(|field| field.split(','))
        .map(|item| item.trim().to_ascii_lowercase())
}
