//! Categories: names for several kinds at once, as in `kubectl get all`.

use std::sync::Arc;

use crate::resource::Resource;
use crate::resource_table;

/// The category `all`, for `kubectl get all`.
const ALL: [&str; 10] = [
    "pods",
    "replicationcontrollers",
    "services",
    "apps/daemonsets",
    "apps/deployments",
    "apps/replicasets",
    "apps/statefulsets",
    "autoscaling/horizontalpodautoscalers",
    "batch/cronjobs",
    "batch/jobs",
];
/// The category `api-extensions`.
const EXTENSIONS: [&str; 8] = [
    "apiextensions.k8s.io/customresourcedefinitions",
    "apiregistration.k8s.io/apiservices",
    "admissionregistration.k8s.io/mutatingadmissionpolicies",
    "admissionregistration.k8s.io/mutatingadmissionpolicybindings",
    "admissionregistration.k8s.io/mutatingwebhookconfigurations",
    "admissionregistration.k8s.io/validatingwebhookconfigurations",
    "admissionregistration.k8s.io/validatingadmissionpolicies",
    "admissionregistration.k8s.io/validatingadmissionpolicybindings",
];
const BUILT_IN: [(&str, &[&str]); 2] = [("all", &ALL), ("api-extensions", &EXTENSIONS)];

/// The categories of a kind.
#[must_use]
pub fn categories(row: &Resource) -> Vec<&str> {
    if let Some(custom) = &row.custom {
        return custom.definition.categories.iter().map(String::as_str).collect();
    }
    let name = row.storage_name();
    BUILT_IN.iter().filter(|(_, members)| members.contains(&name)).map(|(category, _)| *category).collect()
}

/// The built-in kinds of a category, in the order that kubectl prints them.
pub fn built_in_members(category: &str) -> impl Iterator<Item = &'static Arc<Resource>> {
    let members =
        BUILT_IN.into_iter().filter(move |(name, _)| *name == category).flat_map(|(_, members)| members);
    members.filter_map(|name| resource_table::by_storage_name(name))
}
