//! The rules of one host. Exact paths match first, then the longest prefix or a pattern,
//! then the default backend. A guard may come before any of them.

use std::collections::HashMap;
use std::sync::Arc;

use xebec_model::PathType;

use crate::backend::IngressBackend;
use crate::path_guard::{MAX_START_BYTES, PathGuard, PathGuards, certain_start, literal_start};
use crate::path_normalization::{decode_for_patterns, decode_once, normalize_path};
use crate::pattern::MatchBudget;
use crate::pattern_rules::{PatternRules, RuleCandidate};
use crate::prefix_map::{PrefixMap, ends_element};
use crate::route_policy::ErrorReason;

/// An exact rule counts as longer than every pattern. Only the guard of a whole host reaches it.
const EXACT_LENGTH: usize = usize::MAX;

/// The rules of one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostRules {
    exact: HashMap<String, RuleSlot>,
    /// Backends by path without a trailing slash; `""` is `/`.
    prefixes: PrefixMap<RuleSlot>,
    has_character_prefixes: bool,
    pub(crate) patterns: PatternRules,
    guards: PathGuards,
    /// One for each refused or protected rule. They apply only to patterns, which ignore case and may come before a
    /// narrower rule.
    guards_against_patterns: PathGuards,
    default_backend: RuleSlot,
    /// Whether any rule is refused, protected or limited.
    pub(crate) has_access_rules: bool,
    /// The namespace of the oldest Ingress. Empty for the rules without a host.
    pub(crate) owner: String,
    /// The first rule of the oldest Ingress. `None` for the rules without a host.
    pub(crate) first_rule: Option<Arc<IngressBackend>>,
    /// Whether another namespace uses the host too.
    pub(crate) is_shared: bool,
    /// The oldest Ingress of each namespace that asks for client certificates.
    pub(crate) certificate_demanders: Vec<Arc<IngressBackend>>,
    /// Who gets the connections with TLS, unopened.
    pub(crate) passthrough: Option<Arc<IngressBackend>>,
}

/// The backend that has won a rule.
#[derive(Clone, Debug, Default)]
struct RuleSlot(Option<Arc<IngressBackend>>);

impl RuleSlot {
    /// The first backend keeps the rule, and is returned.
    fn claim(&mut self, backend: Arc<IngressBackend>) -> Option<Arc<IngressBackend>> {
        let winner = self.0.clone().filter(|first| !backend.replaces(first));
        if winner.is_none() {
            self.0 = Some(backend);
        }
        winner
    }
}

impl HostRules {
    /// Adds a rule. If another backend keeps the same one, returns that.
    pub(crate) fn add(
        &mut self,
        kind: PathType,
        path: &str,
        backend: Arc<IngressBackend>,
    ) -> Option<Arc<IngressBackend>> {
        let path = normalize_path(path);
        self.has_character_prefixes |= backend.is_character_prefix;
        let slot = match kind {
            PathType::Exact => self.exact.entry(path.into_owned()).or_default(),
            PathType::Prefix | PathType::ImplementationSpecific => {
                self.prefixes.get_or_default(path.trim_end_matches('/').to_owned())
            }
        };
        slot.claim(backend)
    }

    /// Adds the default backend of the host. Returns an existing one, as `add` does.
    pub(crate) fn add_default(&mut self, backend: Arc<IngressBackend>) -> Option<Arc<IngressBackend>> {
        self.default_backend.claim(backend)
    }

    /// Refuses the paths that a pattern may match.
    pub(crate) fn guard_pattern(&mut self, pattern: &str, backend: Arc<IngressBackend>) {
        self.guards.add(literal_start(pattern), PathGuard::new(backend, pattern.len()));
    }

    /// Refuses every path.
    pub(crate) fn guard_host(&mut self, backend: Arc<IngressBackend>) {
        self.guards.add(String::new(), PathGuard::new(backend, EXACT_LENGTH));
    }

    /// Keeps patterns from serving what a refused rule matches.
    pub(crate) fn guard_against_patterns(
        &mut self,
        path: &str,
        is_pattern: bool,
        backend: Arc<IngressBackend>,
    ) {
        let start = match is_pattern {
            true => certain_start(path),
            false => decode_for_patterns(path).0.trim_end_matches('/').to_ascii_lowercase(),
        };
        self.guards_against_patterns.add(start, PathGuard::new(backend, path.len()));
    }

