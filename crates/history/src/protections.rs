//! Finds the steps of an undo that may allow more than is allowed now.
//!
//! Going back in time also takes back what an administrator has tightened since. In a long plan, that must stand out.

use std::collections::BTreeSet;

use xebec_api::object::Object;
use xebec_model::{cluster_role, object, role_binding};

/// Parts of the names of the annotations that restrict access to an Ingress.
const ACCESS_ANNOTATIONS: [&str; 3] = ["/auth-", "-source-range", "/satisfy"];

/// What may be opened by going from the `present` object to the `wanted` one. `None` is an object that does not exist.
pub(crate) fn describe_loosening(
    resource: &str,
    present: Option<&Object>,
    wanted: Option<&Object>,
) -> Option<&'static str> {
    let is_created = present.is_none();
    let is_deleted = wanted.is_none();
    let is_updated = !is_created && !is_deleted;
    let absent = Object::default();
    let present = present.unwrap_or(&absent);
    let wanted = wanted.unwrap_or(&absent);
    let changes_spec = object::SPEC.json(present) != object::SPEC.json(wanted);
    match resource.split_once('/').unwrap_or(("", resource)) {
        ("", "resourcequotas" | "limitranges") | ("policy", "poddisruptionbudgets") => {
            let text = if is_deleted { "it lifts these limits" } else { "it replaces the present limits" };
            (changes_spec && !is_created).then_some(text)
        }
        ("", "namespaces") => (is_updated && !pod_security_labels(present).eq(pod_security_labels(wanted)))
            .then_some("it changes which pods Pod Security admits"),
        ("", "serviceaccounts") => (is_created && wanted.name() != "default")
            .then_some("the account gets the rights of all bindings that name it"),
        ("rbac.authorization.k8s.io", "rolebindings" | "clusterrolebindings") => {
            let changes_role = role_binding::ROLE_REF.json(present) != role_binding::ROLE_REF.json(wanted);
            let adds_subjects = !subjects(wanted).is_subset(&subjects(present));
            (!is_deleted && (changes_role || adds_subjects)).then_some("it grants a role that was revoked")
        }
        ("rbac.authorization.k8s.io", "roles" | "clusterroles") => {
            let aggregation = cluster_role::AGGREGATION_RULE;
            // Labels add the rules of a ClusterRole to others.
            let changes_aggregation = wanted.kind() == cluster_role::KIND.name
                && (aggregation.json(present) != aggregation.json(wanted)
                    || !present.labels().eq(wanted.labels()));
            (changes_aggregation || !rules(wanted).is_subset(&rules(present)))
                .then_some("it may grant rights that were revoked")
        }
        // Policies both isolate and allow, so creating one may open as much as deleting one.
        ("networking.k8s.io", "networkpolicies") | ("policy.networking.k8s.io", _) => {
            changes_spec.then_some("it may allow connections that are refused now")
        }
        ("networking.k8s.io", "ingresses") => (is_updated
            && !access_annotations(present).eq(access_annotations(wanted)))
        .then_some("it changes who may reach this Ingress"),
        ("gateway.networking.k8s.io", "referencegrants") => {
            (changes_spec && !is_deleted).then_some("it lets other namespaces use objects of this one")
        }
        ("admissionregistration.k8s.io", _) => Some("it changes how requests are admitted"),
        _ => None,
    }
}

fn pod_security_labels(namespace: &Object) -> impl Iterator<Item = (&str, &str)> {
    namespace.labels().filter(|(key, _)| key.starts_with("pod-security.kubernetes.io/"))
}

fn access_annotations(ingress: &Object) -> impl Iterator<Item = (&str, &str)> {
    ingress.annotations().filter(|(key, _)| ACCESS_ANNOTATIONS.iter().any(|part| key.contains(part)))
}

fn subjects(binding: &Object) -> BTreeSet<String> {
    role_binding::SUBJECTS.get(binding).map(|subject| subject.json().to_string()).collect()
}

fn rules(role: &Object) -> BTreeSet<String> {
    cluster_role::RULES.get(role).map(|rule| rule.json().to_string()).collect()
}
