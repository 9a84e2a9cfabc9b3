//! Validates a pod spec as a whole.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_model::{
    PodSecurityContext, PodSpec, RestartPolicy, container, container_port, pod_security_context, pod_spec,
};

use super::{containers, network, scheduling, sysctls, volumes};
use crate::field_ref::FieldRef;

/// The owner of a pod spec. Workloads restrict some fields.
#[derive(Clone, Copy)]
pub(in crate::kind_rules) enum PodOwner {
    /// A pod.
    Pod,
    /// A PodTemplate.
    Template,
    /// A workload whose pods run indefinitely.
    LongRunning,
    /// A workload whose pods run to completion.
    Job,
}

/// All violations of a pod spec.
pub(in crate::kind_rules) fn validate(spec: &FieldRef<'_, PodSpec>, owner: PodOwner) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let volume_names = volumes::validate(spec, &mut errors);
    containers::validate(spec, &volume_names, &mut errors);
    if matches!(owner, PodOwner::Pod) {
        for list in [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS] {
            spec.items(list)
                .iter()
                .for_each(|container| containers::validate_image_of_pod(container, &mut errors));
        }
    }
    network::validate_host_network(spec, owner, &mut errors);
    validate_restart_policy(&spec.at(pod_spec::RESTART_POLICY), owner, &mut errors);
    let dns = ["ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"];
    spec.at(pod_spec::DNS_POLICY).require_one_of(&dns, &mut errors);
    network::validate_dns_config(spec, &mut errors);
    spec.at(pod_spec::ACTIVE_DEADLINE_SECONDS).validate_between(1, i32::MAX.into(), &mut errors);
    for field in [pod_spec::SERVICE_ACCOUNT_NAME, pod_spec::NODE_NAME, pod_spec::PRIORITY_CLASS_NAME] {
        spec.at(field).validate_unless_empty(name::dns_subdomain, &mut errors);
    }
    for field in [pod_spec::HOSTNAME, pod_spec::SUBDOMAIN] {
        spec.at(field).validate_unless_empty(name::dns_label, &mut errors);
    }
    validate_security_context(&spec.at(pod_spec::SECURITY_CONTEXT), &mut errors);
    sysctls::validate(spec, &mut errors);
    scheduling::validate(spec, &mut errors);
    network::validate_hostname_override(spec, &mut errors);
    network::validate_host_aliases(spec, &mut errors);
    validate_host_ports(spec, &mut errors);
    errors
}

fn validate_restart_policy(
    policy: &FieldRef<'_, RestartPolicy>,
    owner: PodOwner,
    errors: &mut Vec<FieldError>,
) {
    let supported: &[&str] = match owner {
        PodOwner::Pod | PodOwner::Template => &["Always", "OnFailure", "Never"],
        PodOwner::LongRunning => &["Always"],
        PodOwner::Job => &["OnFailure", "Never"],
    };
    policy.require_one_of(supported, errors);
}

fn validate_security_context(context: &FieldRef<'_, PodSecurityContext>, errors: &mut Vec<FieldError>) {
    let ids = [
        context.at(pod_security_context::RUN_AS_USER),
        context.at(pod_security_context::RUN_AS_GROUP),
        context.at(pod_security_context::FS_GROUP),
    ];
    for id in ids.into_iter().chain(context.items(pod_security_context::SUPPLEMENTAL_GROUPS)) {
        volumes::validate_user(&id, errors);
    }
}

/// Two containers of a pod cannot use the same host port.
fn validate_host_ports(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let mut seen = BTreeSet::new();
    for container in spec.items(pod_spec::CONTAINERS) {
        for port in container.items(container::PORTS) {
            let host = port.at(container_port::HOST_PORT);
            let Some(number) = host.int().filter(|number| *number > 0) else { continue };
            if !seen.insert((
                number,
                port.text_of(container_port::PROTOCOL),
                port.get(container_port::HOST_IP),
            )) {
                errors.push(host.duplicate());
            }
        }
    }
}
