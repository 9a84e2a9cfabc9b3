//! Keeps a panic to the object that causes it. Otherwise the leader's loops would restart, meet that object
//! again, and serve nobody. The panic hook has logged the place.

use std::panic::{AssertUnwindSafe, catch_unwind};

use futures::FutureExt as _;
use xebec_apimachinery::object::Object;

/// Runs the work of `component` on an object. `None` if it panics.
pub(super) fn contain<T>(component: &str, object: &Object, work: impl FnOnce() -> T) -> Option<T> {
    let result = catch(work);
    if result.is_none() {
        let kind = object.kind();
        let namespace = object.namespace();
        let name = object.name();
        tracing::error!(component, kind, namespace, name, "panicked on an object; skipping it");
    }
    result
}

/// `None` if the work panics.
pub(super) fn catch<T>(work: impl FnOnce() -> T) -> Option<T> {
    catch_unwind(AssertUnwindSafe(work)).ok()
}

/// `None` if the work panics.
pub(super) async fn catch_async<T>(work: impl Future<Output = T>) -> Option<T> {
    AssertUnwindSafe(work).catch_unwind().await.ok()
}
