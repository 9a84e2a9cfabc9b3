//! Cell formats that the printer columns of several kinds share.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::field::Field;
use xebec_model::{condition, object};

use crate::resource::Column;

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

/// Prints a string, a number, a boolean or a list of strings; `<none>` if there is no value.
pub(super) fn cell<T>(object: &Object, field: Field<Object, T>) -> String {
    match field.json(object) {
        None | Some(Value::String(_)) => or_none(field.text(object)),
        Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(","),
        Some(other) => other.to_string(),
    }
}

/// The whole table of a kind that shows only when its objects were created.
pub(super) fn name_and_creation_time(object: &Object) -> Vec<Column> {
    let created = object::metadata::CREATION_TIMESTAMP.text(object);
    vec![Column::new("NAME", object.name()), Column::new("CREATED AT", created)]
}

/// Labels as `a=b,c=d`, or `<none>`.
pub(super) fn label_list<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    or_none(&LabelSelector::from_pairs(labels).to_string())
}

/// A kind or a resource with its group, such as `deployments.apps`.
pub(super) fn with_group(name: &str, group: &str) -> String {
    if group.is_empty() { name.to_owned() } else { format!("{name}.{group}") }
}

/// The first of these conditions that is true.
pub(super) fn true_condition(object: &Object, types: [&'static str; 3]) -> Option<&'static str> {
    types.into_iter().find(|kind| condition::is_true(object, kind))
}
