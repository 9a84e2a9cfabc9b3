//! Serves the kinds of CustomResourceDefinitions. Each master compiles its own [`KindRegistry`] from the
//! state that it has applied.
//!
//! ```text
//!  stored ─► prune, default ─► convert ─► the request's version ─► admission, validation
//!     ▲                                                                   │
//!     └──────────── prune, default ◄─ convert to the storage version ◄────┘
//! ```

mod conversion;
pub(crate) mod custom_storage;
pub(crate) mod schema_rules;

use std::sync::Arc;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_kinds::custom::{CustomKind, DEFINITIONS, SchemaSource};
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_state::State;

use crate::Store;
use crate::clock::IdGenerator;
use crate::compilation_cache::CompilationCache;
use crate::outbound::Outbound;
use crate::store::codec;

/// Looks up the kinds that the cluster serves, and converts objects between their versions.
pub struct ServedKinds {
    store: Arc<dyn Store>,
    ids: Arc<dyn IdGenerator>,
    outbound: Arc<Outbound>,
    compiled: CompilationCache<KindRegistry>,
}

impl ServedKinds {
    pub(crate) fn new(store: Arc<dyn Store>, ids: Arc<dyn IdGenerator>, outbound: Arc<Outbound>) -> Self {
        Self { store, ids, outbound, compiled: CompilationCache::default() }
    }

    /// The kinds of a state. The result is the same `Arc` until a definition changes.
    pub(crate) fn registry(&self, state: &State) -> Arc<KindRegistry> {
        self.compiled.get(state, &[DEFINITIONS], |previous| compile(state, previous))
    }

    /// Looks up the target of a request. Requests for built-in kinds never wait for the registry.
    pub(crate) async fn find_target<T>(
        &self,
        find: impl Fn(&KindRegistry) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        match find(&KindRegistry::default()) {
            Err(error) if error.reason == Reason::NotFound => self.find_in_kinds(find).await,
            found => found,
        }
    }

    /// Looks something up in the registry. A miss counts only after a barrier, since this master may
    /// not have applied a new definition yet.
    pub(crate) async fn find_in_kinds<T>(
        &self,
        find: impl Fn(&KindRegistry) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        match find(&self.registry(&self.store.state())) {
            Err(error) if error.reason == Reason::NotFound => {}
            found => return found,
        }
        self.store.barrier().await?;
        find(&self.registry(&self.store.state()))
    }

    /// Whether the definition of `row` is gone in `state`, or serves its objects differently.
    pub(crate) fn is_outdated(&self, state: &State, row: &Resource) -> bool {
        row.custom.as_ref().is_some_and(|custom| {
            let kinds = self.registry(state);
            let current = kinds.custom_kind(row.group(), row.plural());
            current.is_none_or(|current| current.definition().fingerprint != custom.definition.fingerprint)
        })
    }
}

/// Compiles the changed definitions, and takes the others from the `previous` registry.
fn compile(state: &State, previous: Option<&KindRegistry>) -> KindRegistry {
    let kinds = state.list(DEFINITIONS, None).filter_map(|(_, name, entry)| {
        match previous.and_then(|previous| previous.by_definition(name)) {
            Some(kind) if kind.definition().revision == entry.revision => Some(kind.clone()),
            _ => CustomKind::from_definition(
                &codec::decode(entry).ok()?,
                Some(SchemaSource { stored: &entry.value, compiler: schema_rules::compile }),
            ),
        }
    });
    kinds.collect()
}
