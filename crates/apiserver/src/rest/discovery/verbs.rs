//! The verbs, subresources and categories that discovery lists for each resource. Only what this
//! server implements is listed.

use xebec_kinds::object_part::ObjectPart;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

const STORED: &[&str] = &["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
const STORED_WITHOUT_DELETECOLLECTION: &[&str] =
    &["create", "delete", "get", "list", "patch", "update", "watch"];
const READ: &[&str] = &["get", "list"];
const READ_AND_UPDATE: &[&str] = &["get", "patch", "update"];
const CREATE_ONLY: &[&str] = &["create"];
const PROXY: &[&str] = &["create", "delete", "get", "patch", "update"];
const STREAM: &[&str] = &["create", "get"];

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

/// A subresource, with the kind of its requests and responses.
pub(super) struct SubresourceVerbs<'a> {
    pub(super) name: &'static str,
    pub(super) group: &'a str,
    pub(super) version: &'a str,
    pub(super) kind: &'a str,
    pub(super) verbs: &'static [&'static str],
}

/// The verbs of a resource.
pub(super) fn for_resource(row: &Resource) -> &'static [&'static str] {
    match row {
        row if resource_table::is_review(row) => CREATE_ONLY,
        row if resource_table::is_metrics(row) => READ,
        row if row.has_deletecollection() => STORED,
        _ => STORED_WITHOUT_DELETECOLLECTION,
    }
}

/// The categories of a resource.
pub(super) fn categories(row: &Resource) -> Option<Vec<&str>> {
    if let Some(custom) = &row.custom {
        let categories = &custom.definition.categories;
        return (!categories.is_empty()).then(|| categories.iter().map(String::as_str).collect());
    }
    let name = row.storage_name();
    if ALL.contains(&name.as_str()) {
        return Some(vec!["all"]);
    }
    EXTENSIONS.contains(&name.as_str()).then(|| vec!["api-extensions"])
}

/// The subresources that this server serves.
pub(super) fn subresources(row: &Resource) -> impl Iterator<Item = SubresourceVerbs<'_>> {
    row.subresources.iter().filter_map(|name| {
        let own = (row.group(), row.version(), row.kind());
        let ((group, version, kind), verbs) = match *name {
            "scale" => (("autoscaling", "v1", "Scale"), READ_AND_UPDATE),
            "finalize" => (own, &["update"][..]),
            "binding" => (("", "v1", "Binding"), CREATE_ONLY),
            "eviction" => (("policy", "v1", "Eviction"), CREATE_ONLY),
            "token" => (("authentication.k8s.io", "v1", "TokenRequest"), CREATE_ONLY),
            "log" => (own, &["get"][..]),
            "exec" => (("", "v1", "PodExecOptions"), STREAM),
            "attach" => (("", "v1", "PodAttachOptions"), STREAM),
            "portforward" => (("", "v1", "PodPortForwardOptions"), STREAM),
            "proxy" if row.kind() == "Node" => (("", "v1", "NodeProxyOptions"), PROXY),
            "proxy" if row.kind() == "Service" => (("", "v1", "ServiceProxyOptions"), PROXY),
            "proxy" => (("", "v1", "PodProxyOptions"), PROXY),
            name if ObjectPart::from_subresource(name).is_some() => (own, READ_AND_UPDATE),
            _ => return None,
        };
        Some(SubresourceVerbs { name, group, version, kind, verbs })
    })
}
