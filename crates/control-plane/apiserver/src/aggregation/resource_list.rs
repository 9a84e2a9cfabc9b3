//! Converts the `APIResourceList` of a remote server to the form of aggregated discovery.
//!
//! Only values of the right type carry over: one wrong value would make all of discovery unreadable.

#![allow(clippy::disallowed_methods, reason = "the schema table lacks the types of discovery")]

use std::collections::BTreeMap;

use xebec_json::{Value, json};

/// Adapters for custom metrics list thousands of resources. More are left out.
const MAX_RESOURCES: usize = 20_000;

/// The resources of a list, each with its subresources.
pub(super) fn aggregated(list: &Value, group: &str, version: &str) -> Vec<Value> {
    let mut resources = BTreeMap::new();
    for entry in items(&list["resources"]).take(MAX_RESOURCES) {
        let text = |key: &str| entry[key].as_str().filter(|text| !text.is_empty());
        let texts = |key: &str| items(&entry[key]).filter_map(Value::as_str).collect::<Value>();
        let Some(name) = text("name") else { continue };
        let (name, subresource) = name.split_once('/').unwrap_or((name, ""));
        let kind = json!({"group": text("group").unwrap_or(group), "version": text("version").unwrap_or(version),
            "kind": text("kind").unwrap_or_default()});
        let scope = if entry["namespaced"] == true { "Namespaced" } else { "Cluster" };
        // Clients skip a parent without a kind, and keep its subresources.
        let resource = resources.entry(name).or_insert_with(
            || json!({"resource": name, "scope": scope, "responseKind": {}, "verbs": [], "subresources": []}),
        );
        if subresource.is_empty() {
            resource["responseKind"] = kind;
            resource["singularResource"] = text("singularName").unwrap_or_default().into();
            for key in ["verbs", "shortNames", "categories"] {
                resource[key] = texts(key);
            }
        } else if let Some(subresources) = resource["subresources"].as_array_mut() {
            subresources
                .push(json!({"subresource": subresource, "responseKind": kind, "verbs": texts("verbs")}));
        }
    }
    resources.into_values().collect()
}

/// The plural in an entry of aggregated discovery, if the kind is namespaced and can be deleted.
pub(super) fn deletable_plural(resource: &Value) -> Option<String> {
    let plural = resource["resource"].as_str()?;
    let is_deletable = resource["verbs"].as_array()?.iter().any(|verb| verb == "delete");
    (is_deletable && resource["scope"] == "Namespaced").then(|| plural.to_owned())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
