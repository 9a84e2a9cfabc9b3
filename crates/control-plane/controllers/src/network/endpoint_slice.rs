//! EndpointSlices of Services with a selector.
//!
//! Pods that resolve a named target port to different numbers go to different slices.

mod endpoint;

pub(crate) mod mirroring;
mod port_groups;
mod slices;
mod traffic_hints;
mod zone_shares;

pub(crate) use endpoint::endpoint_for_pod;
use jiff::Timestamp;
pub(crate) use port_groups::{PortGroup, PortGroups};
pub(crate) use slices::{SliceContents, SliceSet};
pub(crate) use traffic_hints::{has_automatic_hints, zone};
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::object::metadata;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{ServiceType, service};
use xebec_sleep::sleep_after;

use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{DEPLOYMENTS, ENDPOINT_SLICES, NODES, PODS, SERVICES, STATEFUL_SETS};
use crate::view::ClusterView;
use crate::workloads::sleep::sleepers;

/// The label that names the controller of a slice.
pub(crate) const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const MANAGER: &str = "endpointslice-controller.k8s.io";

/// The EndpointSlice controller.
pub(crate) struct EndpointSlice;

impl Controller for EndpointSlice {
    fn name(&self) -> &'static str {
        "endpointslice"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            SERVICES => vec![ObjectKey::from_object(SERVICES, object)],
            ENDPOINT_SLICES => service_key(object).into_iter().collect(),
            PODS => affected_services(view, object),
            NODES => traffic_hints::affected_services(view, object),
            DEPLOYMENTS | STATEFUL_SETS => {
                let previous = view.previous(resource, object.namespace(), object.name());
                let versions = previous.iter().chain([object]).filter(|it| sleep_after(it).is_some());
                let services = versions.flat_map(|workload| sleepers::services_of(view, workload));
                services.map(|service| ObjectKey::from_object(SERVICES, &service)).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if let Some(service) = view.get(SERVICES, &key.namespace, &key.name)
            && !service.is_terminating()
            && let Some(selector) = selector(&service)
        {
            sync(view, &service, &selector, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(SERVICES)
    }
}

fn is_managed(slice: &Object) -> bool {
    metadata::LABELS.get(slice).text(MANAGED_BY) == MANAGER
}

fn service_key(slice: &Object) -> Option<ObjectKey> {
    let service = metadata::LABELS.get(slice).text(SERVICE_NAME);
    (is_managed(slice) && !service.is_empty()).then(|| ObjectKey::new(SERVICES, slice.namespace(), service))
}

/// The Services that select the pod now, and those whose slices still contain it.
fn affected_services(view: &dyn ClusterView, pod: &Object) -> Vec<ObjectKey> {
    let services = view.candidate_services(pod);
    let selects = |service: &&Object| selector(service).is_some_and(|selector| selector.matches(pod));
    let mut keys: Vec<ObjectKey> =
        services.iter().filter(selects).map(|service| ObjectKey::from_object(SERVICES, service)).collect();
    let slices = view.slices_with_pod(pod.uid());
    let in_namespace = slices.iter().filter(|slice| slice.namespace() == pod.namespace());
    keys.extend(in_namespace.filter_map(service_key));
    keys.sort();
    keys.dedup();
    keys
}

/// A Service's selector. `None` for a Service without selector, or of the type `ExternalName`.
pub(crate) fn selector(service: &Object) -> Option<LabelSelector> {
    let selector = LabelSelector::from_pairs(service::spec::SELECTOR.get(service));
    (!selector.is_empty() && !service::spec::TYPE.is(service, ServiceType::ExternalName)).then_some(selector)
}

fn sync(view: &dyn ClusterView, service: &Object, selector: &LabelSelector, plan: &mut Plan) {
    let headless = service::is_headless(service);
    let sleepers = if headless || sleepers::is_bound_to_nodes(service) {
        Vec::new()
    } else {
        sleepers::behind(view, service)
    };
    let slices =
        SliceSet { manager: MANAGER, owner: service, service: service.name(), headless, sleepers: &sleepers };
    let mut contents = SliceContents::new();
    let mut hints = traffic_hints::TrafficHints::new(view, service);
    for family in ip_families(service) {
        let pods = view.selected_pods(service.namespace(), selector);
        let members = pods.filter_map(|pod| {
            let mut endpoint = endpoint_for_pod(service, &pod, family)?;
            endpoint::withdraw_for_sleep(&mut endpoint, &pod, &sleepers);
            Some((hints.add_to(endpoint), pod))
        });
        let PortGroups { mut by_ports, is_truncated } = PortGroups::new(service, members);
        let endpoints = by_ports.values_mut().flat_map(|group| &mut group.endpoints);
        if let Err(cause) = hints.add_automatic(endpoints) {
            plan.warn_once(view, MANAGER, service, "TopologyAwareHintsDisabled", cause.to_string());
        }
        if is_truncated {
            slices.warn_of_omissions(view, plan);
        }
        if by_ports.is_empty() {
            let ports = port_groups::numbered_ports(service);
            contents.insert((family, ports.to_string()), PortGroup { ports, endpoints: Vec::new() });
        }
        contents.extend(by_ports.into_iter().map(|(text, group)| ((family, text), group)));
    }
    slices.write(view, contents, plan);
}

/// At least one.
pub(crate) fn ip_families(service: &Object) -> Vec<IpFamily> {
    let known: Vec<_> = service::spec::IP_FAMILIES.get(service).filter_map(IpFamily::from_name).collect();
    if known.is_empty() { vec![IpFamily::V4] } else { known }
}

#[cfg(test)]
mod tests;
