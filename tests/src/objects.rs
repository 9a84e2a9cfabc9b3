//! Accessors for API objects in JSON, as `xctl` and `kubectl` print them.

use xebec_json::Value;

/// Returns the objects of a list.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list["items"].as_array().into_iter().flatten()
}

/// Returns the status condition of the given type, or `null` if the object has none.
#[must_use]
pub fn condition<'a>(object: &'a Value, condition_type: &str) -> &'a Value {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|condition| condition["type"] == condition_type).unwrap_or(&Value::Null)
}

/// Whether the object's `Ready` condition is true.
#[must_use]
pub fn is_ready(object: &Value) -> bool {
    condition(object, "Ready")["status"] == "True"
}
