//! Maintains objects that the cluster itself defines: creates missing ones and corrects changed
//! fields. Fields that defaulting or other writers added are kept.

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{endpoints, service};

use crate::plan::Plan;
use crate::view::ClusterView;

/// Creates an object from a JSON literal.
pub(crate) fn object(value: Value) -> Object {
    match value {
        Value::Object(map) => Object::from_map(map),
        other => unreachable!("a literal object is a map: {other}"),
    }
}

/// Creates `desired`, or merges it into the stored object.
pub(crate) fn ensure(view: &dyn ClusterView, resource: &str, desired: Object, plan: &mut Plan) {
    match view.get(resource, desired.namespace(), desired.name()) {
        None => plan.create(desired),
        Some(stored) if stored.is_terminating() => {}
        Some(stored) => plan.update(&stored, merged(&stored, desired)),
    }
}

pub(crate) fn merged(stored: &Object, desired: Object) -> Object {
    let mut kept = stored.clone();
    // One more key would leave the Service without pods.
    if desired.kind() == "Service" && service::spec::SELECTOR.is_set(&desired) {
        service::spec::SELECTOR.remove(&mut kept);
    }
    // A merge would leave an address both ready and not ready.
    if desired.kind() == "Endpoints" {
        endpoints::SUBSETS.remove(&mut kept);
    }
    let mut value = kept.into_value();
    merge_value(&mut value, desired.into_value());
    object(value)
}

/// Merges maps by key, and lists of equal length by element, so that defaults in them are kept.
/// Other values are replaced.
fn merge_value(stored: &mut Value, desired: Value) {
    match (stored, desired) {
        (Value::Object(stored), Value::Object(desired)) => {
            for (key, value) in desired {
                merge_value(stored.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(stored), Value::Array(desired)) if stored.len() == desired.len() => {
            stored.iter_mut().zip(desired).for_each(|(stored, desired)| merge_value(stored, desired));
        }
        (stored, desired) => *stored = desired,
    }
}
