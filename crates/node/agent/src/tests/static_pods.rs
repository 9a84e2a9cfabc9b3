//! Static pods and their mirrors.

use std::fs;
use std::path::PathBuf;

use xebec_json::json;
use xebec_model::well_known::MIRROR_POD;
use xebec_node_rpc::v1::node_server::Node as _;
use xebec_rpc::v1::LogsRequest;
use xebec_runtime::Runtime;
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;
use crate::config::AgentConfig;

fn manifest(cluster: &TestCluster) -> PathBuf {
    cluster.config.data_dir.join("manifests/web.yaml")
}

fn write_manifest(cluster: &TestCluster, image: &str) {
    let text = format!(
        "kind: Pod\nmetadata: {{name: web}}\nspec:\n  containers: [{{name: web, image: '{image}'}}]\n"
    );
    fs::write(manifest(cluster), text).expect("a file");
}

async fn start_cluster() -> TestCluster {
    let mut cluster = TestCluster::start().await;
    for image in ["web:1", "web:2"] {
        cluster.runtime.add_image(image, Behavior::Run);
    }
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}));
    let folder = cluster.config.data_dir.join("manifests");
    fs::create_dir(&folder).expect("a folder");
    cluster
        .restart_with(|cluster| AgentConfig { static_pods_dir: Some(folder), ..cluster.config.clone() })
        .await;
    cluster
}

/// Waits until the mirror shows the image as running. Returns the UID of the static pod.
async fn until_mirrored(cluster: &TestCluster, image: &str) -> String {
    let is_running = |cluster: &TestCluster| {
        let container = cluster.container("web-n1");
        container["image"] == image && container["ready"] == true
    };
    cluster.until(image, is_running).await;
    cluster.pod("web-n1").expect("a mirror").annotation(MIRROR_POD).expect("an annotation").to_owned()
}

#[tokio::test(start_paused = true)]
async fn static_pod_follows_its_file_and_not_its_mirror() {
    let mut cluster = start_cluster().await;
    write_manifest(&cluster, "web:1");
    let first = until_mirrored(&cluster, "web:1").await;
    assert_eq!(cluster.runtime.list().await.expect("a list").len(), 1, "the mirror does not run");
    cluster.runtime.take_calls();

    let mirror_uid = cluster.pod("web-n1").expect("a mirror").uid().to_owned();
    cluster.delete_gracefully("web-n1");
    cluster
        .until("a new mirror", |cluster| cluster.pod("web-n1").is_some_and(|pod| pod.uid() != mirror_uid))
        .await;
    cluster.restart().await;
    assert_eq!(until_mirrored(&cluster, "web:1").await, first);
    cluster.advance_seconds(5).await;
    assert_eq!(cluster.runtime.take_calls(), [""; 0]);

    write_manifest(&cluster, "web:2");
    let second = until_mirrored(&cluster, "web:2").await;
    let expected = [
        format!("signal_container {first} web.0 15"),
        format!("remove_sandbox {first}"),
        format!("run_sandbox default/web-n1 {second}"),
        format!("start_container {second} web.0 web:2"),
    ];
    assert_eq!(cluster.runtime.take_calls(), expected);

    fs::remove_file(manifest(&cluster)).expect("removed");
    cluster.until("no mirror", |cluster| cluster.pod("web-n1").is_none()).await;
    assert_eq!(cluster.runtime.list().await.expect("a list"), []);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn static_pod_starts_and_restarts_without_a_master() {
    let mut cluster = start_cluster().await;
    cluster.api.stop().await;
    cluster.restart_after(|cluster| write_manifest(cluster, "web:1")).await;
    cluster.advance_seconds(10).await;
    let uid = cluster.runtime.list().await.expect("a list").pop().expect("a sandbox").pod_uid;
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.runtime.container_spec(&uid, "web.1").is_some()).await;
    fs::remove_file(manifest(&cluster)).expect("removed");
    cluster.until("removed", |cluster| cluster.runtime.sandbox_spec(&uid).is_none()).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn node_without_the_setting_stops_its_static_pods_gracefully() {
    let mut cluster = start_cluster().await;
    write_manifest(&cluster, "web:1");
    let uid = until_mirrored(&cluster, "web:1").await;
    cluster.runtime.take_calls();
    cluster.restart_with(|cluster| AgentConfig { static_pods_dir: None, ..cluster.config.clone() }).await;
    cluster.until("no mirror", |cluster| cluster.pod("web-n1").is_none()).await;
    let expected = [format!("signal_container {uid} web.0 15"), format!("remove_sandbox {uid}")];
    assert_eq!(cluster.runtime.take_calls(), expected);
    cluster.stop().await;
}

/// All streams find their sandbox in the same way.
#[tokio::test(start_paused = true)]
async fn only_its_mirror_leads_to_a_static_pod() {
    let cluster = start_cluster().await;
    let has_log = async |uid: &str| {
        let request = LogsRequest {
            namespace: "default".into(),
            pod: "web-n1".into(),
            pod_uid: uid.into(),
            ..LogsRequest::default()
        };
        cluster.node_service().logs(tonic::Request::new(request)).await.is_ok()
    };
    write_manifest(&cluster, "web:1");
    until_mirrored(&cluster, "web:1").await;
    assert!(has_log(cluster.pod("web-n1").expect("a mirror").uid()).await);

    cluster.runtime.fail_sandboxes(Some("no address"));
    cluster.api.store.remove("pods", "default", "web-n1").expect("a pod");
    let namesake = cluster.bind("web-n1", json!({"containers": [{"name": "web", "image": "web:2"}]}));
    assert!(!has_log(&namesake).await, "before the node knows the pod");
    cluster.until_state("web-n1", "waiting", "ContainerCreating").await;
    assert!(!has_log(&namesake).await && !has_log("").await);
    cluster.stop().await;
}
