//! Finds the steps of an undo that may allow more than is allowed now.
//!
//! Going back in time also takes back what an administrator has tightened since. In a long plan, that must stand out.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::{ServiceType, cluster_role, object, role_binding, service};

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
        ("", "namespaces") if is_updated && !pod_security_labels(present).eq(pod_security_labels(wanted)) => {
            Some("it changes which pods Pod Security admits")
        }
        ("", "namespaces") => (is_updated && !present.labels().eq(wanted.labels()))
            .then_some("policies and webhooks may select the namespace by these labels"),
        ("", "services") => (is_updated && may_widen_exposure(present, wanted))
            .then_some("it changes who may reach this Service from outside"),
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
        // The paths of a deleted Ingress fall to other rules of their host, which may be open.
        ("networking.k8s.io", "ingresses") => (!is_created
            && !access_annotations(present).eq(access_annotations(wanted)))
        .then_some("it changes who may reach this Ingress"),
        ("gateway.networking.k8s.io", "referencegrants") => {
            (changes_spec && !is_deleted).then_some("it lets other namespaces use objects of this one")
        }
        ("admissionregistration.k8s.io", _) => Some("it changes how requests are admitted"),
        _ => None,
    }
}

fn may_widen_exposure(present: &Object, wanted: &Object) -> bool {
    use service::spec::{EXTERNAL_IPS, LOAD_BALANCER_SOURCE_RANGES, TYPE};
    let is_exposed = TYPE.is(wanted, ServiceType::NodePort)
        || TYPE.is(wanted, ServiceType::LoadBalancer)
        || EXTERNAL_IPS.json(wanted).is_some();
    let exposure =
        |service| [TYPE.json(service), EXTERNAL_IPS.json(service), LOAD_BALANCER_SOURCE_RANGES.json(service)];
    is_exposed && exposure(present) != exposure(wanted)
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

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn steps_that_open_a_way_from_outside_are_marked() {
        let password =
            json!({"metadata": {"annotations": {"nginx.ingress.kubernetes.io/auth-type": "basic"}}});
        let inside = json!({"spec": {"type": "ClusterIP"}});
        let public = json!({"spec": {"type": "LoadBalancer"}});
        let office = json!({"spec": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["192.0.2.0/24"]}});
        let labeled = json!({"metadata": {"labels": {"zone": "closed"}}});
        let plain = json!({});
        for (resource, present, wanted, is_marked) in [
            ("networking.k8s.io/ingresses", &password, None, true),
            ("networking.k8s.io/ingresses", &plain, None, false),
            ("services", &inside, Some(&public), true),
            ("services", &office, Some(&public), true),
            ("services", &public, Some(&inside), false),
            ("namespaces", &labeled, Some(&plain), true),
        ] {
            let wanted = wanted.map(Object::from_typed);
            let warning = describe_loosening(resource, Some(&Object::from_typed(present)), wanted.as_ref());
            assert_eq!(warning.is_some(), is_marked, "{present} to {wanted:?}");
        }
    }
}
