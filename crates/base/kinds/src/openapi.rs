//! OpenAPI documents: the schemas and paths of each group and version, generated from the schema
//! table and the registry of kinds.
//!
//! This module is pure and returns values. The server encodes, hashes and caches them.

// Unchecked keys in this file: OpenAPI.

#![allow(clippy::disallowed_methods, reason = "OpenAPI documents are not objects")]

mod body_type;
mod components;
mod metrics_schema;
mod operations;
mod paths;
mod v2_document;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use xebec_apimachinery::release;
use xebec_json::{Map, Value, json};

use crate::registry::KindRegistry;
use crate::resource::Resource;
use crate::resource_table;

/// The resources to describe, by the path of their group and version, such as `api/v1` or `apis/apps/v1`.
#[must_use]
pub fn resources_by_path(kinds: &KindRegistry) -> BTreeMap<String, Vec<Arc<Resource>>> {
    let mut resources: BTreeMap<String, Vec<Arc<Resource>>> = BTreeMap::new();
    for row in kinds.all_versions().chain(resource_table::reviews()).chain(resource_table::metrics()) {
        resources.entry(group_path(row)).or_default().push(row.clone());
    }
    resources
}

fn group_path(row: &Resource) -> String {
    format!("{}/{}", if row.group().is_empty() { "api" } else { "apis" }, row.api_version())
}

/// The OpenAPI 3 document of these resources.
#[must_use]
pub fn v3(rows: &[Arc<Resource>]) -> Value {
    let mut paths = Map::new();
    rows.iter().for_each(|row| paths::add(&mut paths, row));
    let mut document = json!({"openapi": "3.0.0", "info": info()});
    document["paths"] = paths.into();
    document["components"]["schemas"] = components::for_resources(rows).into();
    document
}

/// An OpenAPI 2 document whose paths and definitions are already encoded. As one tree, it would take hundreds
/// of megabytes.
#[derive(Serialize)]
pub struct V2Document<T> {
    /// All other members.
    #[serde(flatten)]
    pub head: Value,
    /// The operations by their path.
    pub paths: BTreeMap<String, T>,
    /// The schemas by their name.
    pub definitions: BTreeMap<String, T>,
}

/// The OpenAPI 2 document of these resources, with the schemas of other servers' OpenAPI 3 documents.
/// Of schemas with one name, a built-in one comes first, and that of another server last.
pub fn v2<T>(
    rows: &[Arc<Resource>],
    remote_documents: impl Iterator<Item = Value>,
    encode_path: fn(&Value) -> T,
    encode_schema: fn(&Value) -> T,
) -> V2Document<T> {
    let (custom, built_in): (Vec<_>, Vec<_>) = rows.iter().cloned().partition(|row| row.custom.is_some());
    let own = built_in.chunk_by(|a, b| a.group() == b.group()).chain(custom.chunks(1)).map(v3);
    let remote = remote_documents.map(|remote| {
        let schemas = remote["components"]["schemas"].as_object().into_iter().flatten();
        let schemas: BTreeMap<_, _> = schemas.filter(|(_, schema)| schema.is_object()).collect();
        json!({"components": {"schemas": schemas}})
    });
    let mut paths = BTreeMap::new();
    let mut definitions = BTreeMap::new();
    for part in own.chain(remote).map(v2_document::convert) {
        for (key, encoded, encode) in
            [("paths", &mut paths, encode_path), ("definitions", &mut definitions, encode_schema)]
        {
            for (name, value) in part[key].as_object().into_iter().flatten() {
                encoded.entry(name.to_string()).or_insert_with(|| encode(value));
            }
        }
    }
    V2Document { head: json!({"swagger": "2.0", "info": info()}), paths, definitions }
}

