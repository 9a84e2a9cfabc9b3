//! Gives each Gateway a Service of type LoadBalancer in its own namespace, whose endpoints are the ingress pods.
//!
//! So addresses, port conflicts, source ranges and quotas work as for any load balancer.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::gateway::{
    GatewaySpec, PortMapping, SERVICE_PREFIX, gateway_service_name, is_shared_port,
};
use xebec_json::{Value, json};
use xebec_model::built_in_ingress::{is_disabled, needs_true_peers};
use xebec_model::object::metadata;
use xebec_service_routes::load_balancer::TransportPort;

use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{Endpoint, endpoint, endpoint_slice};

use super::exposure::usable_addresses;
use super::ingress_inputs::{is_input, stored_ports};
use crate::controller::{Controller, ObjectKey};
use crate::ensure::{merged, object};
use crate::network::endpoint_slice::{PortGroup, SliceSet, ip_families};
use crate::network::system_components::ingress_service;
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{CONFIG_MAPS, ENDPOINT_SLICES, GATEWAYS, SERVICES};
use crate::view::ClusterView;

const COMPONENT: &str = "gateway-controller";
const GATEWAY_NAME: &str = "gateway.networking.k8s.io/gateway-name";
const MAX_LABEL_BYTES: usize = 63;
/// The annotation that lists the labels and annotations which a Service has from its Gateway. Only those are
/// removed again, because others write some too.
const INHERITED_KEYS: &str = "ingress.xebec.io/inherited-keys";

/// The controller of the Gateways' Services and EndpointSlices.
pub(crate) struct GatewayServices;

impl Controller for GatewayServices {
    fn name(&self) -> &'static str {
        "gateway-service"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let service = match resource {
            GATEWAYS => return vec![ObjectKey::from_object(GATEWAYS, object)],
            CONFIG_MAPS if is_input(object) => return self.initial_keys(view),
            SERVICES => object.name(),
            ENDPOINT_SLICES => metadata::LABELS.get(object).text(SERVICE_NAME),
            _ => return Vec::new(),
        };
        if service.starts_with(SERVICE_PREFIX) {
            let is_owner = |key: &ObjectKey| {
                key.namespace == object.namespace() && gateway_service_name(&key.name) == service
            };
            return self.initial_keys(view).into_iter().filter(is_owner).collect();
        }
        if (object.namespace(), service) == ("kube-system", "ingress") {
            self.initial_keys(view)
        } else {
            Vec::new()
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let gateway = view.get(GATEWAYS, &key.namespace, &key.name).filter(|it| !it.is_terminating());
        let Some((gateway, ingress)) = gateway.zip(ingress_service(view)) else { return plan };
        let mut ports = stored_ports(view).of_gateway(gateway.uid()).to_vec();
        ports.retain(|it| !is_shared_port(it.pod_port));
        let writer = ServiceWriter { spec: GatewaySpec::from_object(&gateway), gateway, ingress, ports };
        if let Some(rejection) = view.last_rejection(key) {
            plan.warn_once(view, COMPONENT, &writer.gateway, "FailedService", rejection);
        }
        writer.write(view, &mut plan);
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(GATEWAYS)
    }
}

pub(super) fn own_service(view: &dyn ClusterView, gateway: &Object) -> Option<Object> {
    view.get(SERVICES, gateway.namespace(), &gateway_service_name(gateway.name()))
        .filter(|it| it.controller_uid() == Some(gateway.uid()))
}

struct ServiceWriter {
    gateway: Object,
    spec: GatewaySpec,
    /// The Service of the ingress.
    ingress: Object,
    ports: Vec<PortMapping>,
}

