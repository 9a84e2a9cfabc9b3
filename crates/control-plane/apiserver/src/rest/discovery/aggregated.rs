//! Aggregated discovery: all groups, versions and resources in one document.

#![allow(clippy::disallowed_methods, reason = "the schema table lacks the types of aggregated discovery")]

use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;

use super::super::negotiate::MediaRange;
use super::catalog::{CatalogGroup, CatalogVersion};
use super::{add_aliases, verbs};

const V2: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const V2_BETA1: &str = "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

/// The content type and `apiVersion` of the response, if the media range requests aggregated discovery.
pub(super) fn content_type(range: &MediaRange) -> Option<(&'static str, &'static str)> {
    match (range.group.as_str(), range.version.as_str()) {
        ("apidiscovery.k8s.io", "v2") => Some((V2, "apidiscovery.k8s.io/v2")),
        ("apidiscovery.k8s.io", "v2beta1") => Some((V2_BETA1, "apidiscovery.k8s.io/v2beta1")),
        _ => None,
    }
}

/// The discovery document of these groups.
pub(super) fn document(api_version: &str, groups: &[(&str, &CatalogGroup)]) -> Value {
    let items: Vec<Value> = groups.iter().map(|(name, entry)| group(name, entry)).collect();
    json!({"kind": "APIGroupDiscoveryList", "apiVersion": api_version, "metadata": {}, "items": items})
}

fn group(name: &str, entry: &CatalogGroup) -> Value {
    let versions: Vec<Value> =
        entry.versions().into_iter().map(|(name, entry)| version(name, entry)).collect();
    let metadata = if name.is_empty() { json!({}) } else { json!({"name": name}) };
    json!({"metadata": metadata, "versions": versions})
}

fn version(name: &str, entry: &CatalogVersion) -> Value {
    let (resources, is_stale) = match &entry.external {
        Some(external) => (external.resources.clone(), external.stale),
        None => (entry.rows.iter().map(|row| resource(row, name)).collect(), false),
    };
    json!({"version": name, "freshness": if is_stale { "Stale" } else { "Current" }, "resources": resources})
}

fn resource(row: &Resource, version: &str) -> Value {
    let kind =
        |group: &str, version: &str, kind: &str| json!({"group": group, "version": version, "kind": kind});
    let mut value = json!({
        "resource": row.plural(),
        "responseKind": kind(row.group(), version, row.kind()),
        "scope": if row.namespaced { "Namespaced" } else { "Cluster" },
        "singularResource": row.singular(),
        "verbs": verbs::for_resource(row),
    });
    add_aliases(&mut value, row);
    let subresources = verbs::subresources(row).map(|subresource| {
        json!({"subresource": subresource.name, "responseKind": kind(subresource.group, subresource.version, subresource.kind),
            "verbs": subresource.verbs})
    });
    let subresources: Vec<Value> = subresources.collect();
    if !subresources.is_empty() {
        value["subresources"] = subresources.into();
    }
    value
}
