//! Images of every format and size, and damaged ones.

use oci_spec::image::Arch;
use xebec_tests::skips::root_or_skip;

use super::layout::write_tar;
use super::*;
use crate::image::digest::HashingStream;

#[tokio::test]
async fn layers_are_plain_gzip_or_zstd_and_may_repeat() {
    let registry = start_registry();
    let node = TestNode::new();
    let layer = |name| TestLayer::new(name, 100);
    let layers = [layer("plain"), layer("gzip").gzip(), layer("plain"), layer("zstd").zstd()];
    let name = push(&registry, "team/app:v1", &layers);
    let image = node.pull(&name).await;
    assert_eq!(node.file_names(&name), ["gzip", "plain", "zstd"]);
    assert!(!image.pinned);
    assert_eq!(node.store.ls().expect("lists"), [image]);
    let message = node.assert_fails(&name.replace(":v1", ":v2"), PullErrorKind::NotFound).await;
    assert!(
        message.ends_with("answered 404 Not Found for team/app/manifests/v2: manifest unknown"),
        "{message}"
    );
}

#[tokio::test]
async fn index_resolves_to_this_platform_and_is_found_by_its_digest() {
    let registry = start_registry();
    let layout = OciLayout::new();
    let image = |architecture, file| layout.add_image(architecture, &[TestLayer::new(file, 1).gzip()]);
    let foreign = image(Arch::s390x, "foreign");
    let native = image(Arch::default(), "native");
    let mut newer_cpu = image(Arch::default(), "newer");
    newer_cpu["platform"]["variant"] = "v4".into();
    let index = layout.add_index(&[&foreign, &newer_cpu, &native]);
    let by_tag = layout.push(&registry, "app", &index);
    let by_digest = format!("{by_tag}@{}", index["digest"].as_str().expect("is a string"));
    for name in [&by_tag, &by_digest] {
        let node = TestNode::new();
        assert_eq!(native["digest"], node.pull(name).await.digest);
        node.store.reclaim().expect("reclaims");
        assert_eq!(node.file_names(&by_digest), ["native"]);
    }
    let node = TestNode::new();
    let docker_list = layout.push_with_flag(&registry, "docker", &index, "--format=v2s2");
    node.pull(&docker_list).await;
    assert_eq!(node.file_names(&docker_list), ["native"]);
    for root in [&layout.add_index(&[&foreign]), &foreign] {
        let message =
            node.assert_fails(&layout.push(&registry, "foreign", root), PullErrorKind::Platform).await;
        assert!(message.ends_with("the image is for [linux/s390x]"), "{message}");
    }
}

#[tokio::test]
async fn unchanged_tag_costs_a_head_request_and_moved_tag_is_followed() {
    let registry = start_registry();
    let node = TestNode::new();
    let front = Front::start(&registry, |_| Reply::Forward).await;
    let name = front.name("app");
    push(&registry, "app", &[TestLayer::new("old", 1)]);
    let old = node.pull(&name).await;
    assert_eq!(node.pull(&name).await.digest, old.digest);
    assert_eq!([front.count("GET "), front.count("HEAD ")], [3, 1]);
    push(&registry, "app", &[TestLayer::new("new", 1)]);
    node.pull(&name).await;
    assert_eq!(node.file_names(&name), ["new"]);
    assert_eq!(node.store.ls().expect("lists")[1].names, [format!("{name}@{}", old.digest)]);
}

#[tokio::test]
async fn layer_of_one_gibibyte() {
    let registry = start_registry();
    let node = TestNode::new();
    let encoder = HashingStream::new(zstd::Encoder::new(Vec::new(), 1).expect("the level is valid"));
    let (encoder, diff_id, _) = write_tar(encoder, &["large"], 1 << 30).finish();
    let layer = TestLayer { blob: encoder.finish().expect("compresses"), diff_id, format: "tar+zstd" };
    let name = push(&registry, "app", &[layer]);
    node.pull(&name).await;
    assert_eq!(fs::metadata(node.image(&name).layers[0].join("large")).expect("exists").len(), 1 << 30);
}

#[tokio::test]
async fn layer_of_100_000_files() {
    if !root_or_skip("a file system in memory") {
        return;
    }
    // On a disk that is mounted with `discard`, deleting these files can take minutes.
    let registry = start_registry();
    let node = TestNode::with_disk("1g");
    let files: Vec<String> = (0..100_000).map(|number| number.to_string()).collect();
    let name = push(&registry, "app", &[TestLayer::from_tar(write_tar(Vec::new(), &files, 10))]);
    node.pull(&name).await;
    assert_eq!(node.file_names(&name).len(), files.len());
}

#[tokio::test]
async fn image_of_127_layers() {
    let registry = start_registry();
    let node = TestNode::new();
    let files: Vec<String> = (0..127).map(|number| number.to_string()).collect();
    let layers: Vec<_> = files.iter().map(|file| TestLayer::new(file, 10)).collect();
    let name = push(&registry, "app", &layers);
    node.pull(&name).await;
    assert_eq!(node.file_names(&name), files);
}

#[tokio::test]
async fn broken_layers_never_enter_the_store() {
    let registry = start_registry();
    let node = TestNode::new();
    let layer = TestLayer::new("file", 5000);
    let wrong_diff_id = TestLayer { diff_id: Digest::from_bytes(b"other"), ..layer.clone() };
    for broken in [wrong_diff_id, TestLayer::from_tar(vec![b'x'; 5000])] {
        node.assert_fails(&push(&registry, "app", &[broken]), PullErrorKind::Corrupt).await;
    }
    let hex = layer.diff_id.hex();
    let stored =
        registry.dir().join(format!("storage/docker/registry/v2/blobs/sha256/{}/{hex}/data", &hex[..2]));
    let name = push(&registry, "app", &[layer]);
    for size_bytes in [10, 5000, 50_000] {
        fs::write(&stored, TestLayer::new("other", size_bytes).blob).expect("write");
        node.assert_fails(&name, PullErrorKind::Corrupt).await;
    }
    assert_eq!(["layers", "blobs", "refs"].map(|dir| node.count(dir)), [0; 3]);
}

#[tokio::test]
async fn documents_are_verified_and_bounded() {
    let registry = start_registry();
    let node = TestNode::new();
    push(&registry, "app", &[TestLayer::new("file", 1)]);
    let front = Front::start(&registry, |request| match request {
        _ if request.contains("/huge ") => Reply::Body(" ".repeat(9 << 20)),
        _ if request.contains("/latest ") => Reply::Forward,
        _ => Reply::Body("{}".into()),
    })
    .await;
    for (name, expected) in [
        ("app", "does not match its digest"),
        (&format!("app@{}", Digest::from_bytes(b"other")), "does not match its digest"),
        ("app:huge", "more than 8 MiB"),
        ("app:empty", "not a valid OCI"),
    ] {
        let message = node.assert_fails(&front.name(name), PullErrorKind::Corrupt).await;
        assert!(message.contains(expected), "{message}");
    }
}
