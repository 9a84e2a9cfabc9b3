//! Small pods that would multiply into much memory, many requests or long messages.

use std::fs;

use xebec_json::{Value, json};
use xebec_runtime::MountSource;
use xebec_runtime::fake::Behavior;
use xebec_tests::allocations::AllocationMeter;

use super::claims::until_refused;
use super::test_cluster::{TestCluster, single_container};
use super::volumes::{run_pod, source, spec_with_volume};

/// What a refusal may cost the agent and the fake master together.
const MAX_HEAP_BYTES: usize = 24 << 20;

/// A cluster with the Secret `big`, whose key `k` has 1 MB.
async fn start_cluster() -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.put_source("Secret", "big", &[("k", &"x".repeat(1_000_000))]);
    cluster
}

fn repeat(count: usize, item: impl Fn(usize) -> Value) -> Value {
    (0..count).map(item).collect()
}

fn items(count: usize) -> Value {
    repeat(count, |n| json!({"key": "k", "path": format!("f{n}")}))
}

/// A pod whose container mounts all these volumes.
fn spec_with_volumes(count: usize, volume: impl Fn(usize) -> Value) -> Value {
    let mut spec = single_container("nginx", "Always");
    spec["volumes"] = repeat(count, |n| {
        let mut volume = volume(n);
        volume["name"] = format!("v{n}").into();
        volume
    });
    spec["containers"][0]["volumeMounts"] =
        repeat(count, |n| json!({"name": format!("v{n}"), "mountPath": format!("/v{n}")}));
    spec
}

async fn assert_refused_cheaply(spec: Value, message: &str) {
    let cluster = start_cluster().await;
    let meter = AllocationMeter::start();
    cluster.bind("a", spec);
    cluster.update_pod("a", |pod| pod.set(&["metadata", "annotations"], json!({"a": "x".repeat(250_000)})));
    until_refused(&cluster, "a", message).await;
    assert!(meter.peak_bytes() < MAX_HEAP_BYTES, "{message}: {} bytes", meter.peak_bytes());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn expansion_is_bounded_in_every_field() {
    let doubling = repeat(40, |n| {
        let value = if n == 0 { "x".repeat(1024) } else { format!("$(A{0})$(A{0})", n - 1) };
        json!({"name": format!("A{n}"), "value": value})
    });
    let key = json!({"secretKeyRef": {"name": "big", "key": "k"}});
    let file = json!({"fileKeyRef": {"volumeName": "v", "path": "env", "key": "A", "optional": true}});
    let absent = |n| json!({"configMapRef": {"name": format!("m{n}"), "optional": true}});
    let references = "$(A)".repeat(200);
    for (field, value, message) in [
        (
            "env",
            doubling,
            "variable \"A12\": the container's variables, command and arguments exceed 4096 KiB",
        ),
        ("env", repeat(200, |n| json!({"name": format!("B{n}"), "valueFrom": key})), "variable \"B4\": "),
        ("envFrom", repeat(200, |_| json!({"secretRef": {"name": "big"}})), "variable \"k\": "),
        ("command", json!([references]), "command: "),
        ("args", repeat(200, |_| json!("$(A)")), "args: "),
        (
            "volumeMounts",
            json!([{"name": "v", "mountPath": "/v", "subPathExpr": references}]),
            "subPathExpr: ",
        ),
        (
            "volumeMounts",
            json!([{"name": "v", "mountPath": "/v", "subPathExpr": "$(POD_NAME)"}]),
            "subPathExpr: missing value for POD_NAME",
        ),
        ("env", repeat(1025, |_| json!({"name": "F", "valueFrom": file})), "more than 1024 fileKeyRef"),
        ("envFrom", repeat(1025, absent), "more than 1024 ConfigMaps and Secrets"),
    ] {
        let mut spec = spec_with_volume(json!({"emptyDir": {}}));
        spec["containers"][0]["env"] = json!([{"name": "A", "valueFrom": key}]);
        spec["containers"][0][field] = value;
        assert_refused_cheaply(spec, message).await;
    }
}

#[tokio::test(start_paused = true)]
async fn service_links_beyond_the_budget_name_their_switch() {
    let cluster = start_cluster().await;
    let spec = json!({"clusterIP": "10.43.0.7", "ports": repeat(12_000, |n| json!({"port": n + 1}))});
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "db", "namespace": "default"},
        "spec": spec}),
    );
    cluster.until("the Service", |cluster| !cluster.services.list().is_empty()).await;
    cluster.bind("a", single_container("nginx", "Always"));
    until_refused(&cluster, "a", "set enableServiceLinks to false").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn files_of_a_pod_are_bounded() {
    let secret = |count| json!({"secret": {"secretName": "big", "items": items(count)}});
    let projected = json!({"projected": {"sources": repeat(100, |_| json!({"secret": {"name": "big"}}))}});
    let field = |n| json!({"path": format!("f{n}"), "fieldRef": {"fieldPath": "metadata.annotations"}});
    let downward = json!({"downwardAPI": {"items": repeat(400, field)}});
    for volume in [secret(100), projected, downward] {
        assert_refused_cheaply(spec_with_volume(volume), "exceed 64 MiB").await;
    }
    for (mut spec, volume) in
        [(spec_with_volume(secret(100)), "v"), (spec_with_volumes(100, |_| secret(1)), "v16")]
    {
        spec["containers"][0]["resources"] = json!({"limits": {"memory": "16Mi"}});
        let message = format!(
            "{volume:?} : the files of the pod's Secret and projected volumes exceed its memory limit"
        );
        assert_refused_cheaply(spec, &message).await;
    }
}

