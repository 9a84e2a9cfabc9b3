//! Allocation of Service addresses and ports: no duplicates and no leaks.

use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::task::JoinSet;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_state::{Key, Operation, Precondition, Transaction};

use super::{TestServer, admin, api, object, target};
use crate::fake::{FakeApiServer, SequentialIds};
use crate::{ApiServer, ApiServerSettings, DeleteOptions, Target};

fn service(name: &str, spec: Value) -> Object {
    let mut service = object(json!({"metadata": {"name": name}, "spec": {"ports": [{"port": 80}]}}));
    for (key, value) in spec.as_object().expect("a map") {
        service.set(&["spec", key], value.clone());
    }
    service
}

async fn refusal(api: &TestServer, target: &Target, service: Object) -> String {
    api.0.create(&admin(), target, service).await.expect_err("refused").message
}

fn allocated(api: &TestServer) -> Vec<String> {
    let state = api.0.state();
    let mut allocated: Vec<String> =
        state.list("xebec/clusterips", None).map(|(_, name, _)| name.to_string()).collect();
    allocated.extend(state.list("xebec/nodeports", None).map(|(_, name, _)| name.to_string()));
    allocated
}

#[tokio::test]
async fn requested_addresses_are_allocated_or_refused() {
    let api = api().await;
    let services = target("services", "");
    let fixed = api.create("services", service("a", json!({"clusterIP": "10.43.7.7"}))).await;
    assert_eq!(fixed.get(&["spec", "clusterIPs"]), Some(&json!(["10.43.7.7"])));
    for (spec, expected) in [
        (json!({"clusterIP": "10.43.7.7"}), "provided IP is already allocated"),
        (json!({"clusterIP": "10.44.0.9"}), "the provided IP is not in the valid range 10.43.0.0/16"),
        (json!({"clusterIP": "10.43.0.1"}), "reserved for the Service default/kubernetes"),
        (json!({"clusterIP": "10.43.0.10"}), "reserved for the Service kube-system/kube-dns"),
        (
            json!({"type": "NodePort", "ports": [{"port": 80, "nodePort": 80}]}),
            "The range of valid ports is 30000-32767",
        ),
    ] {
        let message = refusal(&api, &services, service("b", spec)).await;
        assert!(message.contains(expected), "{message}");
    }
    let kubernetes = api.create("services", service("kubernetes", json!({"clusterIP": "10.43.0.1"}))).await;
    assert_eq!(kubernetes.text(&["spec", "clusterIP"]), "10.43.0.1");
    let headless = api.create("services", service("headless", json!({"clusterIP": "None"}))).await;
    assert_eq!(headless.get(&["spec", "clusterIPs"]), Some(&json!(["None"])));
    assert_eq!(allocated(&api), ["10.43.0.1", "10.43.7.7"]);
}

#[tokio::test]
async fn released_addresses_are_free_again() {
    let api = api().await;
    let ports = json!([{"port": 80, "nodePort": 30080}, {"port": 53, "protocol": "UDP", "name": "u"}]);
    let ports = json!({"type": "NodePort", "ports": ports});
    let mut spec = ports.clone();
    spec["ports"][0]["name"] = "t".into();
    let created = api.create("services", service("a", spec)).await;
    let ip = created.text(&["spec", "clusterIP"]).to_owned();
    let assigned =
        created.get(&["spec", "ports"]).and_then(|ports| ports[1].get("nodePort")).and_then(Value::as_u64);
    let assigned = assigned.expect("a port is given").to_string();
    assert_eq!(allocated(&api).len(), 3);

    let target = target("services", "a");
    let narrowed = api.patch(&target, json!({"spec": {"type": "ClusterIP"}})).await;
    assert_eq!(narrowed.text(&["spec", "clusterIP"]), ip, "an address is kept");
    assert_eq!(allocated(&api), [ip.as_str()], "30080 and {assigned} are free");
    let widened = api.patch(&target, json!({"spec": {"type": "NodePort"}})).await;
    assert_eq!(allocated(&api).len(), 3, "{widened:?}");
    let patch = json!({"spec": {"type": "ExternalName", "externalName": "example.com", "ports": null}});
    let external = api.patch(&target, patch).await;
    assert_eq!((external.get(&["spec", "clusterIP"]), allocated(&api)), (None, vec![]));
    let back = api
        .patch(&target, json!({"spec": {"type": "ClusterIP", "externalName": null, "ports": [{"port": 80}]}}))
        .await;
    assert_eq!(allocated(&api), [back.text(&["spec", "clusterIP"])]);
    api.0.delete(&admin(), &target, &DeleteOptions::default()).await.expect("deleted");
    assert_eq!(allocated(&api), Vec::<String>::new());
}

