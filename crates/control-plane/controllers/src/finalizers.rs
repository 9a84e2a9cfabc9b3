//! Adds and removes finalizers. A controller changes only its own, and the others keep their order.

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::FINALIZERS;

/// Whether an object has this finalizer.
pub(crate) fn has_finalizer(object: &Object, finalizer: &str) -> bool {
    FINALIZERS.get(object).contains(finalizer)
}

/// The object with this finalizer as its last.
pub(crate) fn with_finalizer(object: &Object, finalizer: &str) -> Object {
    let mut changed = without_finalizer(object, finalizer);
    FINALIZERS.push(&mut changed, finalizer);
    changed
}

/// The object without this finalizer.
pub(crate) fn without_finalizer(object: &Object, finalizer: &str) -> Object {
    let others = FINALIZERS.get(object).filter(|other| *other != finalizer);
    let mut changed = object.clone();
    FINALIZERS.set_or_omit(&mut changed, others.collect::<Vec<_>>());
    changed
}
