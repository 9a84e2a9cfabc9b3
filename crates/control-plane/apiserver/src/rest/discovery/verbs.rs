//! The verbs and subresources that discovery lists for each resource. Only what this
//! server implements is listed.

use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_validation::object_part::ObjectPart;

const STORED: &[&str] = &["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
const STORED_WITHOUT_DELETECOLLECTION: &[&str] =
    &["create", "delete", "get", "list", "patch", "update", "watch"];
const READ: &[&str] = &["get", "list"];
const READ_AND_UPDATE: &[&str] = &["get", "patch", "update"];
const CREATE_ONLY: &[&str] = &["create"];
const PROXY: &[&str] = &["create", "delete", "get", "patch", "update"];
const STREAM: &[&str] = &["create", "get"];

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
