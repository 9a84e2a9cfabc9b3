//! Keeps other rules from serving the paths that a refused Ingress protects under its own controller.
//!
//! There, a path may be a regular expression, and a client certificate is demanded for a whole host. Here
//! such requests would miss the refused rule and fall to a wider one, often with the same Service behind
//! it. A guard catches every path that may be meant, and errs towards too many.

use std::cmp::Reverse;
use std::sync::Arc;

use xebec_model::PathType;

use crate::backend::{IngressBackend, Strictness};
use crate::path_normalization::normalize_path;
use crate::pattern_rules::RuleCandidate;
use crate::prefix_map::{PrefixMap, ends_element};

/// The characters that make a path a pattern. A dot alone is far more often meant as itself.
const PATTERN_CHARACTERS: [char; 10] = ['(', '[', '{', '*', '+', '?', '|', '^', '$', '\\'];
/// How much of a pattern's start is compared, which bounds the work per request.
pub(crate) const MAX_START_BYTES: usize = 128;

/// Sends to a refusal, or to a rule with access rules, all paths with a common start.
#[derive(Clone, Debug)]
pub(crate) struct PathGuard {
    pub(crate) backend: Arc<IngressBackend>,
    /// The length of the pattern. As in ingress-nginx, a longer rule comes before it.
    pub(crate) reach: usize,
    /// What may follow its start.
    pub(crate) kind: PathType,
}

impl PathGuard {
    /// A guard after whose start anything may follow.
    pub(crate) fn new(backend: Arc<IngressBackend>, reach: usize) -> Self {
        Self { backend, reach, kind: PathType::ImplementationSpecific }
    }

    fn covers(&self, rest: &str) -> bool {
        match self.kind {
            PathType::Exact => rest.is_empty(),
            PathType::Prefix => ends_element(rest),
            PathType::ImplementationSpecific => true,
        }
    }

    /// Whether the guard comes before a rule. It never takes a rule from an
    /// older Ingress of another namespace, which cannot lead to the protected Service anyway.
    fn overrides(&self, candidate: Option<RuleCandidate<'_>>) -> bool {
        // A rule that has only limits must not take what another one protects, or may protect.
        let has_only_limits = self.backend.strictness() == Strictness::Open;
        let Some(candidate) = candidate else { return !has_only_limits };
        let rule = candidate.backend;
        if has_only_limits && (rule.pattern.is_some() || rule.strictness() != Strictness::Open) {
            return false;
        }
        // Between two protected rules, ingress-nginx's order holds.
        let is_peer = rule.pattern.is_some() && rule.strictness() == self.backend.strictness();
        let length = if is_peer { candidate.written_length } else { candidate.literal_length };
        let has_precedence = self.backend.namespace == rule.namespace || self.backend.rank < rule.rank;
        !rule.is_refused && length <= self.reach && has_precedence
    }
}

/// Guards by the start of their paths, one of each sort for each namespace.
#[derive(Clone, Debug, Default)]
pub(crate) struct PathGuards(PrefixMap<Vec<PathGuard>>);

impl PathGuards {
    pub(crate) fn add(&mut self, start: String, guard: PathGuard) {
        let guards = self.0.get_or_default(start);
        match guards.iter_mut().find(|other| {
            (&other.backend.namespace, other.backend.strictness(), other.kind)
                == (&guard.backend.namespace, guard.backend.strictness(), guard.kind)
        }) {
            Some(other) if other.reach < guard.reach => *other = guard,
            Some(_) => {}
            None => guards.push(guard),
        }
    }

    /// The strictest, and then narrowest, guard that comes before the rule that has matched the path, if one has.
    pub(crate) fn find(&self, path: &str, rule: Option<RuleCandidate<'_>>) -> Option<&Arc<IngressBackend>> {
        if self.0.is_empty() {
            return None;
        }
        let path = &path.to_ascii_lowercase();
        let guards = self
            .0
            .matching(path, |_| true)
            .flat_map(|(length, guards)| guards.iter().filter(move |it| it.covers(&path[length..])));
        guards
            .filter(|guard| guard.overrides(rule))
            .map(|guard| &guard.backend)
            .min_by_key(|backend| Reverse(backend.strictness()))
    }
}

pub(crate) fn is_pattern(path: &str) -> bool {
    path.contains(PATTERN_CHARACTERS)
}

/// What every path starts with that matches the pattern, in lower case.
pub(crate) fn literal_start(pattern: &str) -> String {
    if has_outer_alternative(pattern) {
        return String::new();
    }
    let (mut start, rest) = pattern.split_at(pattern.find(PATTERN_CHARACTERS).unwrap_or(pattern.len()));
    // The last character may be optional, or stand for any.
    if rest.starts_with(['*', '?', '{']) || (rest.starts_with('+') && start.ends_with('.')) {
        start = &start[..start.floor_char_boundary(start.len().saturating_sub(1))];
    }
    let start = normalize_path(start);
    start[..start.floor_char_boundary(MAX_START_BYTES)].to_ascii_lowercase()
}

/// Like [`literal_start`], for a path that is known to be a pattern: a dot ends it too, and it is a part of the pattern's text.
pub(crate) fn certain_start(pattern: &str) -> String {
    if has_outer_alternative(pattern) {
        return String::new();
    }
    let is_special = |it: char| it == '.' || !it.is_ascii() || PATTERN_CHARACTERS.contains(&it);
    let end = pattern.find(is_special).unwrap_or(pattern.len());
    let end = end.saturating_sub(pattern[end..].starts_with(['*', '?', '{']).into());
    pattern[..end.min(MAX_START_BYTES)].to_ascii_lowercase()
}

fn has_outer_alternative(pattern: &str) -> bool {
    let mut depth = 0_usize;
    pattern.bytes().any(|byte| {
        match byte {
            b'(' => depth += 1,
            b')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        byte == b'|' && depth == 0
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_has_a_literal_start() {
        for (pattern, start) in [
            ("/Admin(/|$)(.*)", "/admin"),
            ("/api/.*/keys", "/api/"),
            ("/api/.+", "/api/"),
            ("/users?/", "/user"),
            ("/files/*", "/files"),
            ("/.env", "/.env"),
            ("/a|/b", ""),
            ("/caf\u{e9}?", "/caf"),
            ("*", ""),
        ] {
            assert_eq!(literal_start(pattern), start, "{pattern}");
        }
    }
}
