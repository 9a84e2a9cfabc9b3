//! Changes the header of a request or a response.

use http::{HeaderMap, HeaderName, HeaderValue, header};

use super::RoutePolicy;

/// Changing one of these would let a route forge the boundaries of messages on a connection that others use too.
const FRAMING_FIELDS: [HeaderName; 4] =
    [header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::CONNECTION, header::UPGRADE];

/// The name of a field, if a rule may change it.
pub(crate) fn editable_field(text: &str) -> Option<HeaderName> {
    text.parse().ok().filter(|name| !FRAMING_FIELDS.contains(name))
}

/// The value of a field, unless `text` has a control character. Unlike `parse`, it accepts text beyond ASCII, as
/// nginx does.
#[must_use]
pub fn field_value(text: &str) -> Option<HeaderValue> {
    HeaderValue::from_bytes(text.as_bytes()).ok()
}

#[derive(Debug)]
pub(crate) struct HeaderEdits {
    pub(crate) remove: Vec<HeaderName>,
    pub(crate) set: Vec<(HeaderName, HeaderValue)>,
    pub(crate) add: Vec<(HeaderName, HeaderValue)>,
}

impl HeaderEdits {
    fn apply(&self, headers: &mut HeaderMap) {
        for name in &self.remove {
            headers.remove(name);
        }
        for (name, value) in &self.set {
            headers.insert(name, value.clone());
        }
        headers.extend(self.add.iter().cloned());
    }
}

impl RoutePolicy {
    /// Changes the fields that the endpoint gets.
    pub fn edit_request(&self, headers: &mut HeaderMap) {
        self.request_edits.iter().for_each(|edits| edits.apply(headers));
    }

    /// Changes the fields of any response of the rule, given the request's `Origin`.
    pub fn edit_response(&self, origin: Option<&HeaderValue>, headers: &mut HeaderMap) {
        if let Some(cors) = &self.cors {
            cors.add_fields(origin, headers);
        }
        self.response_edits.iter().for_each(|edits| edits.apply(headers));
    }
}