fn info() -> Value {
    json!({"title": "Kubernetes", "version": format!("v1.{}", release::MINOR)})
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use expect_test::expect;
    use xebec_json::Value;

    use super::*;

    fn document(path: &str) -> Value {
        v3(&resources_by_path(&KindRegistry::default())[path])
    }

    #[test]
    fn every_resource_is_described() {
        let paths: Vec<String> = resources_by_path(&KindRegistry::default()).into_keys().collect();
        assert_eq!(
            paths[..3],
            ["api/v1", "apis/admissionregistration.k8s.io/v1", "apis/apiextensions.k8s.io/v1"]
        );
        for row in resource_table::all() {
            let document = document(&group_path(row));
            let namespace_segment = if row.namespaced { "/namespaces/{namespace}" } else { "" };
            let path = format!("/{}{namespace_segment}/{}/{{name}}", group_path(row), row.plural());
            let patch = &document["paths"][&path]["patch"];
            let kind = json!({"group": row.group(), "version": row.version(), "kind": row.kind()});
            assert_eq!(patch["x-kubernetes-group-version-kind"], kind, "{path}");
            let schemas = document["components"]["schemas"].as_object().expect("schemas");
            let matching = schemas.values().filter(|schema| {
                schema["x-kubernetes-group-version-kind"]
                    .as_array()
                    .is_some_and(|kinds| kinds.contains(&kind))
            });
            assert_eq!(matching.count(), 1, "{path}");
        }
    }

    #[test]
    fn metrics_are_described_as_read_only() {
        let document = document("apis/metrics.k8s.io/v1beta1");
        let nodes = document["paths"]["/apis/metrics.k8s.io/v1beta1/nodes"].as_object().expect("a path");
        assert!(nodes.keys().eq(["get"]));
        let pod = &document["components"]["schemas"]["io.k8s.metrics.v1beta1.PodMetrics"];
        assert_eq!(pod["properties"]["containers"]["items"]["properties"]["usage"]["type"], "object");
    }

    #[test]
    fn every_reference_resolves() {
        fn collect_references<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
            match value {
                Value::Object(map) => {
                    found.extend(map.get("$ref").and_then(Value::as_str));
                    map.values().for_each(|value| collect_references(value, found));
                }
                Value::Array(items) => items.iter().for_each(|value| collect_references(value, found)),
                _ => {}
            }
        }
        for (group_version, rows) in resources_by_path(&KindRegistry::default()) {
            let document = v3(&rows);
            let mut found = BTreeSet::new();
            collect_references(&document, &mut found);
            assert!(found.len() > 5, "{group_version:?}");
            for reference in found {
                let name = reference.strip_prefix("#/components/schemas/").expect("a schema");
                assert!(
                    document["components"]["schemas"][name].is_object(),
                    "{group_version:?}: {reference}"
                );
            }
        }
    }

    #[test]
    fn fields_have_patch_strategies() {
        let document = document("apis/apps/v1");
        let container = &document["components"]["schemas"]["io.k8s.api.core.v1.Container"];
        expect![[r##"
            {
              "description": "The ports that the container listens on, for reference by name. Unlisted ports are reachable too.",
              "items": {
                "$ref": "#/components/schemas/io.k8s.api.core.v1.ContainerPort"
              },
              "type": "array",
              "x-kubernetes-list-map-keys": [
                "containerPort",
                "protocol"
              ],
              "x-kubernetes-list-type": "map",
              "x-kubernetes-patch-merge-key": "containerPort",
              "x-kubernetes-patch-strategy": "merge"
            }"##]]
        .assert_eq(&format!("{:#}", container["properties"]["ports"]));
        expect![[r#"
            {
              "description": "When to pull the image. Defaults to Always for the tag latest, otherwise to IfNotPresent.",
              "enum": [
                "Always",
                "IfNotPresent",
                "Never"
              ],
              "type": "string"
            }"#]]
        .assert_eq(&format!("{:#}", container["properties"]["imagePullPolicy"]));
        expect![[r##"
            {
              "allOf": [
                {
                  "$ref": "#/components/schemas/io.k8s.api.core.v1.Probe"
                }
              ],
              "description": "Services send no traffic to the pod while this probe fails."
            }"##]]
        .assert_eq(&format!("{:#}", container["properties"]["readinessProbe"]));
        assert_eq!(container["required"], json!(["name"]));
    }

    #[test]
    fn patches_list_their_media_types() {
        let document = document("api/v1");
        let patch = &document["paths"]["/api/v1/namespaces/{namespace}/pods/{name}"]["patch"];
        let queries: Vec<&str> = patch["parameters"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|parameter| parameter["name"].as_str())
            .collect();
        assert_eq!(queries, ["dryRun", "fieldManager", "fieldValidation", "force"]);
        let types: Vec<_> = patch["requestBody"]["content"].as_object().expect("types").keys().collect();
        assert_eq!(
            types,
            [
                "application/apply-patch+yaml",
                "application/json-patch+json",
                "application/merge-patch+json",
                "application/strategic-merge-patch+json"
            ]
        );
        let eviction = &document["paths"]["/api/v1/namespaces/{namespace}/pods/{name}/eviction"]["post"];
        assert_eq!(eviction["x-kubernetes-group-version-kind"]["kind"], "Eviction");
    }
}
