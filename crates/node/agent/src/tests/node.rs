//! The Node object.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::fake::{FakeMaster, Fault, client_for};
use xebec_client::{Cache, CacheSelection};
use xebec_json::json;
use xebec_model::condition;
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;
use crate::config::AgentConfig;

#[tokio::test(start_paused = true)]
async fn labels_follow_the_configuration_and_others_stay() {
    let cluster = TestCluster::start().await;
    let labels = json!({"tier": "back", "kubernetes.io/os": "linux", "zone": "foreign"});
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1", "labels": labels}, "spec": {}}),
    );
    let reporter = cluster.spawn_node_reporter();
    let node_labels = |cluster: &TestCluster| {
        let node = cluster.api.store.get("nodes", "", "n1").expect("a node");
        node.get(&["metadata", "labels"]).cloned().expect("labels")
    };
    let expected = json!({"tier": "front", "zone": "foreign", "kubernetes.io/hostname": "n1",
        "kubernetes.io/os": "linux", "kubernetes.io/arch": xebec_apimachinery::release::ARCHITECTURE});
    cluster.until("the labels", |cluster| node_labels(cluster) == expected).await;
    let root = cluster.config.data_dir.join("local-path").display().to_string();
    let node = |cluster: &TestCluster| cluster.api.store.get("nodes", "", "n1").expect("a node");
    cluster.until("the status", |cluster| node(cluster).get(&["status"]).is_some()).await;
    assert_eq!(node(&cluster).text(&["metadata", "annotations", "xebec.io/local-path-root"]), root);
    let _ = cluster.api.take_calls();
    cluster.advance_seconds(60).await;
    let calls = cluster.api.take_calls();
    assert!(
        !calls.iter().any(|call| call.contains("nodes /n1")),
        "an idle node neither reads nor writes: {calls:?}"
    );
    let mut changed = node(&cluster);
    changed.set(&["metadata", "labels", "tier"], "back");
    cluster.put(changed.into_value());
    cluster.advance_seconds(11).await;
    cluster.until("the corrected label", |cluster| node_labels(cluster) == expected).await;
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}

#[tokio::test(start_paused = true)]
async fn refused_label_does_not_block_the_status() {
    let cluster = TestCluster::start().await;
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}, "spec": {}}));
    cluster.advance_seconds(1).await;
    let _ = cluster.api.take_calls();
    // The first error is for the read, which ignores it, the second for the labels.
    let refused = ApiError::new(Reason::Forbidden, "node \"n1\" is not allowed to modify its labels");
    cluster.api.fail_next(Fault::DoThenFail(refused.clone()));
    cluster.api.fail_next(Fault::Refuse(refused));
    let reporter = cluster.spawn_node_reporter();
    let node = |cluster: &TestCluster| cluster.api.store.get("nodes", "", "n1").expect("a node");
    cluster.until("the status", |cluster| node(cluster).get(&["status", "capacity"]).is_some()).await;
    let calls = cluster.api.take_calls().into_iter().filter(|call| call.ends_with(" /n1"));
    // The second patch is for the annotation.
    let expected = ["get nodes /n1", "patch nodes /n1", "patch nodes /n1", "patch nodes/status /n1"];
    assert_eq!(calls.collect::<Vec<_>>(), expected);
    cluster
        .until("the labels", |cluster| node(cluster).labels().any(|label| label == ("tier", "front")))
        .await;
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}

