//! The target of a rewrite or a redirect, with nginx's variables.
//!
//! What a client writes stays in the part of the URL that the template puts it in: a capture cannot start a query, add a
//! parameter or change the host.

use percent_encoding::{AsciiSet, CONTROLS, percent_encode};

use super::RoutedRequest;
use crate::ingress_table::normalize_host;
use crate::path_normalization::decode_for_patterns;
use crate::pattern::{BoundedRegex, ByteText};

/// Each variable may be as long as a request line.
const MAX_VARIABLES: usize = 12;
const ENCODED_IN_PATH: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}');
const ENCODED_IN_QUERY: &AsciiSet = &ENCODED_IN_PATH.add(b'&').add(b'+').add(b';');

#[derive(Clone, Debug)]
pub(crate) struct UrlTemplate {
    start: String,
    /// Each variable, and the text after it.
    parts: Vec<(TemplateVariable, String)>,
    /// Whether it has a scheme and a host.
    pub(crate) is_absolute: bool,
    /// A question mark at the end keeps a rewrite from appending the client's query.
    drops_query: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum TemplateVariable {
    Capture(usize),
    Scheme,
    Host,
    HostAndPort,
    Target,
    EscapedTarget,
    Method,
    Path,
    Query,
    QuestionMark,
}

impl UrlTemplate {
    /// What [`Self::parse`] accepts, for messages.
    pub(crate) const FORM: &str = "a URL or a path, with at most 12 of the variables $1 to $9, $scheme, $host, $http_host, $request_uri, $uri, $args and $is_args";

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let mut pieces = text.strip_suffix('?').unwrap_or(text).split('$');
        let start = pieces.next()?.to_owned();
        let parts: Vec<_> = pieces.map(split_variable).collect::<Option<_>>()?;
        let host =
            ["http://", "https://", "$scheme://", "${scheme}://"].iter().find_map(|it| text.strip_prefix(it));
        let is_host = |host: &str| match host.strip_prefix('$') {
            Some(variable) => {
                matches!(
                    split_variable(variable),
                    Some((TemplateVariable::Host | TemplateVariable::HostAndPort, _))
                )
            }
            None => !host.is_empty() && !host.starts_with('/'),
        };
        let is_valid = parts.len() <= MAX_VARIABLES
            && host.is_none_or(is_host)
            && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"<>`".contains(&byte));
        is_valid.then(|| Self { start, parts, is_absolute: host.is_some(), drops_query: text.ends_with('?') })
    }

    /// The URL, or a path that starts with a slash.
    pub(crate) fn expand(&self, request: &RoutedRequest<'_>, pattern: Option<&BoundedRegex>) -> String {
        let uri = &request.head.uri;
        let path = decode_for_patterns(uri.path());
        let captures = pattern.and_then(|pattern| pattern.captures(&path));
        let mut url = self.start.clone();
        for (variable, text) in &self.parts {
            let encoded = if url.contains('?') { ENCODED_IN_QUERY } else { ENCODED_IN_PATH };
            let encode = |part: &str| percent_encode(&ByteText::bytes_of(part), encoded).to_string();
            match variable {
                TemplateVariable::Scheme => url.push_str(if request.is_https { "https" } else { "http" }),
                TemplateVariable::Host => url.push_str(&normalize_host(request.host())),
                TemplateVariable::HostAndPort => url.push_str(request.host()),
                TemplateVariable::Capture(group) => {
                    let capture = captures.as_ref().and_then(|captures| captures.get(*group));
                    self.push_after_host(&mut url, &encode(capture.map_or("", |it| it.as_str())));
                }
                TemplateVariable::Target => self.push_after_host(&mut url, request.target()),
                TemplateVariable::EscapedTarget => self.push_after_host(&mut url, &escape(request.target())),
                TemplateVariable::Method => {
                    self.push_after_host(&mut url, &escape(request.head.method.as_str()))
                }
                TemplateVariable::Path => self.push_after_host(&mut url, &encode(&path.0)),
                TemplateVariable::Query => self.push_after_host(&mut url, uri.query().unwrap_or_default()),
                TemplateVariable::QuestionMark => url.extend(uri.query().map(|_| '?')),
            }
            url.push_str(text);
        }
        if self.is_absolute || url.starts_with('/') { url } else { format!("/{url}") }
    }

    /// Like [`Self::expand`], followed by the client's query unless the template has it already.
    pub(super) fn expand_with_query(&self, request: &RoutedRequest<'_>, pattern: &BoundedRegex) -> String {
        let mut url = self.expand(request, Some(pattern));
        let has_query =
            self.parts.iter().any(|(it, _)| matches!(it, TemplateVariable::Target | TemplateVariable::Query));
        if let Some(query) =
            request.head.uri.query().filter(|it| !it.is_empty() && !self.drops_query && !has_query)
        {
            url.extend([if url.contains('?') { "&" } else { "?" }, query]);
        }
        url
    }

    fn push_after_host(&self, url: &mut String, value: &str) {
        let is_in_host = self.is_absolute
            && url.split_once("://").is_some_and(|(_, rest)| !rest.contains(['/', '?', '#']));
        if is_in_host && !value.is_empty() && !value.starts_with('/') {
            url.push('/');
        }
        url.push_str(value);
    }
}

fn escape(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// Splits what follows a dollar sign.
fn split_variable(piece: &str) -> Option<(TemplateVariable, String)> {
    let (name, rest) = match piece.as_bytes().first()? {
        b'{' => piece[1..].split_once('}')?,
        b'1'..=b'9' => piece.split_at(1),
        _ => piece
            .split_at(piece.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(piece.len())),
    };
    let variable = match name {
        "request_method" => TemplateVariable::Method,
        "escaped_request_uri" => TemplateVariable::EscapedTarget,
        "scheme" | "pass_access_scheme" => TemplateVariable::Scheme,
        "host" => TemplateVariable::Host,
        "http_host" => TemplateVariable::HostAndPort,
        "request_uri" => TemplateVariable::Target,
        "uri" => TemplateVariable::Path,
        "args" | "query_string" => TemplateVariable::Query,
        "is_args" => TemplateVariable::QuestionMark,
        group => TemplateVariable::Capture(group.parse().ok().filter(|group| (1..=9).contains(group))?),
    };
    Some((variable, rest.to_owned()))
}
