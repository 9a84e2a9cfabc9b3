//! Replaces parts of a request's URL, and keeps the others.

use http::StatusCode;

use super::RoutedRequest;
use crate::ingress_table::normalize_host;
use crate::path_normalization::normalize_path;
use crate::prefix_map::ends_element;

#[derive(Clone, Debug)]
pub(crate) enum PathChange {
    Whole(String),
    /// Neither ends in a slash.
    Prefix {
        old: String,
        new: String,
    },
}

impl PathChange {
    /// The new path with the query. What follows a prefix stays as it was sent, if the prefix was sent as it is
    /// written.
    pub(super) fn apply(&self, request: &RoutedRequest<'_>) -> String {
        let uri = &request.head.uri;
        let mut target = match self {
            Self::Whole(path) => path.clone(),
            Self::Prefix { old, new } => {
                let replace =
                    |path: &str| Some([new, path.strip_prefix(old).filter(|it| ends_element(it))?].concat());
                replace(uri.path())
                    .or_else(|| replace(&normalize_path(uri.path())))
                    .unwrap_or_else(|| new.clone())
            }
        };
        if target.is_empty() {
            target.push('/');
        }
        target.extend(uri.query().into_iter().flat_map(|query| ["?", query]));
        target
    }
}

#[derive(Debug)]
pub(crate) struct UrlRedirect {
    pub(crate) status: StatusCode,
    pub(crate) is_https: Option<bool>,
    pub(crate) host: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) path: Option<PathChange>,
}

impl UrlRedirect {
    /// A new scheme brings its own port. Otherwise the client keeps the port that it used, which a load balancer
    /// may have mapped.
    pub(super) fn location(&self, request: &RoutedRequest<'_>) -> String {
        let (scheme, usual_port) =
            if self.is_https.unwrap_or(request.is_https) { ("https", 443) } else { ("http", 80) };
        let used_port = || {
            // A redirect that names a scheme takes the usual port of that scheme.
            if self.is_https.is_some() {
                return None;
            }
            let (_, port) = request.host().rsplit_once(':')?;
            port.parse().ok()
        };
        let port =
            self.port.or_else(used_port).filter(|port| *port != usual_port).map(|port| format!(":{port}"));
        let host = self.host.as_ref().map_or_else(|| normalize_host(request.host()), Into::into);
        let target =
            self.path.as_ref().map_or_else(|| request.target().to_owned(), |path| path.apply(request));
        format!("{scheme}://{host}{}{target}", port.unwrap_or_default())
    }
}
