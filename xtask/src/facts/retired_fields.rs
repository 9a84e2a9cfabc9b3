//! Fields that Kubernetes has dropped and that Xebec has released. They stay in the table, so that stored
//! objects and existing manifests stay valid.

/// The name of a type, and its retired fields as lines of the table.
pub(super) const RETIRED_FIELDS: &[(&str, &[&str])] = &[
    ("api.core.v1.PodSpec", &["workloadRef 42 api.core.v1.WorkloadReference pointer omitempty"]),
    (
        "api.core.v1.WorkloadReference",
        &["name 1 string required", "podGroup 2 string required", "podGroupReplicaKey 3 string omitempty"],
    ),
];
