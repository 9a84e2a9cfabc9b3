//! Publishes the host ports of a node's pods in an annotation of the Node, for the node's proxy.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::host_port::host_ports;
use xebec_model::object::metadata;
use xebec_model::pod;
use xebec_service_routes::{HOST_PORTS, HostPortRoute};

use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;

const COMPONENT: &str = "host-port-controller";
/// So many routes take less than half of the 256 KiB that an object has for annotations.
const MAX_ROUTES: usize = 2048;

/// The controller of host ports.
pub(crate) struct HostPorts;

impl Controller for HostPorts {
    fn name(&self) -> &'static str {
        "host-ports"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let node = match resource {
            NODES => Some(object.name()),
            PODS if !host_ports(object).is_empty() => pod::spec::NODE_NAME.find(object),
            _ => None,
        };
        node.map(|name| ObjectKey::new(NODES, "", name)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(node) = view.get(NODES, "", &key.name) else { return plan };
        let mut routes =
            routes_by_precedence(view.related(&ObjectLink::HostPortPodsOfNode(key.name.clone())));
        if routes.len() > MAX_ROUTES {
            routes.truncate(MAX_ROUTES);
            let message = format!(
                "only the {MAX_ROUTES} oldest host ports are open: use hostNetwork for pods with many ports"
            );
            plan.warn_once(view, COMPONENT, &node, "TooManyHostPorts", message);
        }
        let mut new = node.clone();
        if routes.is_empty() {
            metadata::ANNOTATIONS.remove_key(&mut new, HOST_PORTS);
        } else {
            metadata::ANNOTATIONS.insert(&mut new, HOST_PORTS, routes.join(", "));
        }
        plan.update(&node, new);
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NODES)
    }
}

/// Pods that bypass the scheduler may ask for the same port. The proxy serves the first route.
fn routes_by_precedence(mut pods: Vec<Object>) -> Vec<String> {
    pods.sort_by_cached_key(|pod| {
        (pod.is_terminating(), metadata::CREATION_TIMESTAMP.find(pod), pod.uid().to_owned())
    });
    pods.iter().flat_map(HostPortRoute::for_pod).map(|route| route.to_string()).collect()
}

#[cfg(test)]
mod tests;
