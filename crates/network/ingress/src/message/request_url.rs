//! Recognizes a redirect to the URL that was asked for. A browser follows it until it gives up.

use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, StatusCode, header, request};
use url::Url;

/// The URL of a request as its client has written it, before any rewrite.
pub(crate) struct RequestUrl {
    is_https: bool,
    host: HeaderValue,
    target: PathAndQuery,
}

impl RequestUrl {
    /// `None` for other methods than GET and HEAD: a form's answer often leads back to the form.
    pub(crate) fn from_head(head: &request::Parts, is_https: bool) -> Option<Self> {
        if !matches!(head.method, Method::GET | Method::HEAD) {
            return None;
        }
        let host = head.headers.get(header::HOST)?.clone();
        let target = head.uri.path_and_query()?.clone();
        Some(Self { is_https, host, target })
    }

    /// Whether this response makes a browser send the same request again. With a new cookie, it is another request.
    pub(crate) fn is_repeated_after(&self, status: StatusCode, fields: &HeaderMap) -> bool {
        let is_redirect = matches!(status.as_u16(), 301 | 302 | 303 | 307 | 308);
        if !is_redirect || fields.contains_key(header::SET_COOKIE) {
            return false;
        }
        let (Some(location), Ok(host)) = (fields.get(header::LOCATION), self.host.to_str()) else {
            return false;
        };
        let scheme = if self.is_https { "https" } else { "http" };
        let requested = format!("{scheme}://{host}{}", self.target);
        // The request is not normalized: a redirect from `/a/../b` to `/b` is no loop.
        next_url(&requested, location).is_some_and(|next| next.as_str() == requested)
    }
}

/// The URL that a browser requests after a redirect.
fn next_url(requested: &str, location: &HeaderValue) -> Option<Url> {
    let base = Url::parse(requested).ok()?;
    let mut next = base.join(location.to_str().ok()?).ok()?;
    next.set_fragment(None);
    Some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `request` is a method and a target, for `https://a.com`.
    fn is_loop(request: &str, status: u16, fields: &[(&str, &str)]) -> bool {
        let (method, target) = request.split_once(' ').expect("two words");
        let request = http::Request::builder().method(method).uri(target).header("host", "a.com");
        let (head, ()) = request.body(()).expect("a request").into_parts();
        let start = http::Response::builder().status(status);
        let response = fields.iter().fold(start, |response, (name, value)| response.header(*name, *value));
        let response = response.body(()).expect("a response");
        RequestUrl::from_head(&head, true)
            .is_some_and(|url| url.is_repeated_after(response.status(), response.headers()))
    }

    #[test]
    fn every_spelling_of_the_same_url_is_a_loop() {
        for location in ["https://a.com/x?y", "HTTPS://A.com:443/x?y", "//a.com/x?y", "/x?y", "x?y", "?y#top"]
        {
            assert!(is_loop("GET /x?y", 302, &[("location", location)]), "{location}");
        }
        assert!(is_loop("HEAD /", 308, &[("location", "https://a.com")]));
    }

    #[test]
    fn a_redirect_to_another_url_is_no_loop() {
        for location in
            ["http://a.com/x", "https://www.a.com/x", "https://a.com:8443/x", "/x/", "/X", "?y", "//["]
        {
            assert!(!is_loop("GET /x", 302, &[("location", location)]), "{location}");
        }
        assert!(!is_loop("GET /a/../x", 301, &[("location", "/x")]));
    }

    #[test]
    fn the_same_url_is_no_loop_if_the_next_request_differs() {
        assert!(!is_loop("POST /x", 303, &[("location", "/x")]));
        assert!(!is_loop("GET /x", 302, &[("location", "/x"), ("set-cookie", "session=1")]));
        assert!(!is_loop("GET /x", 304, &[("location", "/x")]));
        assert!(!is_loop("GET /x", 302, &[]));
    }
}
