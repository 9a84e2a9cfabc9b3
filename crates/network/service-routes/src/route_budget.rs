//! Bounds what the Services of one namespace cost the proxies, DNS and the ingress.
//!
//! Each port of a Service is combined with each of its endpoints, addresses and source ranges, so a few
//! kilobytes can ask every node for millions of routes. A namespace therefore has a budget. Its smallest
//! Services are served first, and those that no longer fit are left out everywhere. The leader and
//! `xctl why` use the same [catalog](crate::ServiceCatalog) to report them.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::service::is_headless;
use xebec_model::service::{spec, status};
use xebec_model::{endpoint, endpoint_slice};

use crate::load_balancer::has_foreign_addresses;
use crate::source_ranges::written_ranges;

/// The maximum number of routes of one namespace.
pub const MAX_ROUTES_PER_NAMESPACE: usize = 250_000;

/// The routes that a Service has without endpoints. The proxy ignores one without a ClusterIP.
#[must_use]
pub fn service_routes(service: &Object) -> usize {
    if is_headless(service) {
        return 0;
    }
    let of_status =
        if has_foreign_addresses(service) { status::load_balancer::INGRESS.get(service).len() } else { 0 };
    let addresses =
        spec::CLUSTER_IPS.get(service).len().max(1) + spec::EXTERNAL_IPS.get(service).len() + of_status;
    spec::PORTS.get(service).len() * (addresses + written_ranges(service).len())
}

/// The routes that a slice adds to its Service.
#[must_use]
pub fn slice_routes(slice: &Object) -> usize {
    let count_addresses = |endpoint| endpoint::ADDRESSES.find(endpoint).map_or(1, |all| all.len());
    let addresses = endpoint_slice::ENDPOINTS.get(slice).map(count_addresses);
    endpoint_slice::PORTS.get(slice).len().max(1) * addresses.sum::<usize>().max(1)
}

/// The Services of one namespace that do not fit, from the routes of each.
pub(crate) fn left_out<N: Ord + Clone>(routes: &BTreeMap<N, usize>) -> Vec<N> {
    let mut total: usize = routes.values().sum();
    if total <= MAX_ROUTES_PER_NAMESPACE {
        return Vec::new();
    }
    let mut by_size: Vec<(usize, &N)> = routes.iter().map(|(name, routes)| (*routes, name)).collect();
    by_size.sort_unstable();
    let mut left_out = Vec::new();
    while total > MAX_ROUTES_PER_NAMESPACE
        && let Some((routes, name)) = by_size.pop()
    {
        total -= routes;
        left_out.push(name.clone());
    }
    debug_assert!(total <= MAX_ROUTES_PER_NAMESPACE, "the remaining Services fit the budget");
    left_out
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};
    use xebec_model::well_known::SERVICE_NAME;

    use super::*;
    use crate::{ProxyNode, ServiceCatalog, build_route_table};

    fn object(value: &Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("a map")
    }

    fn address(number: usize) -> String {
        format!("10.42.{}.{}", number / 256, number % 256)
    }

    /// A Service and its slice, with the ports 1, 2 and so on.
    fn service(namespace: &str, name: &str, ports: usize, endpoints: usize) -> (Object, Object) {
        let ports: Value =
            (1..=ports).map(|port| json!({"name": format!("p{port}"), "port": port})).collect();
        let endpoints: Value = (0..endpoints).map(|number| json!({"addresses": [address(number)]})).collect();
        let metadata = json!({"namespace": namespace, "name": name, "labels": {SERVICE_NAME: name}});
        let service = json!({"metadata": metadata, "spec": {"clusterIP": "10.43.0.7", "ports": ports}});
        let slice =
            json!({"metadata": metadata, "addressType": "IPv4", "ports": ports, "endpoints": endpoints});
        (object(&service), object(&slice))
    }

    #[test]
    fn the_largest_services_of_a_namespace_are_left_out() {
        let (services, slices): (Vec<_>, Vec<_>) = [
            service("a", "large", 200, 999),
            service("a", "medium", 100, 999),
            service("a", "small", 1, 1),
            service("b", "at-the-limit", 250, 999),
        ]
        .into_iter()
        .unzip();
        let catalog = ServiceCatalog::new(&services, &slices);
        let left_out = services.iter().filter(|service| catalog.is_over_budget(service));
        assert_eq!(Vec::from_iter(left_out.map(Object::name)), ["large"]);
    }

    #[test]
    fn ports_multiply_addresses_and_source_ranges() {
        for (field, mask) in [("externalIPs", ""), ("loadBalancerSourceRanges", "/32")] {
            let (mut service, _) = service("a", "wide", 500, 0);
            service.set(&["spec", field], (0..500).map(|number| address(number) + mask).collect::<Value>());
            assert!(ServiceCatalog::new([&service], []).is_over_budget(&service), "{field}");
        }
    }

    #[test]
    fn a_service_with_millions_of_routes_costs_only_itself() {
        let (services, slices): (Vec<_>, Vec<_>) =
            [service("a", "huge", 10_000, 1000), service("a", "web", 1, 2)].into_iter().unzip();
        let routes = build_route_table(&services, &slices, &ProxyNode::default());
        let served: Vec<_> = routes.iter().map(|port| (port.name.as_str(), port.endpoints.len())).collect();
        assert_eq!(served, [("a/web:p1", 2)]);
    }

    #[test]
    fn a_service_with_many_ports_is_served() {
        let (service, slice) = service("a", "media", 20_000, 2);
        let routes = build_route_table(&[service], &[slice], &ProxyNode::default());
        assert_eq!(routes.iter().filter(|port| port.endpoints.len() == 2).count(), 20_000);
    }
}
