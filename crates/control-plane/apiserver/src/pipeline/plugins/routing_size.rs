//! Bounds the large Services and Ingresses of a namespace. The system pods of every node keep them decoded,
//! where an item of a list takes many times its JSON.
//!
//! Small objects are not counted, so their writes read no others. Only growth is refused.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::json_size::ListItems;
use xebec_apimachinery::object::Object;
use xebec_model::object;

use crate::long_work;
use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

const ROUTED_RESOURCES: [&str; 2] = ["services", "networking.k8s.io/ingresses"];
/// An object with more list items in its spec is large.
const MAX_SMALL_ITEMS: usize = 100;
/// The limit for the items of all large objects of one resource.
const MAX_ITEMS_PER_NAMESPACE: usize = 50_000;

pub(crate) fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let namespace = new.namespace();
    if !ROUTED_RESOURCES.iter().any(|resource| row.storage_name() == *resource) {
        return Ok(());
    }
    let growth = counted_items(new).saturating_sub(old.map_or(0, counted_items));
    if growth == 0 {
        return Ok(());
    }
    let stored = lookup::list(admission.state, row.storage_name(), Some(namespace));
    // A small request can get here, and the namespace can be large.
    let used: usize = long_work::run(true, || stored.map(|it| counted_items(&it)).sum());
    if used + growth <= MAX_ITEMS_PER_NAMESPACE {
        return Ok(());
    }
    let detail = format!(
        "the large {} of namespace {namespace:?} would have {} list items, such as ports or paths, and the limit is \
         {MAX_ITEMS_PER_NAMESPACE}: remove unused ones, or use another namespace",
        row.plural(),
        used + growth
    );
    Err(forbidden(row, new.name(), &detail))
}

fn counted_items(object: &Object) -> usize {
    let items = ListItems::count(object::SPEC.json(object)).all;
    if items > MAX_SMALL_ITEMS { items } else { 0 }
}
