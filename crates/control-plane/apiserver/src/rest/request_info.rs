//! What a request asks for, read from its method and path alone.
//!
//! Audit, fairness and aggregation need this also for kinds that this server does not know.

use std::borrow::Cow;

use http::{Method, Uri};
use percent_encoding::percent_decode_str;

use super::Query;
use crate::AccessRequest;

/// `/apis/GROUP/VERSION/watch/namespaces/NAMESPACE/RESOURCE/NAME/SUBRESOURCE` has the most.
const MAX_SEGMENTS: usize = 9;

/// The attributes of a REST request.
#[derive(Debug, Default)]
pub(super) struct RequestInfo<'a> {
    verb: Cow<'a, str>,
    group: Cow<'a, str>,
    pub(super) version: Cow<'a, str>,
    resource: Cow<'a, str>,
    namespace: Cow<'a, str>,
    name: Cow<'a, str>,
    /// Empty for a resource.
    path: &'a str,
}

impl<'a> RequestInfo<'a> {
    pub(super) fn parse(method: &Method, uri: &'a Uri) -> Self {
        Self::parse_resource(method, uri).unwrap_or_else(|| {
            let path = if uri.path().is_empty() { "/" } else { uri.path() };
            Self { verb: method.as_str().to_ascii_lowercase().into(), path, ..Self::default() }
        })
    }

    fn parse_resource(method: &Method, uri: &'a Uri) -> Option<Self> {
        let segments = uri.path().split('/').filter(|segment| !segment.is_empty()).take(MAX_SEGMENTS);
        let segments: Vec<_> = segments.map(|text| percent_decode_str(text).decode_utf8_lossy()).collect();
        let (group, version, rest) = match &segments[..] {
            [root, version, rest @ ..] if root == "api" => (Cow::default(), version.clone(), rest),
            [root, group, version, rest @ ..] if root == "apis" => (group.clone(), version.clone(), rest),
            _ => return None,
        };
        let has_watch_prefix = rest.len() > 1 && rest[0] == "watch";
        let rest = &rest[usize::from(has_watch_prefix)..];
        let (namespace, rest) = match rest {
            [plural, namespace, below @ ..] if plural == "namespaces" => {
                let is_content = below.first().is_some_and(|next| next != "status" && next != "finalize");
                (namespace.clone(), if is_content { below } else { rest })
            }
            _ => (Cow::default(), rest),
        };
        let plural = rest.first()?;
        let name = rest.get(1).cloned().unwrap_or_default();
        let subresource = rest.get(2);
        let resource = subresource.map_or_else(|| plural.clone(), |part| format!("{plural}/{part}").into());
        let is_watch = has_watch_prefix || name.is_empty() && Query::from_uri(uri).flag("watch");
        let verb = resource_verb(method, !name.is_empty(), is_watch);
        Some(Self { verb, group, version, resource, namespace, name, path: "" })
    }

    pub(super) fn attributes(&self) -> AccessRequest<'_> {
        let request =
            AccessRequest::new(&self.verb, &self.group, &self.resource, &self.namespace, &self.name);
        AccessRequest { path: self.path, ..request }
    }
}

fn resource_verb(method: &Method, is_named: bool, is_watch: bool) -> Cow<'static, str> {
    Cow::Borrowed(match method.as_str() {
        "GET" | "HEAD" if is_watch => "watch",
        "GET" | "HEAD" if is_named => "get",
        "GET" | "HEAD" => "list",
        "POST" => "create",
        "PUT" => "update",
        "DELETE" if !is_named => "deletecollection",
        other => return other.to_ascii_lowercase().into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_follow_from_the_path() {
        let resource = AccessRequest::new;
        for (uri, expected) in [
            ("/apis/apps/v1", AccessRequest::for_path("get", "/apis/apps/v1")),
            ("/openapi/v3/apis/apps/v1", AccessRequest::for_path("get", "/openapi/v3/apis/apps/v1")),
            ("//api//v1//pods", resource("list", "", "pods", "", "")),
            ("/api/v1/%73ecrets?watch=1", resource("watch", "", "secrets", "", "")),
            ("/api/v1/namespaces/a/status", resource("get", "", "namespaces/status", "a", "a")),
            ("/api/v1/namespaces/a/pods/b/proxy/c/d", resource("get", "", "pods/proxy", "a", "b")),
            ("/apis/x.io/v1/watch/namespaces/a/things", resource("watch", "x.io", "things", "a", "")),
        ] {
            let uri: Uri = uri.parse().expect("a URI");
            assert_eq!(RequestInfo::parse(&Method::GET, &uri).attributes(), expected);
        }
    }
}
