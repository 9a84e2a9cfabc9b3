//! The patterns in the rules of roles. Audit policies have them too.

pub use crate::generated::policy_rule::*;

/// `*` matches everything; `*/scale` matches this subresource of everything.
#[must_use]
pub fn matches_resource(pattern: &str, resource: &str) -> bool {
    match pattern.strip_prefix("*/") {
        Some(wanted) => resource.split_once('/').is_some_and(|(_, subresource)| subresource == wanted),
        None => pattern == "*" || pattern == resource,
    }
}