    /// Gives a protected rule what would otherwise fall to a wider one: its paths in any case if that is a pattern,
    /// and with `ImplementationSpecific` all that start like it.
    pub(crate) fn extend_protection(&mut self, path: &str, kind: PathType, backend: &Arc<IngressBackend>) {
        let start = literal_start(path);
        let Some(reach) = start.trim_end_matches('/').len().checked_sub(1) else { return };
        let kind = if path.ends_with('/') { PathType::Prefix } else { kind };
        let guard = PathGuard { backend: Arc::clone(backend), reach, kind };
        self.guards_against_patterns
            .add(decode_for_patterns(path).0.trim_end_matches('/').to_ascii_lowercase(), guard.clone());
        if kind == PathType::ImplementationSpecific {
            self.guards.add(start, guard);
        }
    }

    /// Gives a rule its path in any case, decoded, and with or without a trailing slash. Many frameworks route
    /// all of these alike.
    pub(crate) fn guard_spellings(&mut self, path: &str, kind: PathType, backend: &Arc<IngressBackend>) {
        for spelling in [path, &decode_once(path)] {
            let start = normalize_path(spelling).trim_end_matches('/').to_ascii_lowercase();
            if start.is_empty() || start.len() > MAX_START_BYTES {
                continue;
            }
            let backend = Arc::clone(backend);
            if kind == PathType::Exact {
                let guard = PathGuard { backend, reach: start.len(), kind };
                self.guards.add(format!("{start}/"), guard.clone());
                self.guards.add(start, guard);
            } else {
                let guard = PathGuard { backend, reach: start.len() - 1, kind: PathType::Prefix };
                self.guards.add(start, guard);
            }
        }
    }

    /// Finds the backend for a path, which is given as it was sent and normalized.
    pub(crate) fn find(
        &self,
        sent: &str,
        path: &str,
        budget: &mut MatchBudget,
    ) -> Result<Option<&Arc<IngressBackend>>, ErrorReason> {
        if self.patterns.is_empty() {
            return Ok(self.find_without_patterns(path));
        }
        let decoded = decode_for_patterns(sent);
        let mut rule = match self.patterns.find(&decoded, self.find_plain(path), budget)? {
            Some(rule) if rule.backend.pattern.is_some() => rule,
            plain => return Ok(self.guard_or(path, plain)),
        };
        let refusal = self.guard_over_pattern(&decoded.0, rule).or_else(|| {
            // An endpoint that does not decode `%2F` may see a path without the pattern's start.
            if path.get(..rule.literal_length) != decoded.0.get(..rule.literal_length) {
                rule.literal_length = 0;
            }
            self.guard_over_pattern(path, rule)
        });
        Ok(refusal.or(Some(rule.backend)))
    }

    /// The prefix rule for `/`.
    pub(crate) fn root(&self) -> Option<&Arc<IngressBackend>> {
        self.find_without_patterns("")
    }

    pub(crate) fn find_without_patterns(&self, path: &str) -> Option<&Arc<IngressBackend>> {
        self.guard_or(path, self.find_plain(path))
    }

    /// The refusal that covers the whole of a pattern.
    pub(crate) fn refusal_of_pattern(&self, source: &str) -> Option<&Arc<IngressBackend>> {
        self.guard_over_pattern(&certain_start(source), self.patterns.get(source)?)
    }

    fn find_plain(&self, path: &str) -> Option<RuleCandidate<'_>> {
        let exact = self.exact.get(path).map(|slot| (EXACT_LENGTH, slot));
        let is_match = |(length, slot): &(usize, &RuleSlot)| {
            ends_element(&path[*length..]) || slot.0.as_ref().is_some_and(|rule| rule.is_character_prefix)
        };
        let may_follow = if self.has_character_prefixes { |_: &str| true } else { ends_element };
        let (length, slot) = exact.or_else(|| self.prefixes.matching(path, may_follow).find(is_match))?;
        Some(RuleCandidate::plain(length, slot.0.as_ref()?))
    }

    fn guard_or<'a>(
        &'a self,
        path: &str,
        rule: Option<RuleCandidate<'a>>,
    ) -> Option<&'a Arc<IngressBackend>> {
        self.guards.find(path, rule).or(rule.map(|rule| rule.backend))
    }

    fn guard_over_pattern(&self, path: &str, rule: RuleCandidate<'_>) -> Option<&Arc<IngressBackend>> {
        self.guards.find(path, Some(rule)).or_else(|| self.guards_against_patterns.find(path, Some(rule)))
    }

    /// The default backend, for requests that match no path.
    pub(crate) fn default_backend(&self) -> Option<&Arc<IngressBackend>> {
        self.default_backend.0.as_ref()
    }
}
