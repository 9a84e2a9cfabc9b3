//! The rules of one host. Exact paths match first, then the longest prefix of whole path elements,
//! then the default backend. A guard may come before any of them.

use std::collections::HashMap;
use std::sync::Arc;

use xebec_model::PathType;

use super::backend::IngressBackend;
use super::path_guard::{PathGuard, literal_start};
use super::path_normalization::normalize_path;
use super::prefix_map::PrefixMap;

/// An exact rule counts as longer than every pattern. Only the guard of a whole host reaches it.
const EXACT_LENGTH: usize = usize::MAX;

/// The rules of one host.
#[derive(Clone, Debug, Default)]
pub(super) struct HostRules {
    exact: HashMap<String, RuleSlot>,
    /// Backends by path without a trailing slash; `""` is `/`.
    prefixes: PrefixMap<RuleSlot>,
    /// Guards by the start of their paths, one for each namespace.
    guards: PrefixMap<Vec<PathGuard>>,
    default_backend: RuleSlot,
}

/// The backend that has won a rule.
#[derive(Clone, Debug, Default)]
struct RuleSlot(Option<Arc<IngressBackend>>);

impl RuleSlot {
    /// The first backend keeps the rule, and is returned. Only a refusal from its own namespace
    /// replaces it: whoever adds a protected copy of a rule wants it protected.
    fn claim(&mut self, backend: Arc<IngressBackend>) -> Option<Arc<IngressBackend>> {
        let is_replaced = |first: &IngressBackend| {
            backend.is_refused && !first.is_refused && backend.namespace == first.namespace
        };
        let winner = self.0.clone().filter(|first| !is_replaced(first));
        if winner.is_none() {
            self.0 = Some(backend);
        }
        winner
    }
}

impl HostRules {
    /// Adds a rule. If another backend keeps the same one, returns that.
    pub(super) fn add(
        &mut self,
        kind: PathType,
        path: &str,
        backend: Arc<IngressBackend>,
    ) -> Option<Arc<IngressBackend>> {
        let path = normalize_path(path);
        let entry = match kind {
            PathType::Exact => self.exact.entry(path.into_owned()),
            PathType::Prefix | PathType::ImplementationSpecific => {
                self.prefixes.entry(path.trim_end_matches('/').to_owned())
            }
        };
        entry.or_default().claim(backend)
    }

    /// Adds the default backend of the host. Returns an existing one, as `add` does.
    pub(super) fn add_default(&mut self, backend: Arc<IngressBackend>) -> Option<Arc<IngressBackend>> {
        self.default_backend.claim(backend)
    }

    /// Refuses the paths that a pattern may match.
    pub(super) fn guard_pattern(&mut self, pattern: &str, backend: Arc<IngressBackend>) {
        self.add_guard(literal_start(pattern), PathGuard { backend, reach: pattern.len() });
    }

    /// Refuses every path.
    pub(super) fn guard_host(&mut self, backend: Arc<IngressBackend>) {
        self.add_guard(String::new(), PathGuard { backend, reach: EXACT_LENGTH });
    }

    fn add_guard(&mut self, start: String, guard: PathGuard) {
        let guards = self.guards.entry(start).or_default();
        match guards.iter_mut().find(|other| other.backend.namespace == guard.backend.namespace) {
            Some(other) if other.reach < guard.reach => *other = guard,
            Some(_) => {}
            None => guards.push(guard),
        }
    }

    /// Finds the backend for a normalized path.
    pub(super) fn find(&self, path: &str) -> Option<&Arc<IngressBackend>> {
        let exact = self.exact.get(path).map(|slot| (EXACT_LENGTH, slot));
        let ends_element = |rest: &str| rest.is_empty() || rest.starts_with('/');
        let rule = exact.or_else(|| self.prefixes.matching(path, ends_element).next());
        let rule = rule.and_then(|(length, slot)| Some((length, slot.0.as_ref()?)));
        if !self.guards.is_empty() {
            let path = path.to_ascii_lowercase();
            let mut guards = self.guards.matching(&path, |_| true).flat_map(|(_, guards)| guards);
            if let Some(guard) =
                guards.find(|guard| rule.is_none_or(|(length, rule)| guard.overrides(length, rule)))
            {
                return Some(&guard.backend);
            }
        }
        rule.map(|(_, backend)| backend)
    }

    /// The default backend, for requests that match no path.
    pub(super) fn default_backend(&self) -> Option<&Arc<IngressBackend>> {
        self.default_backend.0.as_ref()
    }
}
