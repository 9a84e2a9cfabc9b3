//! Reads fields of JSON that may be invalid. A field of another type counts as missing.

use serde_json::Value;
use xebec_api::object::Object;

pub(crate) fn top_level<'a>(object: &'a Object, name: &str) -> &'a Value {
    object.get(&[name]).unwrap_or(&Value::Null)
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn texts(list: &Value) -> Vec<String> {
    items(list).map(|item| text(item).to_owned()).collect()
}
