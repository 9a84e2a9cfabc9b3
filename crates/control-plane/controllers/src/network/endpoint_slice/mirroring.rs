//! Mirrors user-defined Endpoints of Services without selector to EndpointSlices. The proxy, DNS
//! and ingress read only EndpointSlices.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{
    Endpoint, EndpointAddress, EndpointPort, endpoint, endpoint_address, endpoint_port, endpoint_subset,
    endpoints, service,
};

use super::port_groups::protocol_or_tcp;
use super::slices::{SliceContents, SliceSet};
use super::{IpFamily, MANAGED_BY, PortGroup};
use crate::controller::{Controller, ObjectKey};
use crate::network::endpoints::is_generated;
use crate::plan::Plan;
use crate::resources::{ENDPOINT_SLICES, ENDPOINTS, SERVICES};
use crate::view::ClusterView;

const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";
/// The label that disables mirroring, for users who write the slices themselves.
pub(crate) const SKIP_LABEL: &str = "endpointslice.kubernetes.io/skip-mirror";

/// The EndpointSlice mirroring controller.
pub(crate) struct EndpointSliceMirroring;

impl Controller for EndpointSliceMirroring {
    fn name(&self) -> &'static str {
        "endpointslicemirroring"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let key = |name: &str| vec![ObjectKey::new(ENDPOINTS, object.namespace(), name)];
        match resource {
            // Generated from slices by the Endpoints controller.
            ENDPOINTS if is_generated(object) => Vec::new(),
            ENDPOINTS | SERVICES => key(object.name()),
            ENDPOINT_SLICES if metadata::LABELS.get(object).text(MANAGED_BY) == MANAGER => {
                key(metadata::LABELS.get(object).text(SERVICE_NAME))
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let get = |resource| view.get(resource, &key.namespace, &key.name);
        if let Some(endpoints) = get(ENDPOINTS).filter(|endpoints| !endpoints.is_terminating()) {
            let service = get(SERVICES).filter(|service| is_mirrored(service, &endpoints));
            let headless = service.as_ref().is_some_and(service::is_headless);
            let contents = service.map(|_| slice_contents(&endpoints)).unwrap_or_default();
            let slices =
                SliceSet { manager: MANAGER, owner: &endpoints, service: &key.name, headless, sleepers: &[] };
            slices.write(view, contents, &mut plan);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(ENDPOINTS)
    }
}

fn is_mirrored(service: &Object, endpoints: &Object) -> bool {
    let has_selector = service::spec::SELECTOR.get(service).next().is_some();
    !has_selector && !service.is_terminating() && metadata::LABELS.get(endpoints).text(SKIP_LABEL) != "true"
}

fn slice_contents(endpoints: &Object) -> SliceContents {
    let mut contents = SliceContents::new();
    for subset in endpoints::SUBSETS.get(endpoints) {
        let ports: Value = endpoint_subset::PORTS.get(subset).map(to_slice_port).collect();
        let mut by_family: BTreeMap<IpFamily, Vec<Endpoint>> = BTreeMap::new();
        for (field, ready) in
            [(endpoint_subset::ADDRESSES, true), (endpoint_subset::NOT_READY_ADDRESSES, false)]
        {
            for address in field.get(subset) {
                let Ok(family) = endpoint_address::IP.get(address).parse().map(IpFamily::of) else {
                    continue;
                };
                by_family.entry(family).or_default().push(to_endpoint(address, ready));
            }
        }
        for (family, members) in by_family {
            let entry = contents.entry((family, ports.to_string()));
            let group = entry.or_insert_with(|| PortGroup { ports: ports.clone(), endpoints: Vec::new() });
            group.endpoints.extend(members);
        }
    }
    contents
}

fn to_slice_port(port: &EndpointPort) -> Value {
    let name = endpoint_port::NAME.get(port);
    let number = endpoint_port::PORT.find(port);
    let protocol = protocol_or_tcp(endpoint_port::PROTOCOL, port);
    let mut entry = json!({"name": name, "port": number, "protocol": protocol}).into();
    endpoint_port::APP_PROTOCOL.copy(port, &mut entry);
    entry.into()
}

fn to_endpoint(address: &EndpointAddress, ready: bool) -> Endpoint {
    let ip = endpoint_address::IP.get(address);
    let mut endpoint = json!({"addresses": [ip], "conditions": {"ready": ready}}).into();
    endpoint_address::HOSTNAME.copy_to(address, endpoint::HOSTNAME, &mut endpoint);
    endpoint_address::NODE_NAME.copy_to(address, endpoint::NODE_NAME, &mut endpoint);
    endpoint_address::TARGET_REF.copy_to(address, endpoint::TARGET_REF, &mut endpoint);
    endpoint
}

#[cfg(test)]
mod tests;
