//! The paths of a resource: its collection, its objects and their subresources.

// Unchecked keys in this file: OpenAPI.

use xebec_json::{Map, Value, json};

use super::body_type::BodyType;
use super::group_path;
use super::operations::Operation;
use crate::resource::Resource;
use crate::resource_table;

/// Adds the paths of a resource.
pub(super) fn add(paths: &mut Map, row: &Resource) {
    let own = BodyType::new(row, row.kind());
    let mut add_path = |path: &str, body: &BodyType, actions: &[&'static str]| {
        let mut item = path_item(path);
        for &action in actions {
            let operation = Operation { row, action, body };
            item[operation.method()] = operation.describe();
        }
        paths.insert(format!("/{}/{path}", group_path(row)), item);
    };
    let scope = if row.namespaced { "namespaces/{namespace}/" } else { "" };
    let collection = format!("{scope}{}", row.plural());
    if resource_table::is_review(row) {
        return add_path(&collection, &own, &["post"]);
    }
    if row.namespaced {
        add_path(row.plural(), &own, &["list"]);
    }
    if resource_table::is_metrics(row) {
        add_path(&collection, &own, &["list"]);
        return add_path(&format!("{collection}/{{name}}"), &own, &["get"]);
    }
    let actions: &[&str] =
        if row.has_deletecollection() { &["list", "post", "deletecollection"] } else { &["list", "post"] };
    add_path(&collection, &own, actions);
    add_path(&format!("{collection}/{{name}}"), &own, &["get", "put", "patch", "delete"]);
    for name in row.subresources {
        let other = BodyType::for_subresource(name);
        add_path(
            &format!("{collection}/{{name}}/{name}"),
            other.as_ref().unwrap_or(&own),
            subresource_actions(name),
        );
    }
}

fn subresource_actions(name: &str) -> &'static [&'static str] {
    match name {
        "binding" | "eviction" | "token" => &["post"],
        "finalize" => &["put"],
        "log" => &["get"],
        "attach" | "exec" | "portforward" | "proxy" => &["get", "post"],
        _ => &["get", "put", "patch"],
    }
}

/// A path with its parameters and no operations.
fn path_item(path: &str) -> Value {
    let names = path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let parameter =
        |name: &str| json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}});
    let parameters: Vec<Value> = names.map(parameter).collect();
    if parameters.is_empty() { json!({}) } else { json!({"parameters": parameters}) }
}