/// The proxy gets the masters' addresses when it starts. On a host that is also a master, they change with
/// the node's address.
#[tokio::test(start_paused = true)]
async fn host_network_pods_restart_after_an_address_change() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let env = json!([{"name": "IP", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}]);
    let spec = |host_network: bool| json!({"hostNetwork": host_network, "containers": [{"name": "web", "image": "nginx", "env": env}]});
    let uid = cluster.bind("proxy", spec(true));
    cluster.bind("other", spec(false));
    cluster.until_running("proxy").await;
    cluster.until_running("other").await;
    cluster.restart().await;
    cluster.advance_seconds(40).await;
    assert_eq!(cluster.container("proxy")["restartCount"], 0, "the address is the same");
    cluster
        .restart_with(|cluster| AgentConfig { address: [192, 0, 2, 9].into(), ..cluster.config.clone() })
        .await;
    cluster.until("the next run", |cluster| cluster.container("proxy")["restartCount"] == 1).await;
    cluster.until_running("proxy").await;
    let env = cluster.runtime.container_spec(&uid, "web.1").expect("the runtime has the spec").env;
    assert_eq!(env, [("IP".to_owned(), "192.0.2.9".to_owned())]);
    let output = |name: &str| ["podIP", "hostIP"].map(|field| cluster.status(name)[field].clone());
    assert_eq!(output("proxy"), ["192.0.2.9", "192.0.2.9"]);
    cluster.advance_seconds(40).await;
    assert_eq!(output("other")[1], "192.0.2.9");
    let restarts = ["proxy", "other"].map(|name| cluster.container(name)["restartCount"].clone());
    assert_eq!(restarts, [1, 0]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn extended_resources_of_the_capacity_are_allocatable() {
    let cluster = TestCluster::start().await;
    let status = json!({"capacity": {"example.com/new": "5"}, "allocatable": {"example.com/gone": "1"}});
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}, "status": status}));
    let reporter = cluster.spawn_node_reporter();
    let node = |cluster: &TestCluster| cluster.api.store.get("nodes", "", "n1").expect("a node");
    cluster.until("the status", |cluster| node(cluster).get(&["status", "nodeInfo"]).is_some()).await;
    let node = node(&cluster);
    for list in ["capacity", "allocatable"] {
        let extended: Vec<_> =
            node.text_map(&["status", list]).filter(|(name, _)| name.contains('/')).collect();
        assert_eq!(extended, [("example.com/new", "5")]);
    }
    let _ = cluster.api.take_calls();
    cluster.advance_seconds(60).await;
    let calls = cluster.api.take_calls();
    assert!(!calls.iter().any(|call| call.starts_with("patch nodes")), "{calls:?}");
    cluster.stop().await;
    reporter.await.expect("it ends with the agent");
}

/// Every state of the condition `Ready` that the node has from now until it is true.
async fn ready_states(cluster: &TestCluster) -> Vec<String> {
    let states = std::cell::RefCell::new(Vec::new());
    let is_ready = |cluster: &TestCluster| {
        let node = cluster.api.store.get("nodes", "", "n1").unwrap_or_default();
        let ready = condition::find(&node, "Ready").map(|ready| ready.json());
        states.borrow_mut().extend(ready.map(|ready| format!("{} {}", ready["status"], ready["message"])));
        ready.is_some_and(|ready| ready["status"] == "True")
    };
    cluster.until("ready", is_ready).await;
    let mut states = states.into_inner();
    states.dedup();
    states
}

#[tokio::test(start_paused = true)]
async fn node_is_unready_only_while_a_list_keeps_failing() {
    let ready = r#""True" "kubelet is posting ready status""#;
    let unready = r#""False" "the agent cannot list Services, so no new pod starts: the page is too large""#;
    for (failures, expected) in [(3, &[ready][..]), (60, &[unready, ready])] {
        let mut cluster = TestCluster::start().await;
        let master = FakeMaster::start().await;
        for _ in 0..failures {
            master.fail_next(Fault::Refuse(ApiError::new(Reason::InternalError, "the page is too large")));
        }
        let (services, _) = Cache::start(client_for(&[&master]), CacheSelection::all(("", "services")));
        cluster.require_list("Services", services);
        let reporter = cluster.spawn_node_reporter();
        assert_eq!(ready_states(&cluster).await, expected);
        cluster.stop().await;
        reporter.await.expect("it ends with the agent");
    }
}

#[tokio::test(start_paused = true)]
async fn agent_keeps_no_annotations_of_services() {
    let cluster = TestCluster::start().await;
    let metadata = json!({"name": "big", "namespace": "shop", "annotations": {"a": "x".repeat(260_000)}});
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"clusterIP": "None"}}),
    );
    cluster.until("the Service", |cluster| !cluster.services.list().is_empty()).await;
    let kept = json!({"metadata": {"name": "big", "namespace": "shop"}, "spec": {"clusterIP": "None"}});
    assert_eq!(json!(cluster.services.list()[0].as_map()), kept);
    cluster.stop().await;
}
