//! OpenAPI documents: the schemas and paths of each group and version, generated from the schema
//! table and the resource table.
//!
//! This module is pure and returns values. The server encodes, hashes and caches them.

mod components;
mod operations;
mod paths;

use serde_json::{Map, Value, json};

use crate::resource::Resource;
use crate::resource_table;

/// A group and version that the API serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupVersion {
    /// The group, `""` for the core group.
    pub group: &'static str,
    /// The version, such as `v1`.
    pub version: &'static str,
}

impl GroupVersion {
    /// The path prefix, such as `api/v1` or `apis/apps/v1`.
    #[must_use]
    pub fn path(self) -> String {
        let Self { group, version } = self;
        if group.is_empty() { format!("api/{version}") } else { format!("apis/{group}/{version}") }
    }

    fn from_resource(row: &'static Resource) -> Self {
        Self { group: row.group(), version: row.version() }
    }
}

/// All groups and versions, in order.
#[must_use]
pub fn group_versions() -> Vec<GroupVersion> {
    let mut all: Vec<GroupVersion> =
        resource_table::all_versions().map(AsRef::as_ref).map(GroupVersion::from_resource).collect();
    all.sort();
    all.dedup();
    all
}

/// The OpenAPI 3 document of a group and version. `release` is the version of the API.
#[must_use]
pub fn v3(group_version: GroupVersion, release: &str) -> Value {
    let rows: Vec<&Resource> = resource_table::all_versions()
        .map(AsRef::as_ref)
        .filter(|row| GroupVersion::from_resource(row) == group_version)
        .collect();
    let mut paths = Map::new();
    for row in &rows {
        paths::add(&mut paths, row);
    }
    json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": release},
        "paths": paths,
        "components": {"schemas": components::for_resources(&rows)},
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use expect_test::expect;
    use serde_json::Value;

    use super::*;

    fn document(path: &str) -> Value {
        let group_version = group_versions()
            .into_iter()
            .find(|group_version| group_version.path() == path)
            .expect("a group and version");
        v3(group_version, "v1.35.4")
    }

    #[test]
    fn every_resource_is_described() {
        let paths: Vec<String> = group_versions().into_iter().map(GroupVersion::path).collect();
        assert_eq!(
            paths[..3],
            ["api/v1", "apis/admissionregistration.k8s.io/v1", "apis/apiextensions.k8s.io/v1"]
        );
        for row in resource_table::all() {
            let document = document(&GroupVersion::from_resource(row).path());
            let namespace_segment = if row.namespaced { "/namespaces/{namespace}" } else { "" };
            let path = format!(
                "/{}{namespace_segment}/{}/{{name}}",
                GroupVersion::from_resource(row).path(),
                row.plural()
            );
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
        for group_version in group_versions() {
            let document = v3(group_version, "");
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
        assert_eq!(queries, ["dryRun", "fieldManager", "fieldValidation"]);
        let types: Vec<&String> =
            patch["requestBody"]["content"].as_object().expect("types").keys().collect();
        assert_eq!(
            types,
            [
                "application/json-patch+json",
                "application/merge-patch+json",
                "application/strategic-merge-patch+json"
            ]
        );
        let eviction = &document["paths"]["/api/v1/namespaces/{namespace}/pods/{name}/eviction"]["post"];
        assert_eq!(eviction["x-kubernetes-group-version-kind"]["kind"], "Eviction");
    }
}
