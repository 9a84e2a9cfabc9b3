//! Tells browsers which other sites may read a rule's responses.

use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
};
use http::{HeaderMap, HeaderValue};

#[derive(Debug)]
pub(crate) struct CorsPolicy {
    /// In lower case. `None` allows all, without naming them.
    pub(crate) origins: Option<Vec<String>>,
    /// The other `Access-Control-*` fields.
    pub(crate) fields: HeaderMap,
    pub(crate) dialect: CorsDialect,
}

#[derive(Debug, PartialEq)]
pub(crate) enum CorsDialect {
    /// A star in an origin stands for one label. Other origins are left to the endpoint.
    Nginx,
    /// A star stands for anything, and the endpoint has no say.
    GatewayApi,
}

impl CorsPolicy {
    /// The value of `Access-Control-Allow-Origin`, if the origin is allowed.
    fn allow(&self, origin: Option<&HeaderValue>) -> Option<HeaderValue> {
        let Some(origins) = &self.origins else { return Some(HeaderValue::from_static("*")) };
        let name = origin?.to_str().ok()?.to_ascii_lowercase();
        if origins.iter().any(|allowed| self.covers(allowed, &name)) { origin.cloned() } else { None }
    }

    fn covers(&self, allowed: &str, origin: &str) -> bool {
        let Some((start, end)) = allowed.split_once('*') else { return allowed == origin };
        let is_label = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        let middle = origin.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
        middle.is_some_and(|middle| {
            !middle.is_empty() && (self.dialect == CorsDialect::GatewayApi || is_label(middle))
        })
    }

    /// `None` if the endpoint answers this `OPTIONS`. Otherwise the fields that stand in for a star, which a
    /// browser does not accept together with credentials.
    pub(super) fn answer_preflight(&self, request: &HeaderMap) -> Option<HeaderMap> {
        let is_allowed = self.allow(request.get(ORIGIN)).is_some();
        if self.dialect == CorsDialect::Nginx {
            return is_allowed.then(HeaderMap::new);
        }
        request.get(ORIGIN).and(request.get(ACCESS_CONTROL_REQUEST_METHOD))?;
        let pairs = [
            (ACCESS_CONTROL_REQUEST_METHOD, ACCESS_CONTROL_ALLOW_METHODS),
            (ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_ALLOW_HEADERS),
        ];
        let stars = pairs
            .into_iter()
            .filter(|(_, answer)| is_allowed && self.fields.get(answer).is_some_and(|it| it == "*"));
        Some(stars.filter_map(|(question, answer)| Some((answer, request.get(question)?.clone()))).collect())
    }

    pub(super) fn add_fields(&self, origin: Option<&HeaderValue>, response: &mut HeaderMap) {
        if self.origins.is_some() {
            response.append(VARY, HeaderValue::from_static("Origin"));
        }
        if self.dialect == CorsDialect::GatewayApi {
            response.remove(ACCESS_CONTROL_ALLOW_ORIGIN);
            response.remove(ACCESS_CONTROL_ALLOW_CREDENTIALS);
        }
        let Some(allowed) = self.allow(origin) else { return };
        response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
        for (name, value) in &self.fields {
            if self.dialect == CorsDialect::Nginx || value != "*" || !response.contains_key(name) {
                response.insert(name, value.clone());
            }
        }
    }
}
