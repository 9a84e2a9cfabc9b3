//! Validates a pod spec as a whole.

use std::collections::BTreeSet;

use xebec_api::error::FieldError;
use xebec_api::name;

use super::{containers, network, scheduling, sysctls, volumes};
use crate::field_ref::FieldRef;

/// The owner of a pod spec. Workloads restrict some fields.
#[derive(Clone, Copy)]
pub(in crate::strategy) enum PodOwner {
    /// A pod.
    Pod,
    /// A workload whose pods run indefinitely.
    LongRunning,
    /// A workload whose pods run to completion.
    Job,
}

/// All violations of a pod spec.
pub(in crate::strategy) fn validate(spec: &FieldRef<'_>, owner: PodOwner) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let volume_names = volumes::validate(spec, &mut errors);
    containers::validate(spec, &volume_names, &mut errors);
    network::validate_host_network(spec, owner, &mut errors);
    validate_restart_policy(&spec.key("restartPolicy"), owner, &mut errors);
    let dns = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];
    spec.key("dnsPolicy").require_one_of(&dns, &mut errors);
    network::validate_dns_config(spec, &mut errors);
    validate_active_deadline(&spec.key("activeDeadlineSeconds"), &mut errors);
    for field in ["serviceAccountName", "nodeName", "priorityClassName"] {
        spec.key(field).validate_unless_empty(name::dns_subdomain, &mut errors);
    }
    for field in ["hostname", "subdomain"] {
        spec.key(field).validate_unless_empty(name::dns_label, &mut errors);
    }
    validate_security_context(&spec.key("securityContext"), &mut errors);
    sysctls::validate(spec, &mut errors);
    scheduling::validate(spec, &mut errors);
    network::validate_host_aliases(spec, &mut errors);
    validate_host_ports(spec, &mut errors);
    errors
}

fn validate_restart_policy(policy: &FieldRef<'_>, owner: PodOwner, errors: &mut Vec<FieldError>) {
    let supported: &[&str] = match owner {
        PodOwner::Pod => &["Always", "OnFailure", "Never"],
        PodOwner::LongRunning => &["Always"],
        PodOwner::Job => &["OnFailure", "Never"],
    };
    policy.require_one_of(supported, errors);
}

fn validate_active_deadline(seconds: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if seconds.int().is_some_and(|n| !(1..=i64::from(i32::MAX)).contains(&n)) {
        errors.push(seconds.invalid("must be between 1 and 2147483647, inclusive"));
    }
}

/// Validates the security context of a pod or a container.
pub(super) fn validate_security_context(context: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let ids = ["runAsUser", "runAsGroup", "fsGroup"].map(|field| context.key(field));
    for id in ids.into_iter().chain(context.items("supplementalGroups")) {
        if id.int().is_some_and(|n| !(0..=i64::from(i32::MAX)).contains(&n)) {
            errors.push(id.invalid("must be between 0 and 2147483647, inclusive"));
        }
    }
    if context.key("privileged").is_true() && context.key("allowPrivilegeEscalation").value == false {
        let why = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
        errors.push(context.invalid(why));
    }
}

/// Two containers of a pod cannot use the same host port.
fn validate_host_ports(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let mut seen = BTreeSet::new();
    for container in spec.items("containers") {
        for port in container.items("ports") {
            let host = port.key("hostPort");
            let Some(number) = host.int().filter(|number| *number > 0) else { continue };
            if !seen.insert((number, port.text_of("protocol"), port.text_of("hostIP"))) {
                errors.push(host.duplicate());
            }
        }
    }
}
