//! Paths without positions, such as `spec.containers.image`. They pass through all items of a list, and `*` stands for
//! all keys of a map.

use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};

const ANY_KEY: &str = "*";

/// All values at a path.
pub(crate) fn values_at<'a>(object: &'a Object, path: &[impl AsRef<str>]) -> Vec<&'a Value> {
    let mut values = Vec::new();
    collect_at(object.as_map(), path, &mut values);
    values
}

#[allow(clippy::disallowed_methods, reason = "the names come from tables")]
fn collect_at<'a>(map: &'a Map, path: &[impl AsRef<str>], values: &mut Vec<&'a Value>) {
    let [name, rest @ ..] = path else { return };
    let enter = |value: &'a Value| {
        if rest.is_empty() {
            return values.push(value);
        }
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        for item in items.iter().filter_map(Value::as_object) {
            collect_at(item, rest, values);
        }
    };
    match name.as_ref() {
        ANY_KEY => map.values().for_each(enter),
        name => map.get(name).into_iter().for_each(enter),
    }
}

/// Removes all values at a path.
pub(crate) fn remove_at(map: &mut Map, path: &[&str]) {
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
