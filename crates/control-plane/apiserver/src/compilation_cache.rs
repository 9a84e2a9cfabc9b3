//! [`CompilationCache`]: keeps a value that is derived from stored objects until they change.

use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwapOption;
use xebec_state::State;

/// Caches what is compiled from the objects of some resources, such as the rules of all roles.
pub(crate) struct CompilationCache<T> {
    latest: ArcSwapOption<Compilation<T>>,
    /// Held while compiling, so that concurrent requests share one result.
    compiling: Mutex<()>,
}

struct Compilation<T> {
    /// The revision of the last change to the source objects.
    changed_at: u64,
    value: Arc<T>,
}

impl<T> Default for CompilationCache<T> {
    fn default() -> Self {
        Self { latest: ArcSwapOption::empty(), compiling: Mutex::default() }
    }
}

impl<T> CompilationCache<T> {
    /// The value for `state`. `compile` runs only if objects of `resources` differ from those of the
    /// cached value, and gets that value so that it can reuse the parts that did not change.
    pub(crate) fn get(
        &self,
        state: &State,
        resources: &[&str],
        compile: impl FnOnce(Option<&T>) -> T,
    ) -> Arc<T> {
        let changed_at = resources.iter().map(|resource| state.changed_at(resource)).max().unwrap_or(0);
        if let Some(value) = self.cached(changed_at) {
            return value;
        }
        let _compiling = self.compiling.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = self.cached(changed_at) {
            return value;
        }
        let latest = self.latest.load_full();
        let value = Arc::new(compile(latest.as_ref().map(|latest| &*latest.value)));
        // A request that still holds an older state must not evict the newer value.
        if latest.is_none_or(|latest| latest.changed_at < changed_at) {
            self.latest.store(Some(Arc::new(Compilation { changed_at, value: value.clone() })));
        }
        value
    }

    fn cached(&self, changed_at: u64) -> Option<Arc<T>> {
        let latest = self.latest.load();
        latest.as_ref().filter(|latest| latest.changed_at == changed_at).map(|latest| latest.value.clone())
    }
}
