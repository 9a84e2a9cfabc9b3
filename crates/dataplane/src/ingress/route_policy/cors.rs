//! Tells browsers which other sites may read a rule's responses.

use http::{HeaderMap, HeaderValue, header};

use super::RoutePolicy;

#[derive(Debug)]
pub(crate) struct CorsPolicy {
    /// In lower case. A star stands for one label. `None` allows all.
    pub(crate) origins: Option<Vec<String>>,
    /// The other `Access-Control-*` fields.
    pub(crate) fields: HeaderMap,
}

impl CorsPolicy {
    /// The value of `Access-Control-Allow-Origin`, if the origin is allowed.
    pub(super) fn allow(&self, origin: Option<&HeaderValue>) -> Option<HeaderValue> {
        let Some(origins) = &self.origins else { return Some(HeaderValue::from_static("*")) };
        let name = origin?.to_str().ok()?.to_ascii_lowercase();
        origin.filter(|_| origins.iter().any(|allowed| covers(allowed, &name))).cloned()
    }
}

impl RoutePolicy {
    /// Adds the fields of CORS to any response of the rule, given the request's `Origin`.
    pub fn add_cors_fields(&self, origin: Option<&HeaderValue>, response: &mut HeaderMap) {
        let Some(cors) = &self.cors else { return };
        if cors.origins.is_some() {
            response.append(header::VARY, HeaderValue::from_static("Origin"));
        }
        if let Some(allowed) = cors.allow(origin) {
            response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
            response.extend(cors.fields.clone());
        }
    }
}

fn covers(allowed: &str, origin: &str) -> bool {
    let Some((start, end)) = allowed.split_once('*') else { return allowed == origin };
    let label = origin.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
    label.is_some_and(|label| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    })
}
