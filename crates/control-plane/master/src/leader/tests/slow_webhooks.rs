//! The leader's loops beside a webhook that accepts connections and never answers.

use std::net::TcpListener;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_json::{Value, json};

use super::{TestCluster, deployment, leading};

/// A cluster with one node, in which creates of `resource` in the namespace `kube-public` hang.
async fn cluster_with_silent_webhook(resource: &str) -> (TestCluster, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("https://{}", listener.local_addr().expect("bound"));
    let authority = rcgen::generate_simple_self_signed(["ca".to_owned()]).expect("a certificate");
    let webhook = json!({"name": "silent.example.com", "sideEffects": "None", "timeoutSeconds": 30,
        "admissionReviewVersions": ["v1"],
        "clientConfig": {"url": url, "caBundle": STANDARD.encode(authority.cert.pem())},
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "kube-public"}},
        "rules": [{"operations": ["CREATE"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resource]}]});
    let configuration = json!({"apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "silent"}, "webhooks": [webhook]});
    let cluster = TestCluster::start().await;
    cluster.create_json(configuration).await;
    cluster.join_node("n1", "25").await;
    cluster.leadership.send_replace(leading(Some(1)));
    (cluster, listener)
}

/// The node has room for two pods of this size beside the system pods.
fn large_deployment(name: &str, replicas: u32) -> Value {
    let mut large = deployment(name, replicas);
    large["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "10".into();
    large
}

/// Creates Deployments that the webhook holds up, and then one with two pods that it does not match.
async fn deploy_beside_stalled(cluster: &TestCluster, stalled: usize) {
    for index in 0..stalled {
        let mut slow = large_deployment(&format!("slow{index}"), 1);
        slow["metadata"]["namespace"] = "kube-public".into();
        cluster.create_json(slow).await;
    }
    cluster.settle().await;
    cluster.create_json(large_deployment("web", 2)).await;
    cluster.settle().await;
}

#[tokio::test(start_paused = true)]
async fn stalled_plans_do_not_delay_others() {
    let (cluster, _listener) = cluster_with_silent_webhook("replicasets").await;
    deploy_beside_stalled(&cluster, 100).await;
    assert_eq!(cluster.pods(), [r#"web on "n1""#; 2]);
    assert_eq!(cluster.list("apps/replicasets", "kube-public"), []);
    let stalled = cluster.api.admission_control().stalled_webhook_calls();
    assert!((64..100).contains(&*stalled.borrow()), "the calls of one webhook are limited");
    cluster.shutdown().await;
    assert_eq!(*stalled.borrow(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_binding_keeps_its_place_and_delays_no_other() {
    let (cluster, _listener) = cluster_with_silent_webhook("pods/binding").await;
    deploy_beside_stalled(&cluster, 1).await;
    let mut pods = cluster.pods();
    pods.sort();
    assert!(pods[0].contains("Insufficient cpu") && pods[1] == r#"web on "n1""#, "{pods:?}");
    tokio::time::advance(Duration::from_secs(30)).await;
    cluster.settle().await;
    let events = cluster.list("events", "kube-public");
    let expected =
        r#"Binding rejected: Internal error occurred: failed calling webhook "silent.example.com""#;
    assert!(events.iter().any(|event| event.text(&["message"]).starts_with(expected)), "{events:?}");
    cluster.shutdown().await;
}
