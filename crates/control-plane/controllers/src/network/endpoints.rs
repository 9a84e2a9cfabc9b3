//! Endpoints: the legacy form of EndpointSlices, with one object per Service. Nothing in the
//! cluster reads them. They exist for users and older clients.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::{
    Endpoint, EndpointAddress, EndpointSubset, endpoint, endpoint_address, endpoint_port, endpoint_subset,
    endpoints,
};

use crate::controller::{Controller, ObjectKey};
use crate::network::endpoint_slice::{
    EndpointSlice, PortGroup, PortGroups, endpoint_for_pod, ip_families, selector,
};
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{ENDPOINT_SLICES, ENDPOINTS, PODS, SERVICES};
use crate::view::ClusterView;

const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const MANAGER: &str = "endpoint-controller";
/// The maximum number of addresses per object. An annotation marks truncated objects.
const MAX_ADDRESSES: usize = 1000;
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

/// The Endpoints controller.
pub(crate) struct Endpoints;

impl Controller for Endpoints {
    fn name(&self) -> &'static str {
        "endpoints"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            ENDPOINTS => vec![ObjectKey::new(SERVICES, object.namespace(), object.name())],
            // The affected Services are the same as for EndpointSlices. For a pod that was removed
            // from the slices, they follow from the slices' change.
            SERVICES | PODS | ENDPOINT_SLICES => EndpointSlice.keys(view, resource, object),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let service = view.get(SERVICES, &key.namespace, &key.name);
        let service = service.filter(|service| !service.is_terminating() && selector(service).is_some());
        let Some(service) = service else { return plan };
        match view.get(ENDPOINTS, &key.namespace, &key.name) {
            Some(old) if !old.is_terminating() => {
                plan.update(&old, build_endpoints(view, &service, old.clone()))
            }
            Some(_) => {}
            None => plan.create(build_endpoints(view, &service, Object::default())),
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        EndpointSlice.initial_keys(view)
    }
}

/// Whether this controller wrote the object, rather than a user.
pub(crate) fn is_generated(endpoints: &Object) -> bool {
    metadata::LABELS.get(endpoints).text(MANAGED_BY) == MANAGER
}

fn build_endpoints(view: &dyn ClusterView, service: &Object, mut endpoints: Object) -> Object {
    set_dependent_metadata(&mut endpoints, "v1", "Endpoints", service.name(), service);
    metadata::LABELS.copy(service, &mut endpoints);
    metadata::LABELS.insert(&mut endpoints, MANAGED_BY, MANAGER);
    let (subsets, truncated) = subsets(view, service);
    if truncated {
        metadata::ANNOTATIONS.insert(&mut endpoints, OVER_CAPACITY, "truncated");
    } else {
        metadata::ANNOTATIONS.remove_key(&mut endpoints, OVER_CAPACITY);
    }
    endpoints::SUBSETS.set_or_omit(&mut endpoints, subsets);
    endpoints
}

/// The subsets, grouped by port numbers, and whether addresses were left out.
fn subsets(view: &dyn ClusterView, service: &Object) -> (Vec<EndpointSubset>, bool) {
    let Some(selector) = selector(service) else { return (Vec::new(), false) };
    let pods = view.selected_pods(service.namespace(), &selector);
    let family = ip_families(service)[0];
    let members = pods.filter_map(|pod| Some((endpoint_for_pod(service, &pod, family)?, pod)));
    let mut listed = members.filter(|(endpoint, _)| is_listed(endpoint));
    let PortGroups { by_ports, is_truncated } = PortGroups::new(service, listed.by_ref().take(MAX_ADDRESSES));
    (by_ports.values().map(to_subset).collect(), is_truncated || listed.next().is_some())
}

fn to_subset(group: &PortGroup) -> EndpointSubset {
    let mut subset = json!({"ports": group.ports}).into();
    // Endpoints omit the name of an unnamed port, while EndpointSlices have an empty name.
    for port in endpoint_subset::PORTS.items_mut(&mut subset) {
        if endpoint_port::NAME.get(port).is_empty() {
            endpoint_port::NAME.remove(port);
        }
    }
    for endpoint in &group.endpoints {
        let ready = endpoint::conditions::READY.get(endpoint);
        let field = if ready { endpoint_subset::ADDRESSES } else { endpoint_subset::NOT_READY_ADDRESSES };
        field.push(&mut subset, to_address(endpoint));
    }
    subset
}

/// Terminating pods are listed only if they count as ready.
fn is_listed(endpoint: &Endpoint) -> bool {
    !endpoint::conditions::TERMINATING.get(endpoint) || endpoint::conditions::READY.get(endpoint)
}

fn to_address(endpoint: &Endpoint) -> EndpointAddress {
    let mut address = json!({"ip": endpoint::ADDRESSES.get(endpoint).next()}).into();
    endpoint::HOSTNAME.copy_to(endpoint, endpoint_address::HOSTNAME, &mut address);
    endpoint::NODE_NAME.copy_to(endpoint, endpoint_address::NODE_NAME, &mut address);
    endpoint::TARGET_REF.copy_to(endpoint, endpoint_address::TARGET_REF, &mut address);
    address
}

#[cfg(test)]
mod tests;
