//! Overloaded registries, broken connections, concurrent and interrupted pulls, and a full disk.

use xebec_tests::skips::root_or_skip;
use xebec_tests::waiting::eventually;

use super::*;

/// Answers the requests that contain `text` with `faults`, as long as they last.
async fn front_with_faults(
    registry: &Registry,
    text: &str,
    faults: impl IntoIterator<Item = Reply, IntoIter: Send + 'static>,
) -> Front {
    let text = text.to_owned();
    let mut faults = faults.into_iter();
    Front::start(registry, move |request| {
        request.contains(&text).then(|| faults.next()).flatten().unwrap_or(Reply::Forward)
    })
    .await
}

fn busy(status: u16) -> Reply {
    Reply::Status(status, "Retry-After: 0".into())
}

fn wait_until(description: &str, condition: impl Fn() -> bool) {
    eventually(description, TIMEOUT, || {
        Ok(condition().then_some(()).ok_or(std::io::Error::other("not yet"))?)
    });
}

#[tokio::test]
async fn overload_is_retried_a_few_times() {
    let registry = start_registry();
    let layers = [TestLayer::new("file", 1)];
    push(&registry, "app", &layers);
    for resource in ["/manifests/", &layers[0].digest()] {
        let front = front_with_faults(&registry, resource, [busy(429), busy(503), Reply::CutAfter(0)]).await;
        TestNode::new().pull(&front.name("app")).await;
        for (status, kind) in [(429, PullErrorKind::RateLimit), (503, PullErrorKind::Network)] {
            let front = front_with_faults(&registry, resource, std::iter::repeat(status).map(busy)).await;
            TestNode::new().assert_fails(&front.name("app"), kind).await;
            assert_eq!(front.count(resource), 5);
        }
    }
    let front = front_with_faults(&registry, "", [Reply::Status(429, "Retry-After: 3600".into())]).await;
    TestNode::new().assert_fails(&front.name("app"), PullErrorKind::RateLimit).await;
}

#[tokio::test]
async fn download_resumes_with_and_without_ranges() {
    let registry = start_registry();
    let layers = [TestLayer::new("file", 1_000_000)];
    push(&registry, "app", &layers);
    let digest = layers[0].digest();
    let front = front_with_faults(&registry, &digest, std::iter::repeat(100_000).map(Reply::CutAfter)).await;
    TestNode::new().pull(&front.name("app")).await;
    assert!(front.count("range: bytes=") >= 10);

    let whole_blob = Reply::Rewrite(format!("GET /v2/app/blobs/{digest} HTTP/1.1\r\n\r\n"));
    let front = front_with_faults(&registry, &digest, [Reply::CutAfter(100_000), whole_blob]).await;
    TestNode::new().pull(&front.name("app")).await;
}

#[tokio::test]
async fn stalled_download_resumes() {
    let registry = start_registry();
    let layers = [TestLayer::new("file", 100_000)];
    let mut node = TestNode::new();
    push(&registry, "app", &layers);
    // Timeouts are retried once the server has answered. After the manifest and the config, the
    // layer stalls in its body, and then before its headers.
    let faults = [busy(503), Reply::Forward, Reply::Forward, Reply::StallAfter(50_000), Reply::StallAfter(0)];
    let front = front_with_faults(&registry, "", faults).await;
    node.puller.retry.stall_timeout = Duration::from_secs(3);
    node.pull(&front.name("app")).await;
    assert!(front.count("") >= 6);
}

#[tokio::test]
async fn concurrent_pulls_download_a_shared_layer_once() {
    let registry = start_registry();
    let node = TestNode::new();
    let base = TestLayer::new("base", 1_000_000);
    let front = Front::start(&registry, |_| Reply::Forward).await;
    let names = ["a", "b", "a"].map(|name| {
        push(&registry, name, &[base.clone(), TestLayer::new(name, 1)]);
        front.name(name)
    });
    futures::future::join_all(names.iter().map(|name| node.pull(name))).await;
    assert_eq!([front.count(&base.digest()), node.count("layers"), node.count("tmp")], [1, 3, 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_pull_blocks_nothing_and_keeps_its_finished_layers_when_canceled() {
    let registry = start_registry();
    let node = TestNode::new();
    let layers = [TestLayer::new("stalled", 1_000_000), TestLayer::new("finished", 1)];
    push(&registry, "app", &layers);
    push(&registry, "other", &[TestLayer::new("other", 1)]);
    let front = front_with_faults(&registry, &layers[0].digest(), [Reply::StallAfter(500_000)]).await;
    let mut puller = ImagePuller::new(node.store.clone(), RegistriesConfig::default());
    puller.retry.stall_timeout = 10 * TIMEOUT;
    let puller = Arc::new(puller);
    let pull = tokio::spawn({
        let puller = puller.clone();
        let name = front.name("app");
        async move { puller.pull(&name, &[]).await }
    });
    wait_until("the stall", || node.count("layers") == 1 && front.count(&layers[0].digest()) == 1);

    puller.pull(&front.name("other"), &[]).await.expect("pulls");
    assert_eq!(node.store.prune().expect("prunes").len(), 1);
    assert_eq!([node.count("layers"), node.count("tmp")], [1, 1]);

    pull.abort();
    wait_until("the cleanup", || node.count("tmp") == 0);
    // A killed agent leaves such a directory, and the next one has a new puller.
    fs::create_dir_all(node.store.tmp().join("pull-killed/partial")).expect("mkdir");
    node.pull(&front.name("app")).await;
    assert_eq!([front.count(&layers[1].digest()), node.count("tmp")], [1, 0]);
}

#[tokio::test]
async fn full_disk_leaves_nothing_behind() {
    if !root_or_skip("a small file system") {
        return;
    }
    let registry = start_registry();
    let node = TestNode::with_disk("4m");
    let layers = ["a", "b", "c", "d", "e", "f"].map(|name| TestLayer::new(name, 900_000));
    let message = node.assert_fails(&push(&registry, "app", &layers), PullErrorKind::Disk).await;
    assert!(message.contains("No space left on device"), "{message}");
    assert_eq!(["layers", "blobs", "refs"].map(|dir| node.count(dir)), [0; 3]);
}
