//! The APIServices that list what the masters serve themselves, built-in or custom. This module is pure.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::{api_service, object};

/// As in Kubernetes: `onstart` for built-in versions, and `true` for those that go with their definitions.
const MANAGED_LABEL: &str = "kube-aggregator.kubernetes.io/automanaged";

/// The APIServices that should exist, by name. Metrics have none: the chart of metrics-server refuses to
/// install over an object that it does not own.
pub(super) fn desired(kinds: &KindRegistry) -> BTreeMap<String, Object> {
    let built_in = resource_table::served().filter(|row| !resource_table::is_metrics(row));
    let mut services = BTreeMap::new();
    for row in built_in.cloned().chain(kinds.custom_versions().cloned()) {
        services
            .entry(format!("{}.{}", row.version(), row.group()))
            .or_insert_with_key(|name| local_service(name, &row));
    }
    services
}

/// Whether an APIService exists only for a definition. One that a user gave a Service is theirs.
pub(super) fn follows_definition(service: &Object) -> bool {
    object::metadata::LABELS.get(service).get(MANAGED_LABEL) == Some("true")
        && !api_service::spec::SERVICE.is_set(service)
}

fn local_service(name: &str, row: &Resource) -> Object {
    let (managed, group_priority) = if row.custom.is_some() { ("true", 1000) } else { ("onstart", 18_000) };
    Object::from_typed(&json!({
        "apiVersion": "apiregistration.k8s.io/v1",
        "kind": "APIService",
        "metadata": {"name": name, "labels": {MANAGED_LABEL: managed}},
        "spec": {"group": row.group(), "version": row.version(),
            "groupPriorityMinimum": group_priority, "versionPriority": 100},
    }))
}