#[tokio::test(start_paused = true)]
async fn items_share_one_value_and_a_volume_that_outgrows_its_limit_keeps_its_files() {
    let cluster = start_cluster().await;
    let meter = AllocationMeter::start();
    let mut spec = spec_with_volume(json!({"secret": {"secretName": "big", "items": items(32)}}));
    spec["containers"][0]["resources"] = json!({"limits": {"memory": "31Mi"}});
    let uid = run_pod(&cluster, spec).await;
    let file = source(&cluster, &uid, "/v").join("f31");
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    assert!(meter.peak_bytes() < MAX_HEAP_BYTES, "{} bytes", meter.peak_bytes());
    cluster.put_source("Secret", "big", &[("k", &"y".repeat(1 << 20))]);
    let is_warning =
        |event: &String| event.starts_with("1 Warning FailedMount Volume \"v\" keeps its old files");
    cluster.until("a warning", |cluster| cluster.events().iter().any(is_warning)).await;
    cluster.runtime.exit(&uid, "web.1", 1, false);
    cluster.until("a restart", |cluster| cluster.runtime.container_spec(&uid, "web.2").is_some()).await;
    assert_eq!(fs::metadata(file).expect("a file").len(), 1_000_000);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn start_reads_an_object_once() {
    let cluster = TestCluster::start().await;
    cluster.put_source("ConfigMap", "paint", &[("k", "red")]);
    let mut spec = spec_with_volumes(20, |_| json!({"configMap": {"name": "paint"}}));
    let key = json!({"configMapKeyRef": {"name": "paint", "key": "k"}});
    spec["containers"][0]["env"] = repeat(20, |n| json!({"name": format!("A{n}"), "valueFrom": key}));
    run_pod(&cluster, spec).await;
    assert_eq!(cluster.api.take_calls().iter().filter(|call| call.contains("configmaps")).count(), 1);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pull_tries_a_bounded_number_of_credentials() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_remote_image("app", Behavior::Run, std::time::Duration::ZERO);
    let mut spec = single_container("app", "Always");
    spec["imagePullSecrets"] = repeat(1000, |n| json!({"name": format!("hub{}", n / 25)}));
    for n in 0..40 {
        let login = json!({"auths": {"docker.io": {"registrytoken": n.to_string()}}}).to_string();
        cluster.put_source("Secret", &format!("hub{n}"), &[(".dockerconfigjson", &login)]);
    }
    cluster.bind("a", spec);
    cluster.until_running("a").await;
    let mut tried = cluster.runtime.pull_credentials("app");
    tried.dedup();
    assert_eq!(tried.len(), 32);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_with_too_many_parts_is_rejected() {
    let cluster = TestCluster::start().await;
    let containers = repeat(5000, |n| json!({"name": format!("c{n}"), "image": "x"}));
    let mut with_options = single_container("nginx", "Always");
    with_options["dnsConfig"] = json!({"options": repeat(257, |n| json!({"name": n.to_string()}))});
    let tokens = repeat(257, |n| json!({"serviceAccountToken": {"path": n.to_string()}}));
    for (name, spec, parts) in [
        ("a", spec_with_volumes(1025, |_| json!({"emptyDir": {}})), "1025 volumes, and a node accepts 1024"),
        ("b", spec_with_volumes(257, |_| json!({"emptyDir": {"medium": "Memory"}})), "257 claims"),
        ("c", spec_with_volume(json!({"projected": {"sources": tokens}})), "257 projected tokens"),
        ("d", with_options, "257 dnsConfig.options"),
        ("e", json!({"restartPolicy": "Never", "containers": containers}), "5000 containers"),
    ] {
        cluster.bind(name, spec);
        cluster.until(parts, |cluster| cluster.status(name)["reason"] == "PodTooLarge").await;
        let status = cluster.status(name);
        assert!(status["phase"] == "Failed" && status["message"].to_string().contains(parts), "{status}");
    }
    assert_eq!(cluster.runtime.take_calls(), [""; 0]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn quoted_input_is_shortened_in_the_status() {
    let cluster = start_cluster().await;
    let item = json!({"key": "k", "path": format!("/{}", "p".repeat(500_000))});
    cluster.bind("a", spec_with_volume(json!({"secret": {"secretName": "big", "items": [item]}})));
    until_refused(&cluster, "a", "ppp\" must stay inside its volume").await;
    assert_eq!(cluster.container("a")["state"]["waiting"]["message"].as_str().map(str::len), Some(2048));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn containers_share_the_room_for_termination_messages() {
    let cluster = TestCluster::start().await;
    let container = |n| {
        let name = if n == 0 { "web".to_owned() } else { format!("c{n}") };
        json!({"name": name, "image": "nginx", "terminationMessagePath": "/message"})
    };
    let uid = run_pod(&cluster, json!({"restartPolicy": "Never", "containers": repeat(32, container)})).await;
    let mounts = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").mounts;
    let MountSource::Bind(file) = &mounts[0].source else { panic!("a file of the host") };
    fs::write(file, "x".repeat(5000)).expect("written");
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until_state("a", "terminated", "Error").await;
    assert_eq!(cluster.container("a")["state"]["terminated"]["message"], "x".repeat(2048));
    cluster.stop().await;
}
