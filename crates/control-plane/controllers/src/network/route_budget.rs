//! Reports the Services that the proxies, DNS and the ingress leave out, because their namespace has too
//! many routes. The system pods decide by the same function, and write nothing. A key is a namespace.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_service_routes::ServiceCatalog;
use xebec_service_routes::route_budget::{MAX_ROUTES_PER_NAMESPACE, service_routes, slice_routes};

use crate::controller::{Controller, ObjectKey};
use crate::object_link::ObjectLink;
use crate::plan::Plan;
use crate::resources::{ENDPOINT_SLICES, NAMESPACES, SERVICES};
use crate::view::ClusterView;

const COMPONENT: &str = "route-budget-controller";
/// One object with this power of two of routes exceeds the budget.
const LARGEST_SIZE: u32 = MAX_ROUTES_PER_NAMESPACE.ilog2() + 1;

/// The controller of the event `TooManyRoutes`.
pub(crate) struct RouteBudget;

impl Controller for RouteBudget {
    fn name(&self) -> &'static str {
        "route-budget"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let Some(count) = routes(resource, object) else { return Vec::new() };
        let previous = view.previous(resource, object.namespace(), object.name());
        if previous.is_some_and(|previous| routes(resource, &previous) == Some(count)) {
            return Vec::new();
        }
        vec![ObjectKey::new(NAMESPACES, "", object.namespace())]
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if most_routes(view, &key.name) <= MAX_ROUTES_PER_NAMESPACE {
            return plan;
        }
        let [services, slices] =
            [SERVICES, ENDPOINT_SLICES].map(|resource| view.list(resource, Some(&key.name)));
        let catalog = ServiceCatalog::new(&services, &slices);
        for service in services.iter().filter(|service| catalog.is_over_budget(service)) {
            let message = format!(
                "this Service is not served: its namespace has more than {MAX_ROUTES_PER_NAMESPACE} routes \
                 (ports times endpoints, addresses and source ranges), and it is among the largest: give it \
                 fewer ports, or move it to another namespace"
            );
            plan.warn_once(view, COMPONENT, service, "TooManyRoutes", message);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NAMESPACES)
    }
}

fn routes(resource: &str, object: &Object) -> Option<usize> {
    match resource {
        SERVICES => Some(service_routes(object)),
        ENDPOINT_SLICES => Some(slice_routes(object)),
        _ => None,
    }
}

pub(crate) fn size_link(resource: &str, object: &Object) -> Option<ObjectLink> {
    let size = routes(resource, object)?.min(1 << LARGEST_SIZE).next_power_of_two().ilog2();
    Some(ObjectLink::RoutesOfNamespace(object.namespace().into(), size))
}

/// A bound for the routes of a namespace that reads no object.
fn most_routes(view: &dyn ClusterView, namespace: &str) -> usize {
    let of_size = |size| view.count_related(&ObjectLink::RoutesOfNamespace(namespace.into(), size)) << size;
    (0..=LARGEST_SIZE).map(of_size).sum()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;
    use crate::tests::TestCluster;

    #[test]
    fn only_a_service_that_is_left_out_gets_an_event() {
        let mut cluster = TestCluster::new();
        for (name, size) in [("huge", 600), ("web", 1)] {
            let ports: Value =
                (1..=size).map(|port| json!({"name": format!("p{port}"), "port": port})).collect();
            let addresses: Value =
                (0..size).map(|it| json!(format!("198.18.{}.{}", it / 200, it % 200))).collect();
            cluster.put(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
                "spec": {"ports": ports, "externalIPs": addresses}}));
        }
        cluster.reconcile(&RouteBudget, &ObjectKey::new(NAMESPACES, "", "default"));
        assert_eq!(cluster.take_log().trim(), "Warning Service/huge: TooManyRoutes");
    }
}
