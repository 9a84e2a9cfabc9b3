//! The whole proxy, from the API's objects to connections.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::fake::{FakeMaster, Store, client_for};
use xebec_json::{Value, json};

use super::*;
use crate::config::ProxyConfig;
use crate::service_watch::watch_and_serve;

fn put(store: &Store, object: &Value) {
    store.put(Object::from_json(object.to_string().as_bytes()).expect("a map"));
}

fn slice(address: &str) -> Value {
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"namespace": "default", "name": "web", "labels": {"kubernetes.io/service-name": "web"}},
        "ports": [{"name": "", "port": 8080, "protocol": "TCP"}],
        "endpoints": [{"addresses": [address], "conditions": {"ready": true}}],
    })
}

#[test]
fn changes_of_services_and_endpoints_take_effect() {
    let Some(net) = TestNetwork::new() else { return };
    let local_pod = net.serve("pod1", "10.42.0.2:8080");
    let remote_pod = net.serve("pod3", "10.42.1.2:8080");
    let store = Arc::new(Store::default());
    put(&store, &slice("10.42.0.2"));
    let cancel = CancellationToken::new();
    let master_store = Arc::clone(&store);
    let stop = cancel.clone();
    let proxy = net.start_on_node(move || async move {
        let mut master = FakeMaster::with_store(master_store).await;
        let config =
            ProxyConfig::from_environment(|key| (key == "XEBEC_SERVERS").then(|| "unused".to_owned()));
        watch_and_serve(
            client_for(&[&master]),
            &config.expect("a valid configuration"),
            Default::default(),
            &stop,
        )
        .await
        .expect("served");
        master.stop().await;
    });
    put(
        &store,
        &json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "web"},
            "spec": {"clusterIP": "10.43.0.5", "ports": [{"port": 80}]}}),
    );
    let answers = |address: &'static str| {
        move |answer: &std::io::Result<String>| {
            answer.as_ref().is_ok_and(|answer| answer.starts_with(address))
        }
    };
    net.request_until("pod2", "10.43.0.5:80", answers("10.42.0.2:8080"));
    put(&store, &slice("10.42.1.2"));
    net.request_until("pod2", "10.43.0.5:80", answers("10.42.1.2:8080"));
    assert!(store.remove("services", "default", "web").is_some());
    let refused = |answer: &std::io::Result<String>| {
        answer.as_ref().is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    };
    net.request_until("pod2", "10.43.0.5:80", refused);
    cancel.cancel();
    proxy.join().expect("a clean shutdown");
    drop((local_pod, remote_pod));
}