/// One port number in two protocols gets a single node port. No other Service gets it, and it is free
/// again after both are removed.
#[tokio::test]
async fn same_port_in_two_protocols_shares_a_node_port() {
    let api = api().await;
    let services = target("services", "");
    let dns = target("services", "dns");
    let ports = json!([{"name": "u", "port": 53, "protocol": "UDP"}, {"name": "t", "port": 53},
        {"name": "other", "port": 9153}]);
    let created = api.create("services", service("dns", json!({"type": "NodePort", "ports": ports}))).await;
    let assigned = |service: &Object| -> Vec<u64> {
        let ports = service.get(&["spec", "ports"]).and_then(Value::as_array).expect("ports");
        ports.iter().filter_map(|port| port.get("nodePort")?.as_u64()).collect()
    };
    let numbers = assigned(&created);
    assert!(numbers[0] == numbers[1] && numbers[1] != numbers[2], "{numbers:?}");
    let taken =
        json!({"type": "NodePort", "ports": [{"port": 53, "protocol": "UDP", "nodePort": numbers[0]}]});
    let message = refusal(&api, &services, service("b", taken)).await;
    assert!(message.contains("provided port is already allocated"), "{message}");
    let ports = json!([{"name": "t", "port": 53}, {"name": "other", "port": 9153}]);
    let narrowed = api.patch(&dns, json!({"spec": {"ports": ports}})).await;
    assert_eq!(assigned(&narrowed), numbers[1..], "each port keeps its own");
    assert_eq!(allocated(&api).len(), 3);
    let ports =
        json!([{"name": "t", "port": 54, "nodePort": 31000}, {"name": "u", "port": 54, "protocol": "UDP"}]);
    let moved = api.patch(&dns, json!({"spec": {"ports": ports}})).await;
    assert_eq!(assigned(&moved), [31000, 31000]);
    assert_eq!(allocated(&api)[1..], ["31000"]);
}

/// Three masters with the same random numbers allocate a whole range concurrently: no port is allocated
/// twice, none is left over, and the next request fails.
#[tokio::test]
async fn concurrent_masters_allocate_without_collisions() {
    const EACH: u16 = 20;
    let FakeApiServer { store, clock, .. } = FakeApiServer::new().await;
    let master = |_| {
        let node_ports = 30_000..=30_000 + 3 * EACH - 1;
        let ids = Arc::new(SequentialIds::default());
        let settings =
            ApiServerSettings { clock: clock.clone(), ids, node_ports, ..ApiServerSettings::default() };
        Arc::new(ApiServer::new(store.clone(), settings))
    };
    let masters: [Arc<ApiServer>; 3] = std::array::from_fn(master);
    let mut writes = JoinSet::new();
    for number in 0..3 * EACH {
        let master = Arc::clone(&masters[usize::from(number % 3)]);
        let service = service(&format!("s{number}"), json!({"type": "NodePort"}));
        writes.spawn(async move { master.create(&admin(), &target("services", ""), service).await });
    }
    let mut addresses = BTreeSet::new();
    let mut node_ports = BTreeSet::new();
    while let Some(created) = writes.join_next().await {
        let created = created.expect("it did not panic").expect("the range has enough ports");
        assert!(addresses.insert(created.text(&["spec", "clusterIP"]).to_owned()), "{created:?}");
        let port = created.get(&["spec", "ports"]).and_then(|ports| ports[0]["nodePort"].as_u64());
        assert!(node_ports.insert(port.expect("a port is given")), "{created:?}");
    }
    assert_eq!(node_ports, (30_000..30_000 + u64::from(3 * EACH)).collect());
    let api = TestServer(Arc::clone(&masters[0]));
    let message = refusal(&api, &target("services", ""), service("b", json!({"type": "NodePort"}))).await;
    assert!(message.contains("spec.ports[0].nodePort: the node port range has no free port"), "{message}");
    masters[1].delete(&admin(), &target("services", "s7"), &DeleteOptions::default()).await.expect("deleted");
    api.create("services", service("b", json!({"type": "NodePort"}))).await;
}

#[tokio::test]
async fn concurrent_masters_never_allocate_the_same_address() {
    let FakeApiServer { server, store, .. } = FakeApiServer::new().await;
    // Another master has just allocated the port that this one would try next.
    let dry = crate::RequestContext { dry_run: true, ..admin() };
    let services = target("services", "");
    let drawn = server.create(&dry, &services, service("a", json!({}))).await.expect("create succeeds");
    let next: u32 =
        u32::from(drawn.text(&["spec", "clusterIP"]).parse::<std::net::Ipv4Addr>().expect("an address"));
    let operations = (0..50)
        .map(|step| Key::new("xebec/clusterips", "", &std::net::Ipv4Addr::from(next + step).to_string()))
        .map(|key| Operation::Put(key, "{}".into()))
        .collect();
    store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    let created = server.create(&admin(), &services, service("a", json!({}))).await.expect("drawn again");
    let address: u32 =
        u32::from(created.text(&["spec", "clusterIP"]).parse::<std::net::Ipv4Addr>().expect("an address"));
    assert!(!(next..next + 50).contains(&address), "{created:?}");
    let key = Key::new("xebec/clusterips", "", created.text(&["spec", "clusterIP"]));
    let again = Transaction { preconditions: vec![Precondition::Absent(key)], ..Transaction::default() };
    assert_matches!(store.propose_elsewhere(&again), xebec_state::TransactionReply::Refused(_));
}
