//! The `continue` token of a list: the revision that its pages show and the last object returned.
//! Clients treat it as opaque. The server uses it only as a position and does not trust it.

#![allow(clippy::disallowed_methods, reason = "a token is no Kubernetes object")]

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_json::json;

/// How long the tokens of a list are valid after its first page.
pub(super) const LIFETIME: SignedDuration = SignedDuration::from_mins(5);

/// A position in a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContinueToken {
    /// `None` to continue at the current revision, after the original one expired.
    #[serde(rename = "rv")]
    pub(crate) revision: Option<u64>,
    #[serde(rename = "ns")]
    pub(crate) namespace: String,
    pub(crate) name: String,
    /// The time of the first page, in Unix seconds. It is set whenever `revision` is.
    #[serde(rename = "at")]
    pub(crate) started_at: Option<i64>,
    /// The number of objects after this position, so that only the first page counts them.
    #[serde(rename = "left")]
    pub(crate) remaining: Option<u64>,
}

impl ContinueToken {
    pub(crate) fn encode(&self) -> String {
        let mut value = json!(self);
        value["v"] = 1.into();
        URL_SAFE_NO_PAD.encode(value.to_string())
    }

    pub(crate) fn decode(text: &str) -> Result<Self, ApiError> {
        let parse = || {
            let value = xebec_json::parse(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()?;
            (value.get("v")? == 1).then_some(())?;
            xebec_json::from_value(&value).ok()
        };
        parse().ok_or_else(|| bad_request("continue: invalid token"))
    }

    pub(crate) fn is_too_old(&self, now: Timestamp) -> bool {
        self.started_at.is_none_or(|at| now.as_second().saturating_sub(at) >= LIFETIME.as_secs())
    }

    /// The error 410, with a token that continues at the current revision.
    pub(crate) fn expired(self) -> ApiError {
        let message = "The provided continue parameter is too old to display a consistent list result. You \
                       can start a new list without the continue parameter, or use the continue token in \
                       this response to retrieve the remainder of the results at the current revision.";
        let mut error = ApiError::new(Reason::Expired, message);
        let next = Self { revision: None, started_at: None, remaining: None, ..self }.encode();
        error.details.insert("continue", next.into());
        error
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A list can go on at a master of another release.
    #[test]
    fn tokens_of_the_previous_release_are_valid() {
        let decode = |json: &str| ContinueToken::decode(&URL_SAFE_NO_PAD.encode(json)).expect("a token");
        let token = decode(r#"{"at":0,"left":2,"name":"b","ns":"a","rv":7,"v":1}"#);
        assert_eq!((token.revision, token.remaining), (Some(7), Some(2)));
        assert!(!token.is_too_old(Timestamp::UNIX_EPOCH) && token.is_too_old(Timestamp::MAX));
        let after_expiry = decode(r#"{"at":null,"left":null,"name":"b","ns":"a","rv":null,"v":1}"#);
        assert_eq!((after_expiry.revision, after_expiry.name.as_str()), (None, "b"));
    }

    proptest! {
        #[test]
        fn continue_tokens_round_trip(revision in any::<Option<u64>>(), namespace in "[a-z]{0,5}", name in ".{0,9}") {
            let token = ContinueToken { revision, namespace, name, started_at: Some(1), remaining: Some(2) };
            prop_assert_eq!(ContinueToken::decode(&token.encode()), Ok(token));
        }

        #[test]
        fn parsing_never_panics(text in ".{0,40}") {
            let _ = ContinueToken::decode(&text);
        }
    }
}
