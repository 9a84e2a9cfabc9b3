//! Gives a second Service some requests of a rule. A header decides first, then a cookie, then chance.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};

use super::cookies;
use crate::IngressBackend;
use crate::pattern::{BoundedRegex, ByteText};

/// A longer header matches no pattern, which bounds the work.
const MAX_MATCHED_BYTES: usize = 1024;

#[derive(Clone, Debug)]
pub(crate) struct CanaryBackend {
    pub(crate) backend: Arc<IngressBackend>,
    pub(crate) rule: Arc<CanaryRule>,
}

/// Which requests a canary gets.
#[derive(Debug)]
pub(crate) struct CanaryRule {
    pub(crate) header: Option<(HeaderName, HeaderCondition)>,
    pub(crate) cookie: Option<String>,
    pub(crate) weight: u32,
    pub(crate) total_weight: std::num::NonZeroU32,
}

#[derive(Debug)]
pub(crate) enum HeaderCondition {
    AlwaysOrNever,
    Equals(HeaderValue),
    Matches(BoundedRegex),
}

impl CanaryRule {
    pub(super) fn takes(&self, headers: &HeaderMap, random: u32) -> bool {
        let by_header = self
            .header
            .as_ref()
            .and_then(|(name, condition)| condition.decide(headers.get(name)?.as_bytes()));
        let by_cookie = || always_or_never(cookies(headers, self.cookie.as_ref()?).next()?);
        by_header.or_else(by_cookie).unwrap_or(random % self.total_weight < self.weight)
    }
}

impl HeaderCondition {
    fn decide(&self, value: &[u8]) -> Option<bool> {
        let is_match = match self {
            Self::AlwaysOrNever => return always_or_never(value),
            Self::Equals(expected) => expected == value,
            Self::Matches(pattern) => {
                value.len() <= MAX_MATCHED_BYTES && pattern.is_match(&ByteText::new(value.iter().copied()))
            }
        };
        is_match.then_some(true)
    }
}

fn always_or_never(value: &[u8]) -> Option<bool> {
    match value {
        b"always" => Some(true),
        b"never" => Some(false),
        _ => None,
    }
}
