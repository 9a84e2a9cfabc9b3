//! Routes that are updated serve the same as routes that are compiled whole.

use std::collections::BTreeMap;

use proptest::prelude::*;
use xebec_service_routes::ServiceCatalog;

use super::*;
use crate::tests::web;

const HOSTS: [&str; 4] = ["a.x.com", "b.x.com", "own.x.com", "y.com"];

/// The caches of an ingress, and what it has compiled from them.
#[derive(Default)]
struct UpdatedCluster {
    resources: BTreeMap<String, Arc<Option<GatewayResource>>>,
    services: BTreeMap<&'static str, [Arc<Object>; 2]>,
    pod_ports: PodPorts,
    catalog: ServiceCatalog,
    routes: ServedRoutes,
}

impl UpdatedCluster {
    fn new() -> Self {
        let listener = |hostname| json!({"port": 80, "protocol": "HTTP", "hostname": hostname});
        let gateway = gateway("g", json!({"listeners": [listener(""), listener("own.x.com")]}));
        let mut cluster =
            Self { pod_ports: compile(std::slice::from_ref(&gateway)).ports, ..Self::default() };
        cluster.put(&resource("GatewayClass", "xebec", json!({"controllerName": GATEWAY_CONTROLLER})));
        cluster.put(&gateway);
        cluster
    }

    fn put(&mut self, object: &Object) {
        self.resources.insert(object.uid().to_owned(), Arc::new(GatewayResource::from_object(object)));
    }

    fn update(&mut self) -> IngressTable {
        let list = |index: usize| self.services.values().map(|pair| Arc::clone(&pair[index])).collect();
        let changes = self.catalog.update(list(0), list(1));
        let context = RouteContext {
            catalog: &self.catalog,
            touched_services: &changes.touched,
            pod_ports: &self.pod_ports,
            lookup: &KnownReferences,
        };
        self.routes.update(self.resources.values().cloned().collect(), &context);
        let mut table = IngressTable::default();
        self.routes.latest().add_to(&mut table);
        table
    }

    fn compile_whole(&self) -> IngressTable {
        let objects = GatewayObjects::new(self.resources.values().filter_map(|it| Option::as_ref(it)));
        let mut table = IngressTable::default();
        let compiled = objects.compile(&self.catalog, &KnownReferences);
        compiled.into_routes(&self.pod_ports).add_to(&mut table);
        table
    }

    fn find(&self, table: &IngressTable, host: &str, path: &str) -> Option<Arc<crate::IngressBackend>> {
        let arrival = Arrival { pod_port: self.pod_ports.of_gateway("g")[0].pod_port, ..Arrival::default() };
        let request = Request::get(path).body(()).expect("a request");
        let found = table.gateway_ports[&arrival.pod_port].find(&arrival, host, &request);
        found.expect("a plain path")?.choose(0).cloned()
    }

    /// Who gets each request, and then all backends.
    fn describe(&self, table: &IngressTable) -> Vec<String> {
        let line =
            |it: &Arc<crate::IngressBackend>| format!("{} {} {:?}", it.ingress, it.service, it.endpoints);
        let requests = HOSTS.iter().flat_map(|host| ["/", "/api", "/API"].map(|path| (host, path)));
        let answers =
            requests.map(|(host, path)| format!("{:?}", self.find(table, host, path).as_ref().map(line)));
        let mut backends = Vec::from_iter(table.backends.iter().map(line));
        backends.sort();
        answers.chain(backends).collect()
    }
}

#[derive(Clone, Debug)]
enum ClusterChange {
    PutRoute(Object),
    DeleteRoute(String),
    PutService(&'static str, u8),
    DeleteService(&'static str),
}

fn arbitrary_change() -> impl Strategy<Value = ClusterChange> {
    let route_name = || "[1-5]";
    let service = || prop::sample::select(vec!["a", "b", "c"]);
    let host = prop_oneof![8 => prop::sample::select(&HOSTS[..]), 1 => Just("*.x.com")];
    let hosts = prop_oneof![8 => prop::collection::vec(host, 1..3), 1 => Just(Vec::new())];
    let path = prop::sample::select(vec!["/", "/api"]);
    let put_route = (route_name(), hosts, path, service(), prop::bool::weighted(0.2));
    let put_route = put_route.prop_map(|(name, hosts, path, service, is_invalid)| {
        let mut rule = rule("PathPrefix", path, service);
        if is_invalid {
            rule["sessionPersistence"] = json!({});
        }
        ClusterChange::PutRoute(route("HTTPRoute", &name, &hosts, json!([rule])))
    });
    prop_oneof![
        5 => put_route,
        2 => route_name().prop_map(ClusterChange::DeleteRoute),
        3 => (service(), 1_u8..4).prop_map(|(name, last)| ClusterChange::PutService(name, last)),
        1 => service().prop_map(ClusterChange::DeleteService),
    ]
}

proptest! {
    #[test]
    fn updates_serve_what_a_whole_table_serves(
        bursts in prop::collection::vec(prop::collection::vec(arbitrary_change(), 1..3), 1..12),
    ) {
        let mut cluster = UpdatedCluster::new();
        for burst in bursts {
            for change in burst {
                match change {
                    ClusterChange::PutRoute(route) => cluster.put(&route),
                    ClusterChange::DeleteRoute(name) => drop(cluster.resources.remove(&name)),
                    ClusterChange::PutService(name, last) => {
                        cluster.services.insert(name, web(name, last).map(Arc::new));
                    }
                    ClusterChange::DeleteService(name) => drop(cluster.services.remove(name)),
                }
            }
            let updated = cluster.update();
            prop_assert_eq!(cluster.describe(&updated), cluster.describe(&cluster.compile_whole()));
        }
    }
}

#[test]
fn a_change_leaves_other_hosts_as_they_are() {
    let mut cluster = UpdatedCluster::new();
    for (name, host) in [("a", HOSTS[0]), ("b", HOSTS[1])] {
        cluster.put(&route("HTTPRoute", name, &[host], json!([rule("PathPrefix", "/", name)])));
    }
    let before = cluster.update();
    cluster.services.insert("b", web("b", 1).map(Arc::new));
    let after = cluster.update();
    let is_shared = |host| {
        let [old, new] = [&before, &after].map(|table| cluster.find(table, host, "/").expect("a route"));
        Arc::ptr_eq(&old, &new)
    };
    assert_eq!([HOSTS[0], HOSTS[1]].map(is_shared), [true, false]);
}

#[test]
fn a_route_gets_its_place_when_an_older_one_frees_the_budget() {
    let mut cluster = UpdatedCluster::new();
    let many_hosts = Vec::from_iter((0..500).map(|number| format!("h{number}.com")));
    let many_hosts = Vec::from_iter(many_hosts.iter().map(String::as_str));
    let rules = json!([{"matches": vec![json!({}); 100], "backendRefs": [service("a", 1)]}]);
    cluster.put(&route("HTTPRoute", "1", &many_hosts, rules));
    cluster.update();
    cluster.put(&route("HTTPRoute", "2", &[HOSTS[0]], json!([rule("PathPrefix", "/", "a")])));
    let full = cluster.update();
    cluster.resources.remove("1");
    let freed = cluster.update();
    assert_eq!([full, freed].map(|table| cluster.find(&table, HOSTS[0], "/").is_some()), [false, true]);
}
