//! Changes to the spec of a running pod that the agent does not act on.

use serde_json::json;
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

#[tokio::test(start_paused = true)]
async fn a_resize_and_an_ephemeral_container_disturb_nothing() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("run", Behavior::Run);
    let mut spec = single_container("run", "Always");
    spec["containers"][0]["resources"] = json!({"limits": {"cpu": "2", "example.com/dongle": "1"}});
    cluster.bind("a", spec.clone());
    cluster.until_running("a").await;
    let (before, held) = (cluster.container("a"), json!({"requests": {"cpu": "2"}}));
    spec["containers"][0]["resources"]["limits"]["cpu"] = "1".into();
    // The node rejects a pod in which any other container asks for this.
    let confined = json!({"appArmorProfile": {"type": "RuntimeDefault"}});
    cluster.update_pod("a", |pod| {
        pod.set(&["spec", "containers"], spec["containers"].take());
        pod.set(
            &["spec", "ephemeralContainers"],
            json!([{"name": "debug", "image": "run", "securityContext": confined}]),
        );
        pod.set(&["status", "resources"], held.clone());
    });
    cluster.advance_seconds(60).await;
    cluster.restart().await;
    cluster.advance_seconds(60).await;
    assert_eq!((cluster.container("a"), &cluster.status("a")["resources"]), (before, &held));
    cluster.stop().await;
}
