//! Cell formats that the printer columns of several kinds share.

use serde_json::Value;
use xebec_api::object::Object;

/// The maximum number of items in a cell. The rest is shown as a count.
const MAX_ITEMS: usize = 3;

/// The text, or `<none>` if it is empty.
pub(super) fn or_none(text: &str) -> String {
    if text.is_empty() { "<none>" } else { text }.to_owned()
}

/// A list as `a,b,c + 2 more...`, or `placeholder` if it is empty.
pub(super) fn truncated_list(items: impl Iterator<Item = String>, placeholder: &str) -> String {
    let items: Vec<String> = items.collect();
    truncated_list_of(items.len(), items.into_iter(), placeholder)
}

/// Like [`truncated_list`], for `count` items of which only the printed ones are made.
pub(super) fn truncated_list_of(
    count: usize,
    items: impl Iterator<Item = String>,
    placeholder: &str,
) -> String {
    let printed = items.take(MAX_ITEMS).collect::<Vec<_>>().join(",");
    match count {
        0 => placeholder.to_owned(),
        1..=MAX_ITEMS => printed,
        count => format!("{printed} + {} more...", count - MAX_ITEMS),
    }
}

/// Prints a string, a number or a list of strings; `<none>` if there is no value. In a list of maps,
/// the path continues in the first item.
pub(super) fn cell(object: &Object, path: &[&str]) -> String {
    let mut value = object.as_map().get(path[0]);
    for key in &path[1..] {
        value = match value {
            Some(Value::Array(items)) => items.first().and_then(|item| item.get(key)),
            other => other.and_then(|value| value.get(key)),
        };
    }
    match value {
        None | Some(Value::Null) => "<none>".to_owned(),
        Some(Value::String(text)) if text.is_empty() => "<none>".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(Value::Array(items)) => {
            items.iter().filter_map(Value::as_str).map(abbreviated).collect::<Vec<_>>().join(",")
        }
        Some(other) => other.to_string(),
    }
}

/// The short form of an access mode.
fn abbreviated(text: &str) -> &str {
    match text {
        "ReadWriteOnce" => "RWO",
        "ReadOnlyMany" => "ROX",
        "ReadWriteMany" => "RWX",
        "ReadWriteOncePod" => "RWOP",
        other => other,
    }
}
