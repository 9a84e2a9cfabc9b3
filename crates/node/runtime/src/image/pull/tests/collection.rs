//! Pinning, and the removal of pulled images.

use jiff::{SignedDuration, Timestamp};
use xebec_tests::skips::root_or_skip;

use super::*;
use crate::image::{PackOptions, ProcessConfig, pack};

fn first_names(images: Result<Vec<ImageInfo>, RuntimeError>) -> Vec<String> {
    images.expect("succeeds").into_iter().map(|mut image| image.names.remove(0)).collect()
}

#[tokio::test]
async fn imported_image_is_neither_replaced_nor_pruned() {
    let registry = start_registry();
    let node = TestNode::new();
    let dir = node.dir.path().join("root");
    let archive = node.dir.path().join("app.tar");
    fs::create_dir(&dir).expect("mkdir");
    pack(&PackOptions { dir, name: "app".into(), process: ProcessConfig::default() }, &archive)
        .expect("packs");
    let name = registry.push(&archive, "app").expect("pushes");
    assert!(!node.pull(&name).await.pinned);
    node.store.import(&archive, Some(&name)).expect("imports");
    push(&registry, "app", &[TestLayer::new("newer", 1)]);
    assert!(node.pull(&name).await.pinned);
    assert_eq!(node.store.prune().expect("prunes"), []);
    assert!(node.file_names(&name).is_empty());
}

#[tokio::test]
async fn collection_removes_the_longest_unused_images() {
    if !root_or_skip("a small file system") {
        return;
    }
    let registry = start_registry();
    let node = TestNode::with_disk("10m");
    let names = ["running", "wanted", "oldest", "older", "recent"]
        .map(|name| push(&registry, &format!("{name}:1"), &[TestLayer::new(name, 500 << 10)]));
    let [running, wanted, oldest, older, recent] = names.each_ref().map(String::as_str);
    let second = |second| Timestamp::UNIX_EPOCH + SignedDuration::from_secs(second);
    for (index, name) in (0..).zip(&names) {
        node.pull(name).await;
        node.store.mark_used(&node.image(name).digest, second(index));
    }
    let collect = |now| first_names(node.store.collect(&[wanted.into(), "Invalid".into()], now));
    assert!(node.store.lease("pod+container", &node.image(running)).expect("leases"));
    assert!(collect(second(1000)).is_empty(), "the disk is 25% full");

    fs::write(node.dir.path().join("filler"), vec![1; 6400 << 10]).expect("write");
    assert!(collect(second(100)).is_empty(), "all images were just used");
    assert_eq!(collect(second(1000)), [older, oldest]);
    assert_eq!(first_names(node.store.prune_idle(second(1060))), [recent]);
    assert_eq!(first_names(node.store.prune()), [wanted]);
    assert_eq!(first_names(node.store.ls()), [running]);
    assert_eq!(node.count("layers"), 1);
}