impl ServiceWriter {
    fn write(&self, view: &dyn ClusterView, plan: &mut Plan) {
        let name = gateway_service_name(self.gateway.name());
        let is_needed = !is_disabled(&self.ingress)
            && !self.ports.is_empty()
            && self.spec.requested_addresses().len() <= 1;
        match own_service(view, &self.gateway) {
            Some(stored) if !is_needed || stored.is_terminating() => plan.delete(SERVICES, &stored),
            Some(stored) => {
                // The slices come first: they must follow the pods even while a change of the Service is refused.
                self.write_slices(view, &stored, plan);
                plan.update(&stored, self.service(&stored, &name));
            }
            None if !is_needed => {}
            None if view.get(SERVICES, self.gateway.namespace(), &name).is_some() => {
                plan.warn_once(
                    view,
                    COMPONENT,
                    &self.gateway,
                    "FailedService",
                    format!("Service {name:?} is not this Gateway's: delete it"),
                );
            }
            None => plan.create(self.service(&Object::default(), &name)),
        }
    }

    fn service(&self, stored: &Object, name: &str) -> Object {
        let mut base = stored.clone();
        for key in stored.annotation(INHERITED_KEYS).unwrap_or_default().split_whitespace() {
            metadata::LABELS.remove_key(&mut base, key);
            metadata::ANNOTATIONS.remove_key(&mut base, key);
        }
        let labels = self.spec.labels();
        let annotations = self.spec.annotations();
        let ports = self.ports.iter().map(|PortMapping { port, pod_port }| {
            json!({"name": port_name(*port), "protocol": port.protocol.name(), "port": port.number, "targetPort": pod_port})
        });
        let requested = self.spec.requested_addresses().pop();
        let mut desired = object(json!({
            "metadata": {"labels": labels, "annotations": annotations},
            "spec": {
                "type": "LoadBalancer",
                "allocateLoadBalancerNodePorts": false,
                "ipFamilyPolicy": "PreferDualStack",
                "externalTrafficPolicy": if needs_true_peers(&self.ingress) { "Local" } else { "Cluster" },
                "loadBalancerIP": requested.unwrap_or_default(),
                "ports": ports.collect::<Value>(),
            },
        }));
        set_dependent_metadata(&mut desired, "v1", "Service", name, &self.gateway);
        let keys = Vec::from_iter(labels.keys().chain(annotations.keys()).map(String::as_str));
        metadata::ANNOTATIONS.insert(&mut desired, INHERITED_KEYS, keys.join(" "));
        if self.gateway.name().len() <= MAX_LABEL_BYTES {
            metadata::LABELS.insert(&mut desired, GATEWAY_NAME, self.gateway.name());
        }
        merged(&base, desired)
    }

    fn write_slices(&self, view: &dyn ClusterView, service: &Object, plan: &mut Plan) {
        let ports = self.ports.iter().map(|PortMapping { port, pod_port }| {
            json!({"name": port_name(*port), "protocol": port.protocol.name(), "port": pod_port})
        });
        let ports = ports.collect::<Value>();
        let mut contents = BTreeMap::new();
        if usable_addresses(&self.spec, service).is_ok() {
            for family in ip_families(service) {
                let group = PortGroup { ports: ports.clone(), endpoints: self.ingress_pods(view, family) };
                // The key names no ports, so that a slice keeps its name when a listener is added.
                contents.insert((family, String::new()), group);
            }
        }
        let slices = SliceSet {
            manager: COMPONENT,
            owner: service,
            service: service.name(),
            headless: false,
            sleepers: &[],
        };
        slices.write(view, contents, plan);
    }

    /// The ingress pods as endpoints. A hint makes each node prefer its own pod, which then sees the client's
    /// address.
    fn ingress_pods(&self, view: &dyn ClusterView, family: IpFamily) -> Vec<Endpoint> {
        let slices = view.slices_for_service(self.ingress.namespace(), self.ingress.name());
        let of_family =
            slices.iter().filter(|slice| endpoint_slice::ADDRESS_TYPE.text(slice) == family.name());
        let copies = of_family.flat_map(|slice| endpoint_slice::ENDPOINTS.get(slice)).map(|pod| {
            let mut copy = pod.clone();
            endpoint::HINTS.set(&mut copy, json!({"forNodes": [{"name": endpoint::NODE_NAME.get(pod)}]}));
            copy
        });
        copies.collect()
    }
}

fn port_name(port: TransportPort) -> String {
    format!("{}-{}", port.protocol.name().to_ascii_lowercase(), port.number)
}
