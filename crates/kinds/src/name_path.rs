//! Paths without positions, such as `spec.containers.image`. They pass through all items of a list, and `*` stands for
//! all keys of a map.

use serde_json::{Map, Value};
use xebec_api::object::Object;

const ANY_KEY: &str = "*";

/// All values at a path.
pub(crate) fn values_at<'a>(object: &'a Object, path: &[impl AsRef<str>]) -> Vec<&'a Value> {
    let mut parents = vec![object.as_map()];
    let mut values = Vec::new();
    for name in path {
        let entries = parents.into_iter().flatten().filter(|(key, _)| is_named(key, name.as_ref()));
        values = entries.map(|(_, value)| value).collect();
        let items = values
            .iter()
            .flat_map(|value| value.as_array().map_or(std::slice::from_ref(*value), Vec::as_slice));
        parents = items.filter_map(Value::as_object).collect();
    }
    values
}

/// Removes all values at a path.
pub(crate) fn remove_at(map: &mut Map<String, Value>, path: &[&str]) {
    match path {
        [] => {}
        [name] => map.retain(|key, _| !is_named(key, name)),
        [name, rest @ ..] => {
            for (_, value) in map.iter_mut().filter(|(key, _)| is_named(key, name)) {
                let items = match value {
                    Value::Array(items) => items.as_mut_slice(),
                    single => std::slice::from_mut(single),
                };
                items.iter_mut().filter_map(Value::as_object_mut).for_each(|item| remove_at(item, rest));
            }
        }
    }
}

fn is_named(key: &str, name: &str) -> bool {
    name == key || name == ANY_KEY
}
