//! The maximum nesting depth of an object.
//!
//! serde_json, here and in clients, reads 127 levels, and much code recurses over values. The limit
//! of 100 leaves room for wrappers: `managedFields` adds a level for each step of a field's path
//! and starts five levels below the root, and lists and watch events nest their objects three
//! levels deep.

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::Value;

/// The maximum number of nested lists and maps, including the object's own map.
pub(crate) const MAX_LEVELS: usize = 100;

/// Rejects an object that is nested too deeply.
///
/// # Errors
/// `BadRequest`.
pub(crate) fn check(object: &Object) -> Result<(), ApiError> {
    if object.as_map().values().any(|value| exceeds(value, MAX_LEVELS - 1)) {
        Err(too_deep())
    } else {
        Ok(())
    }
}

/// Whether a value has more than `levels` nested lists and maps. Recurses no deeper than that.
pub(crate) fn exceeds(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| exceeds(item, levels - 1)),
        Value::Object(map) => levels == 0 || map.values().any(|value| exceeds(value, levels - 1)),
        _ => false,
    }
}

/// The error for an object that is nested too deeply.
pub(crate) fn too_deep() -> ApiError {
    bad_request(format!("the object is nested more than {MAX_LEVELS} levels deep"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::json;

    #[test]
    fn depth_counts_lists_and_maps() {
        for (value, levels) in
            [(json!("a"), 0), (json!([]), 1), (json!({"a": 1}), 1), (json!({"a": [1, {"b": []}]}), 4)]
        {
            assert!(!exceeds(&value, levels), "{value}");
            assert!(levels == 0 || exceeds(&value, levels - 1), "{value}");
        }
        let nested = |levels| (1..levels).fold(json!({}), |inner, _| json!({"a": inner}));
        let object = |levels| Object::from_json(nested(levels).to_string().as_bytes()).expect("an object");
        assert_eq!(check(&object(MAX_LEVELS)), Ok(()));
        let refused = check(&object(MAX_LEVELS + 1)).expect_err("too deep");
        assert_eq!(refused.message, "the object is nested more than 100 levels deep");
    }
}
