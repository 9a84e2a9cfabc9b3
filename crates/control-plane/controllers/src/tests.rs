//! The simulated cluster that all tests use, and the tests of all controllers together.

mod all_controllers;
mod cluster;
mod custom_kinds;
mod event_cost;
mod plan_size;

use xebec_apimachinery::object::Object;
use xebec_json::Value;

pub(crate) use cluster::TestCluster;

/// A count in the status, 0 if absent. Tests spell out field names so that they do not depend on
/// the model.
pub(crate) fn status_count(object: &Object, field: &str) -> i64 {
    object.get(&["status", field]).and_then(Value::as_i64).unwrap_or_default()
}
