//! Rewrites the redirects and HTML links of a proxied server, so that they lead through the proxy again.
//! All other bytes stay as they are.

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::StatusCode;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, LOCATION};
use xebec_apimachinery::error::ApiError;
use xebec_shares::SharePermit;

use crate::open_requests::LazyAnswer;
use crate::rest::forward;

/// A page that is larger, before or after rewriting, passes unchanged.
const MAX_PAGE_BYTES: usize = 4 << 20;
/// The attributes of HTML that hold one URL.
const URL_ATTRIBUTES: [&str; 14] = [
    "action",
    "background",
    "cite",
    "classid",
    "codebase",
    "data",
    "formaction",
    "href",
    "icon",
    "longdesc",
    "manifest",
    "poster",
    "src",
    "usemap",
];
/// The end tags of the elements whose content is not HTML.
const RAW_TEXT_ENDS: [&str; 4] = ["</script", "</style", "</textarea", "</title"];

pub(super) struct LinkRewriter<'a> {
    /// The path of the server's root, without a trailing slash.
    pub(super) prefix: &'a str,
    /// The names that the server may use for itself.
    pub(super) hosts: [String; 2],
}

impl LinkRewriter<'_> {
    /// A page counts against `buffer` while it arrives.
    pub(super) async fn rewrite_response(
        &self,
        response: Response,
        has_body: bool,
        buffer: SharePermit,
    ) -> Result<Response, ApiError> {
        let (mut parts, mut body) = response.into_parts();
        let headers = &mut parts.headers;
        if let Some(location) = headers.get(LOCATION).and_then(|url| self.rewrite_url(url.as_bytes())) {
            forward::replace(headers, LOCATION, location.as_bytes());
        }
        let is_html =
            headers.get(CONTENT_TYPE).is_some_and(|media| media.as_bytes().starts_with(b"text/html"));
        let is_whole = has_body && parts.status != StatusCode::PARTIAL_CONTENT;
        if is_html && is_whole && !headers.contains_key(CONTENT_ENCODING) {
            headers.remove(CONTENT_LENGTH);
            body = self.rewrite_body(body, buffer).await?;
            let bytes = body.size_hint().exact().map_or(MAX_PAGE_BYTES, |bytes| bytes as usize);
            parts.extensions.insert(LazyAnswer::Bounded { bytes });
        }
        Ok(Response::from_parts(parts, body))
    }

    async fn rewrite_body(&self, body: Body, mut buffer: SharePermit) -> Result<Body, ApiError> {
        let mut chunks = body.into_data_stream();
        let mut page = Vec::new();
        while let Some(chunk) = chunks.next().await {
            page.extend_from_slice(&chunk.map_err(forward::unreachable)?);
            buffer.try_resize(page.len()).map_err(|exceeded| forward::unavailable(exceeded.to_string()))?;
            if page.len() > MAX_PAGE_BYTES {
                return Ok(Body::from_stream(stream::iter([Ok(Bytes::from(page))]).chain(chunks)));
            }
        }
        Ok(self.rewrite_page(&page).unwrap_or(page).into())
    }

    /// `None` for a URL that is relative, belongs to another server, or has the prefix already.
    fn rewrite_url(&self, url: &[u8]) -> Option<String> {
        let url = str::from_utf8(url).ok()?;
        let path = match ["http://", "https://", "//"].iter().find_map(|start| url.strip_prefix(start)) {
            Some(rest) => {
                let (host, path) = rest.split_at(rest.find('/')?);
                self.hosts
                    .iter()
                    .any(|own| own == host || own.strip_suffix(":80") == Some(host))
                    .then_some(path)?
            }
            None => url,
        };
        (path.starts_with('/') && !path.starts_with(self.prefix)).then(|| format!("{}{path}", self.prefix))
    }

    /// `None` if the page grows too large.
    fn rewrite_page(&self, page: &[u8]) -> Option<Vec<u8>> {
        let mut cursor = PageCursor { rest: page, output: Vec::with_capacity(page.len()) };
        while cursor.copy_through(b"<") {
            if cursor.rest.starts_with(b"!--") {
                cursor.copy_through(b"-->");
            } else if cursor.rest.first().is_some_and(u8::is_ascii_alphabetic) {
                let tag = cursor.copy_until(|byte| byte == b'/' || ends_word(byte));
                self.rewrite_attributes(&mut cursor)?;
                if let Some(end) =
                    RAW_TEXT_ENDS.iter().find(|end| tag.eq_ignore_ascii_case(&end.as_bytes()[2..]))
                {
                    cursor.copy_through(end.as_bytes());
                }
            }
        }
        Some(cursor.output)
    }

    fn rewrite_attributes(&self, cursor: &mut PageCursor<'_>) -> Option<()> {
        while cursor.output.len() <= MAX_PAGE_BYTES {
            let name = cursor.copy_until(|byte| byte == b'=' || ends_word(byte));
            cursor.copy_until(|byte| !byte.is_ascii_whitespace());
            match cursor.rest.first() {
                None | Some(b'>') => return Some(()),
                Some(b'=') => cursor.copy(1),
                Some(_) => continue,
            };
            cursor.copy_until(|byte| !byte.is_ascii_whitespace());
            let quote = cursor.rest.first().copied().filter(|byte| b"\"'".contains(byte));
            cursor.copy(quote.is_some().into());
            let value = cursor.copy_until(|byte| quote.map_or(ends_word(byte), |quote| byte == quote));
            if URL_ATTRIBUTES.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
                && let Some(url) = self.rewrite_url(value)
            {
                cursor.output.truncate(cursor.output.len() - value.len());
                cursor.output.extend_from_slice(url.as_bytes());
            }
            cursor.copy(quote.is_some().into());
        }
        None
    }
}

