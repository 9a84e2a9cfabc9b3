//! Warnings about accepted objects: deprecated fields, and values that do not mean what they seem
//! to.
//!
//! The rules are those of Kubernetes (`pkg/api/*/warnings.go` and the registry strategies); the
//! messages are our own. [`crate::unsupported`] warns about fields without effect.

mod address_form;
mod byte_fractions;
mod deprecated_labels;
mod environment_vars;
mod other_kinds;
mod pod_warnings;
mod port_overlaps;
mod service_warnings;
#[cfg(test)]
mod tests;
mod volume_paths;

use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::{ObjectMeta, PodSpec, object, pod, pod_template_spec};

use crate::field_ref::FieldRef;

/// The metadata and spec of a pod or pod template.
struct PodParts<'a> {
    metadata: FieldRef<'a, ObjectMeta>,
    spec: FieldRef<'a, PodSpec>,
}

/// The warning for a deprecated version of a kind.
#[must_use]
pub fn deprecated_version(row: &Resource) -> Option<&str> {
    if let Some(custom) = &row.custom {
        return custom.deprecation_warning.as_deref();
    }
    let is_endpoints = row.group().is_empty() && row.kind() == "Endpoints";
    is_endpoints
        .then_some("v1 Endpoints is deprecated since Kubernetes 1.33: use discovery.k8s.io/v1 EndpointSlice")
}

/// All warnings about a valid, defaulted object. Some only apply to new objects.
#[must_use]
pub fn warnings(row: &Resource, object: &Object, is_new: bool) -> Vec<String> {
    let mut warnings = Vec::new();
    if row.custom.is_some() {
        return warnings;
    }
    if is_new {
        check_pod_name(row.kind(), object, &mut warnings);
    }
    if let Some(pod) = pod_parts(row.kind(), object) {
        pod_warnings::check(&pod, &mut warnings);
    }
    match row.kind() {
        "Service" => service_warnings::check(object, &mut warnings),
        kind => other_kinds::check(kind, object, is_new, &mut warnings),
    }
    warnings
}

fn pod_parts<'a>(kind: &str, object: &'a Object) -> Option<PodParts<'a>> {
    if kind == pod::KIND.name {
        let metadata = FieldRef::in_object(object, object::METADATA);
        let spec = FieldRef::in_object(object, pod::SPEC);
        return Some(PodParts { metadata, spec });
    }
    let template = FieldRef::in_object(object, pod::template_field(kind)?);
    Some(PodParts {
        metadata: template.at(pod_template_spec::METADATA),
        spec: template.at(pod_template_spec::SPEC),
    })
}

/// The host name of a pod is derived from these names and cannot contain dots.
fn check_pod_name(kind: &str, object: &Object, warnings: &mut Vec<String>) {
    let names_pods =
        matches!(kind, "CronJob" | "Deployment" | "Job" | "Pod" | "ReplicaSet" | "ReplicationController");
    if names_pods && let Err(why) = name::dns_label(object.name()) {
        let name = object.name();
        warnings.push(format!(
            "metadata.name: pods get {name:?} as their host name, which should be a DNS label: {why}"
        ));
    }
}
