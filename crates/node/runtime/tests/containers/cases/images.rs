//! Containers from a pulled image.

use std::net::Ipv4Addr;

use xebec_runtime::{ContainerSpec, Runtime};
use xebec_tests::registry::{Registry, RegistryOptions};

use crate::test_node::TestNode;

pub(super) async fn pulled_image_runs_and_is_kept_while_in_use() {
    let node = TestNode::new().await;
    let store = node.runtime.images();
    assert!(store.rm("busybox").expect("removes"));
    let registry = Registry::start(Ipv4Addr::LOCALHOST.into(), RegistryOptions::default()).expect("starts");
    let image = registry.push(&node.dir.join("busybox.tar"), "busybox").expect("pushes");
    let digest = node.runtime.pull_image("default", &image, &[]).await.expect("pulls").digest;
    let repository = image.split_inclusive("busybox").next().expect("a name").to_owned();
    drop(registry);
    assert!(!node.runtime.reclaim_images().await.expect("reclaims"), "the image was just pulled");

    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let spec = ContainerSpec { image, ..node.container("a-0", "exec sleep 1000") };
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.state("u1", "a-0").await.expect("it runs").image_id, format!("{repository}@{digest}"));
    assert_eq!(store.prune().expect("prunes"), []);
    assert_eq!(node.exec("u1", "a-0", "id -u web").await, (0, "33\n".to_owned()));

    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(store.prune().expect("prunes").len(), 1);
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