fn ends_word(byte: u8) -> bool {
    byte == b'>' || byte.is_ascii_whitespace()
}

/// Copies a page from front to back. Each step stops at the end of the page.
struct PageCursor<'a> {
    rest: &'a [u8],
    output: Vec<u8>,
}

impl<'a> PageCursor<'a> {
    fn copy(&mut self, length: usize) -> &'a [u8] {
        let (copied, rest) = self.rest.split_at(length.min(self.rest.len()));
        self.output.extend_from_slice(copied);
        self.rest = rest;
        copied
    }

    fn copy_until(&mut self, is_end: impl Fn(u8) -> bool) -> &'a [u8] {
        self.copy(self.rest.iter().copied().position(is_end).unwrap_or(usize::MAX))
    }

    /// Returns whether the marker was found.
    fn copy_through(&mut self, marker: &[u8]) -> bool {
        let found = self.rest.windows(marker.len()).position(|window| window.eq_ignore_ascii_case(marker));
        self.copy(found.map_or(usize::MAX, |start| start + marker.len()));
        found.is_some()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rewritten(page: &str) -> String {
        let links = LinkRewriter { prefix: "/P", hosts: ["master:6443".into(), "192.0.2.7:80".into()] };
        String::from_utf8(links.rewrite_page(page.as_bytes()).expect("a small page")).expect("text")
    }

    #[test]
    fn only_absolute_links_to_the_server_get_the_prefix() {
        for (page, expected) in [
            (r#"<a href="/a">test</a>"#, r#"<a href="/P/a">test</a>"#),
            ("<IMG hidden alt='>' SRC = /a?b>", "<IMG hidden alt='>' SRC = /P/a?b>"),
            ("<a href='http://192.0.2.7/a'><a href=//master:6443/>", "<a href='/P/a'><a href=/P/>"),
            ("<script src=/a>'<a href=/b>'</script>", "<script src=/P/a>'<a href=/b>'</script>"),
        ] {
            assert_eq!(rewritten(page), expected);
        }
        let kept = "<a href=a title=/a><a href=//other/a><a href=/P/a><!-- <a href=/a> --> 1 < 2 href=/a";
        assert_eq!(rewritten(kept), kept);
    }

    proptest! {
        #[test]
        fn any_page_only_gains_prefixes(page in "(<a|<script|<!--| href|[=/<>'\" é]){0,40}") {
            prop_assert_eq!(rewritten(&page).replace("/P", ""), page);
        }
    }
}
