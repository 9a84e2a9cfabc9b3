//! The rules of one host. Exact paths match first, then the longest prefix of whole path elements,
//! then the default backend.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use super::backend::IngressBackend;
use super::path_normalization::normalize_path;

/// How a rule's path is matched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PathType {
    Exact,
    /// Also used for `ImplementationSpecific`.
    Prefix,
}

/// The Ingress of a rule as `namespace/name`.
type IngressOwner = Arc<str>;

/// The rules of one host.
#[derive(Clone, Debug, Default)]
pub(super) struct HostRules {
    exact: HashMap<String, (Arc<IngressBackend>, IngressOwner)>,
    /// Backends by path without a trailing slash; `""` is `/`.
    prefixes: HashMap<String, (Arc<IngressBackend>, IngressOwner)>,
    /// The number of elements of the longest prefix, which bounds the work per request.
    max_depth: usize,
    default_backend: Option<(Arc<IngressBackend>, IngressOwner)>,
}

impl HostRules {
    /// Adds a rule. If another Ingress already has the same one, keeps that and returns its owner.
    pub(super) fn add(
        &mut self,
        kind: PathType,
        path: &str,
        backend: Arc<IngressBackend>,
        owner: &IngressOwner,
    ) -> Option<IngressOwner> {
        let path = &*normalize_path(path);
        let (map, path) = match kind {
            PathType::Exact => (&mut self.exact, path),
            PathType::Prefix => (&mut self.prefixes, path.trim_end_matches('/')),
        };
        self.max_depth = self.max_depth.max(path.matches('/').count());
        match map.entry(path.to_owned()) {
            Entry::Occupied(first) => Some(Arc::clone(&first.get().1)),
            Entry::Vacant(entry) => {
                entry.insert((backend, Arc::clone(owner)));
                None
            }
        }
    }

    /// Adds the default backend of the host. Returns the owner of an existing one, as `add` does.
    pub(super) fn add_default(
        &mut self,
        backend: Arc<IngressBackend>,
        owner: &IngressOwner,
    ) -> Option<IngressOwner> {
        match &self.default_backend {
            Some((_, first)) => Some(Arc::clone(first)),
            None => {
                self.default_backend = Some((backend, Arc::clone(owner)));
                None
            }
        }
    }

    /// Finds the backend for a path in any spelling.
    pub(super) fn find(&self, path: &str) -> Option<&Arc<IngressBackend>> {
        let path = &*normalize_path(path);
        let exact = self.exact.get(path).or_else(|| self.longest_prefix(path));
        exact.map(|(backend, _)| backend)
    }

    fn longest_prefix(&self, path: &str) -> Option<&(Arc<IngressBackend>, IngressOwner)> {
        // Elements beyond the longest prefix cannot match.
        let mut prefix = match path.match_indices('/').nth(self.max_depth) {
            Some((end, _)) => &path[..end],
            None => path.trim_end_matches('/'),
        };
        loop {
            if let Some(found) = self.prefixes.get(prefix) {
                return Some(found);
            }
            prefix = &prefix[..prefix.rfind('/')?];
        }
    }

    /// The default backend, for requests that match no path.
    pub(super) fn default_backend(&self) -> Option<&Arc<IngressBackend>> {
        self.default_backend.as_ref().map(|(backend, _)| backend)
    }
}
