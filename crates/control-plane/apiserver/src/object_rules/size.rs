//! The maximum size of an object, as it is sent and as it is stored.
//!
//! Defaults, admission and `managedFields` add to each item of a list, so the items are counted before
//! those run, and the bytes again afterwards. A stored object that exceeds a limit may be changed in
//! every way that does not enlarge it.

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::json_size::{ListItems, object_tree_bytes, text_bytes};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::MANAGED_FIELDS;

use crate::pipeline::AdmissionContext;

/// The maximum size of an object as JSON, as in Kubernetes.
const MAX_BYTES: usize = 3 * 512 * 1024;
/// What controllers and nodes may add to a stored object beyond the limit, so that the largest one still
/// gets its status.
const STATUS_ALLOWANCE_BYTES: usize = 256 << 10;
/// The maximum number of items in all lists of a built-in object.
const MAX_ITEMS: usize = 100_000;
/// The maximum number of those items that are maps, and so can get defaults.
const MAX_MAP_ITEMS: usize = 20_000;
/// The same for a custom object, such as a report with many findings.
const MAX_CUSTOM_MAP_ITEMS: usize = 100_000;

/// The longest escape is `\u0000`. A tree is measured faster than its text.
const MAX_TEXT_PER_TREE_BYTE: usize = 6;

const OWNERS_DROPPED: &str = "metadata.managedFields was dropped: with it, the object is too large to store";

/// Checks an object that is never stored.
pub(crate) fn check_unstored(object: &Object) -> Result<(), ApiError> {
    check_limit("bytes", bytes(object), MAX_BYTES, || 0)
}

/// Checks an object before anything is added to it.
pub(crate) fn check_sent(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    check_bytes(admission, "bytes", new, old)?;
    // A status has lists too.
    if old.is_some() && is_component(admission) {
        return Ok(());
    }
    let count = |object: &Object| ListItems::count(object.as_map().values());
    let items = count(new);
    let stored = || old.map(count).unwrap_or_default();
    if admission.target.row.custom.is_some() {
        return check_limit("maps in its lists", items.maps, MAX_CUSTOM_MAP_ITEMS, || stored().maps);
    }
    check_limit("maps in its lists", items.maps, MAX_MAP_ITEMS, || stored().maps)?;
    check_limit("items in its lists", items.all, MAX_ITEMS, || stored().all)
}

/// Checks the object to store. As in Kubernetes, it loses its field owners if it fits only without
/// them, unless the write is an apply, which depends on them.
pub(crate) fn fit_stored(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
    is_apply: bool,
) -> Result<(), ApiError> {
    let check = |new: &Object| check_bytes(admission, "bytes with its defaults and field owners", new, old);
    let Err(error) = check(new) else { return Ok(()) };
    if is_apply || MANAGED_FIELDS.remove(new).is_none() || check(new).is_err() {
        return Err(error);
    }
    admission.ctx.warnings.add(OWNERS_DROPPED);
    Ok(())
}

fn check_bytes(
    admission: &AdmissionContext<'_>,
    unit: &str,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    if object_tree_bytes(new) * MAX_TEXT_PER_TREE_BYTE <= MAX_BYTES {
        return Ok(());
    }
    let allowed =
        |old: &Object| bytes(old) + if is_component(admission) { STATUS_ALLOWANCE_BYTES } else { 0 };
    check_limit(unit, bytes(new), MAX_BYTES, || old.map_or(0, allowed))
}

/// Whether one of the leader's loops or a node writes.
fn is_component(admission: &AdmissionContext<'_>) -> bool {
    admission.ctx.fence.is_some() || admission.ctx.user.node().is_some()
}

/// `stored` returns the count that the stored object allows. It is called only for a count over the limit.
fn check_limit(
    unit: &str,
    count: usize,
    limit: usize,
    stored: impl FnOnce() -> usize,
) -> Result<(), ApiError> {
    if count <= limit || count <= stored() {
        return Ok(());
    }
    Err(bad_request(format!("the object has {count} {unit}; the limit is {limit}")))
}

fn bytes(object: &Object) -> usize {
    text_bytes(object.as_map())
}
