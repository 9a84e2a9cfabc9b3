//! The paths of a resource: its collection, its objects and their subresources.

use serde_json::{Map, Value, json};
use xebec_schema::schema_table::{self, GroupVersionKind};

use super::GroupVersion;
use super::operations::{BodyType, Operation};
use crate::resource::Resource;

/// Adds the paths of a resource.
pub(super) fn add(paths: &mut Map<String, Value>, row: &'static Resource) {
    let base = format!("/{}", GroupVersion::from_resource(row).path());
    let body = BodyType::for_kind(&row.api_version(), row.kind());
    let list = Operation { action: "list", body };
    let namespace_segment = if row.namespaced { "/namespaces/{namespace}" } else { "" };
    let collection = format!("{base}{namespace_segment}/{}", row.plural());
    if row.namespaced {
        let all_namespaces = path_item(&[], &[("get", list)]);
        paths.insert(format!("{base}/{}", row.plural()), all_namespaces);
    }
    let namespace: &[&str] = if row.namespaced { &["namespace"] } else { &[] };
    let collection_operations = [
        ("get", list),
        ("post", Operation { action: "post", body }),
        ("delete", Operation { action: "deletecollection", body }),
    ];
    let collection_operations =
        if row.has_deletecollection() { &collection_operations[..] } else { &collection_operations[..2] };
    paths.insert(collection.clone(), path_item(namespace, collection_operations));
    let names = [namespace, &["name"]].concat();
    let object = format!("{collection}/{{name}}");
    let object_operations =
        ["get", "put", "patch", "delete"].map(|verb| (verb, Operation { action: verb, body }));
    paths.insert(object.clone(), path_item(&names, &object_operations));
    for subresource in row.subresources {
        let (verbs, body) = subresource_operations(subresource, body);
        let operations: Vec<(&str, Operation)> =
            verbs.iter().map(|verb| (*verb, Operation { action: verb, body })).collect();
        paths.insert(format!("{object}/{subresource}"), path_item(&names, &operations));
    }
}

/// The actions and the body of a subresource.
fn subresource_operations(name: &str, object_body: BodyType) -> (&'static [&'static str], BodyType) {
    let body = |(version, kind)| BodyType::for_kind(version, kind);
    match (name, other_body(name)) {
        ("scale", Some(other)) => (&["get", "put", "patch"], body(other)),
        (_, Some(other)) => (&["post"], body(other)),
        ("status" | "approval" | "ephemeralcontainers", None) => (&["get", "put", "patch"], object_body),
        ("finalize", None) => (&["put"], object_body),
        ("log", None) => (&["get"], object_body),
        (_, None) => (&["get", "post"], object_body),
    }
}

/// The kind of a subresource's body, if it differs from the object's.
fn other_body(subresource: &str) -> Option<(&'static str, &'static str)> {
    Some(match subresource {
        "scale" => ("autoscaling/v1", "Scale"),
        "binding" => ("v1", "Binding"),
        "eviction" => ("policy/v1", "Eviction"),
        "token" => ("authentication.k8s.io/v1", "TokenRequest"),
        _ => return None,
    })
}

/// The additional kinds that the subresources use.
pub(super) fn bodies(row: &Resource) -> impl Iterator<Item = (&'static str, &'static str)> {
    row.subresources.iter().filter_map(|name| other_body(name))
}

fn path_item(names: &[&str], operations: &[(&str, Operation)]) -> Value {
    let parameter =
        |name: &&str| json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}});
    let mut item = Map::new();
    if !names.is_empty() {
        item.insert("parameters".into(), names.iter().map(parameter).collect());
    }
    item.extend(operations.iter().map(|(verb, operation)| ((*verb).to_owned(), operation.describe())));
    Value::Object(item)
}

impl BodyType {
    fn for_kind(api_version: &str, kind: &str) -> Self {
        let schema = schema_table::for_kind(api_version, kind).expect("every resource has a schema");
        let is_kind = |gvk: &&GroupVersionKind| gvk.kind == kind;
        let kind = schema.kinds.iter().find(is_kind).copied().expect("the type was looked up by this kind");
        Self { name: schema.name, kind }
    }
}
