//! Pods with the volumes of a CSI driver.

use std::assert_matches;
use std::fs;
use std::os::unix::fs::MetadataExt;

use expect_test::expect;
use tokio::task::JoinSet;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;
use xebec_tests::csi_driver::{DRIVER, TestDriver};

use super::claims::{
    delete_pod, enter_mount_namespace, put_bound_claim, spec_with_claim, until_refused, update,
};
use super::test_cluster::TestCluster;
use super::volumes::{run_pod, source, spec_with_volume};
use crate::plugins::proto::csi::volume_capability::AccessType;

/// The name that Kubernetes gives the attachment of `disk-1` to `n1`.
const ATTACHMENT: &str = "csi-12b51b7d660a7f2de6c26940e1ae12cd406263244c9d2e0082b028f8d1d20ae8";

/// Starts an agent and the driver, with this CSIDriver and the claim `data`. Returns `None` without root.
async fn start(driver_spec: Value) -> Option<(TestCluster, TestDriver, JoinSet<()>)> {
    enter_mount_namespace().then_some(())?;
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}));
    put_storage_object(&cluster, "CSIDriver", DRIVER, json!({"spec": driver_spec}));
    let metadata = json!({"name": "login", "namespace": "default"});
    cluster.put(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"key": "dg=="}}));
    let csi = json!({"driver": DRIVER, "volumeHandle": "disk-1", "fsType": "ext4",
        "volumeAttributes": {"speed": "high"}, "nodeStageSecretRef": metadata});
    put_bound_claim(
        &cluster,
        "data",
        json!({"csi": csi, "accessModes": ["ReadWriteOnce"], "mountOptions": ["noatime"]}),
    );
    let (driver, tasks) = TestDriver::start(&cluster.config.data_dir);
    cluster.spawn_storage_tasks();
    cluster.until("the driver is registered", |_| driver.state().is_registered).await;
    Some((cluster, driver, tasks))
}

fn put_storage_object(cluster: &TestCluster, kind: &str, name: &str, mut object: Value) {
    object["apiVersion"] = "storage.k8s.io/v1".into();
    object["kind"] = kind.into();
    object["metadata"] = json!({"name": name});
    cluster.put(object);
}

fn stored(cluster: &TestCluster, resource: &str, namespace: &str, name: &str) -> Value {
    cluster.api.store.get(resource, namespace, name).map(|object| object.into_value()).unwrap_or_default()
}

fn volumes_in_use(cluster: &TestCluster) -> Value {
    stored(cluster, "nodes", "", "n1")["status"]["volumesInUse"].clone()
}

#[tokio::test(start_paused = true)]
async fn csi_node_follows_the_registration_socket() {
    let Some((cluster, driver, _tasks)) = start(json!({})).await else { return };
    let drivers = |cluster: &TestCluster| {
        stored(cluster, "storage.k8s.io/csinodes", "", "n1")["spec"]["drivers"].clone()
    };
    let metadata = |cluster: &TestCluster| stored(cluster, "nodes", "", "n1")["metadata"].clone();
    cluster.until("a label", |cluster| metadata(cluster)["labels"]["example.com/rack"] == "r7").await;
    let entry = json!({"name": DRIVER, "nodeID": "host-1", "topologyKeys": ["example.com/rack"], "allocatable": {"count": 9}});
    assert_eq!(drivers(&cluster), json!([entry]));
    assert_eq!(
        metadata(&cluster)["annotations"]["csi.volume.kubernetes.io/nodeid"],
        r#"{"disks.example.com":"host-1"}"#
    );

    fs::remove_file(driver.registration_socket()).expect("removed");
    cluster.until("no driver", |cluster| drivers(cluster) == json!([])).await;
    cluster.bind("a", spec_with_claim("data"));
    until_refused(&cluster, "a", "is not registered on this node").await;
    delete_pod(&cluster, "a").await;
    cluster.stop().await;
}

fn volume_limit(cluster: &TestCluster) -> Value {
    stored(cluster, "storage.k8s.io/csinodes", "", "n1")["spec"]["drivers"][0]["allocatable"]["count"].clone()
}

#[tokio::test(start_paused = true)]
async fn volume_limit_is_read_again_only_with_a_period() {
    let Some((cluster, driver, _tasks)) = start(json!({})).await else { return };
    driver.state().taken_slots = 1;
    cluster.until("the first limit", |cluster| volume_limit(cluster) == 9).await;
    cluster.advance_seconds(15).await;
    assert_eq!(volume_limit(&cluster), 9);

    let spec = json!({"nodeAllocatableUpdatePeriodSeconds": 10});
    put_storage_object(&cluster, "CSIDriver", DRIVER, json!({"spec": spec}));
    cluster.until("the second limit", |cluster| volume_limit(cluster) == 8).await;
    driver.state().taken_slots = 2;
    cluster.until("the third limit", |cluster| volume_limit(cluster) == 7).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn volume_limit_is_read_again_when_an_attachment_exceeds_it() {
    let spec = json!({"nodeAllocatableUpdatePeriodSeconds": 1_000_000});
    let Some((cluster, driver, _tasks)) = start(spec).await else { return };
    let status = json!({"attached": false, "attachError": {"errorCode": 8, "message": "no free slot"}});
    put_storage_object(&cluster, "VolumeAttachment", ATTACHMENT, json!({"status": status}));
    cluster.bind("a", spec_with_claim("data"));
    // The period can explain only one of the two changes.
    for slots in [1, 2] {
        driver.state().taken_slots = slots;
        cluster.until("a lower limit", |cluster| volume_limit(cluster) == 9 - slots).await;
    }
    until_refused(&cluster, "a", "is not attached: no free slot").await;
    put_storage_object(&cluster, "VolumeAttachment", ATTACHMENT, json!({"status": {"attached": true}}));
    cluster.until_running("a").await;
    delete_pod(&cluster, "a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn volume_is_attached_staged_and_published_and_the_last_pod_unstages_it() {
    let Some((cluster, driver, _tasks)) = start(json!({"podInfoOnMount": true})).await else { return };
    let mut spec = spec_with_claim("data");
    spec["securityContext"] = json!({"fsGroup": 4242});
    let uid = cluster.bind("a", spec);
    until_refused(&cluster, "a", &format!("VolumeAttachment {ATTACHMENT} does not exist yet")).await;
    assert_eq!(volumes_in_use(&cluster), json!(["kubernetes.io/csi/disks.example.com^disk-1"]));
    assert!(driver.state().calls.is_empty());

    let status = json!({"attached": true, "attachmentMetadata": {"device": "/dev/vdb"}});
    put_storage_object(&cluster, "VolumeAttachment", ATTACHMENT, json!({"status": status}));
    cluster.until_running("a").await;
    fs::write(source(&cluster, &uid, "/v").join("rows"), "1").expect("written");
    assert_eq!(fs::metadata(driver.data.join("rows")).expect("on the driver's disk").gid(), 4242);
    assert_eq!(driver.state().staged.secrets, [("key".into(), "v".into())].into());
    let published = driver.state().published.clone();
    let seen = format!(
        "{}\n{:?}\n{:?}\n{:?}",
        published.target_path,
        published.publish_context,
        published.volume_context,
        published.volume_capability
    );
    expect![[r#"
        /var/lib/kubelet/pods/UID/volumes/kubernetes.io~csi/pv-data/mount
        {"device": "/dev/vdb"}
        {"csi.storage.k8s.io/ephemeral": "false", "csi.storage.k8s.io/pod.name": "a", "csi.storage.k8s.io/pod.namespace": "default", "csi.storage.k8s.io/pod.uid": "UID", "csi.storage.k8s.io/serviceAccount.name": "default", "speed": "high"}
        Some(VolumeCapability { access_mode: Some(AccessMode { mode: SingleNodeWriter }), access_type: Some(Mount(MountVolume { fs_type: "ext4", mount_flags: ["noatime"], volume_mount_group: "" })) })"#]]
    .assert_eq(&seen.replace(&uid, "UID"));

    cluster.bind("b", spec_with_claim("data"));
    cluster.until_running("b").await;
    delete_pod(&cluster, "a").await;
    delete_pod(&cluster, "b").await;
    assert_eq!(
        driver.state().calls,
        ["stage", "publish", "stage", "publish", "unpublish", "unpublish", "unstage"]
    );
    cluster.until("not in use", |cluster| volumes_in_use(cluster).is_null()).await;
    assert_eq!(fs::read_dir(cluster.config.data_dir.join("kubelet/pods")).expect("a folder").count(), 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn deletion_does_not_wait_for_a_hanging_mount() {
    let Some((cluster, driver, _tasks)) = start(json!({"attachRequired": false})).await else { return };
    driver.state().hangs = true;
    cluster.bind("a", spec_with_claim("data"));
    cluster.until("the mount", |_| driver.state().calls.contains(&"publish")).await;
    cluster.until_state("a", "waiting", "ContainerCreating").await;
    delete_pod(&cluster, "a").await;
    assert_eq!(driver.state().calls, ["stage", "publish", "unpublish", "unstage"]);
    assert!(!cluster.events().concat().contains("FailedMount"), "the mount has not run into its timeout");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn data_survives_a_failed_unmount_and_a_new_agent_finishes_it() {
    let Some((mut cluster, driver, _tasks)) = start(json!({"attachRequired": false})).await else { return };
    driver.state().is_idle = true;
    let uid = cluster.bind("a", spec_with_claim("data"));
    until_refused(&cluster, "a", "has mounted nothing that the node can see").await;
    driver.state().is_idle = false;
    cluster.until_running("a").await;
    let mounted = source(&cluster, &uid, "/v");
    fs::write(mounted.join("rows"), "1").expect("written");

    driver.state().is_idle = true;
    for (resource, namespace, name) in [
        ("pods", "default", "a"),
        ("persistentvolumeclaims", "default", "data"),
        ("persistentvolumes", "", "pv-data"),
    ] {
        assert!(cluster.api.store.remove(resource, namespace, name).is_some());
    }
    let count = |method: &str| driver.state().calls.iter().filter(|call| **call == method).count();
    cluster.until("a second attempt", |_| count("unpublish") > 1).await;
    assert!(mounted.join("rows").exists() && count("unstage") == 0);

    cluster.restart_after(|_| driver.state().is_idle = false).await;
    cluster.spawn_storage_tasks();
    cluster.until("unstaged", |_| count("unstage") == 1).await;
    assert!(!mounted.exists() && driver.data.join("rows").exists());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn claim_grows_while_its_pod_runs() {
    let Some((cluster, driver, _tasks)) = start(json!({"attachRequired": false})).await else { return };
    run_pod(&cluster, spec_with_claim("data")).await;
    driver.state().failing = "expand";
    update(&cluster, "pv-data", |volume| volume.set(&["spec", "capacity", "storage"], "2Gi"));
    update(&cluster, "data", |claim| {
        claim.set(&["status", "conditions"], json!([{"type": "FileSystemResizePending", "status": "True"}]))
    });
    let status = |cluster: &TestCluster| {
        stored(cluster, "persistentvolumeclaims", "default", "data")["status"].clone()
    };
    cluster.until("an error", |cluster| status(cluster)["conditions"][1]["type"] == "NodeResizeError").await;
    driver.state().failing = "";
    cluster.until("the new size", |cluster| status(cluster)["capacity"]["storage"] == "2Gi").await;
    assert_eq!(status(&cluster)["conditions"], json!([]));
    assert_eq!(driver.state().expanded.capacity_range.map(|range| range.required_bytes), Some(2 << 30));
    delete_pod(&cluster, "a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn expansion_gets_its_own_secret() {
    let Some((cluster, driver, _tasks)) = start(json!({"attachRequired": false})).await else { return };
    let metadata = json!({"name": "resizer", "namespace": "storage"});
    cluster.put(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"pin": "dw=="}}));
    update(&cluster, "pv-data", |volume| volume.set(&["spec", "csi", "nodeExpandSecretRef"], metadata));
    run_pod(&cluster, spec_with_claim("data")).await;
    update(&cluster, "pv-data", |volume| volume.set(&["spec", "capacity", "storage"], "2Gi"));
    update(&cluster, "data", |claim| {
        claim.set(&["status", "conditions"], json!([{"type": "FileSystemResizePending", "status": "True"}]))
    });
    cluster.until("the expansion", |_| driver.state().expanded.capacity_range.is_some()).await;
    assert_eq!(driver.state().expanded.secrets, [("pin".into(), "w".into())].into());
    delete_pod(&cluster, "a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn tokens_move_from_the_volume_context_to_the_secrets_if_the_driver_asks() {
    const TOKENS: &str = "csi.storage.k8s.io/serviceAccount.tokens";
    let spec = json!({"attachRequired": false, "tokenRequests": [{"audience": "vault"}],
        "serviceAccountTokenInSecrets": true});
    let Some((cluster, driver, _tasks)) = start(spec).await else { return };
    run_pod(&cluster, spec_with_claim("data")).await;
    let published = driver.state().published.clone();
    assert!(published.secrets[TOKENS].starts_with(r#"{"vault":{"#));
    assert_eq!(published.volume_context.get(TOKENS), None);
    delete_pod(&cluster, "a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn inline_volume_needs_the_consent_of_its_driver() {
    let Some((cluster, driver, _tasks)) = start(json!({})).await else { return };
    cluster.bind(
        "a",
        spec_with_volume(json!({"csi": {"driver": DRIVER, "nodePublishSecretRef": {"name": "login"}}})),
    );
    until_refused(&cluster, "a", "with Ephemeral in spec.volumeLifecycleModes").await;
    let spec = json!({"volumeLifecycleModes": ["Ephemeral"], "requiresRepublish": true, "tokenRequests": [{"audience": "vault"}]});
    put_storage_object(&cluster, "CSIDriver", DRIVER, json!({"spec": spec}));
    cluster.until("a second publication", |_| driver.state().calls.len() >= 2).await;
    let published = driver.state().published.clone();
    assert_eq!(published.secrets, [("key".into(), "v".into())].into());
    assert!(
        published.volume_context["csi.storage.k8s.io/serviceAccount.tokens"].starts_with(r#"{"vault":{"#)
    );
    delete_pod(&cluster, "a").await;
    driver.state().calls.dedup();
    assert_eq!(driver.state().calls, ["publish", "unpublish"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn block_volume_is_a_device_and_no_mount() {
    let Some((cluster, driver, _tasks)) = start(json!({"attachRequired": false})).await else { return };
    update(&cluster, "pv-data", |volume| volume.set(&["spec", "volumeMode"], "Block"));
    let mut spec = spec_with_claim("data");
    cluster.bind("mounts", spec.clone());
    until_refused(&cluster, "mounts", "has volumeMode Block, but is specified in volumeMounts").await;
    assert_eq!(cluster.container("mounts")["state"]["waiting"]["reason"], "ContainerCreating");
    spec["containers"][0]["volumeMounts"].take();
    spec["containers"][0]["volumeDevices"] = json!([{"name": "v", "devicePath": "/dev/data"}]);
    let uid = run_pod(&cluster, spec).await;
    let devices = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").devices;
    assert!(
        devices[0].host_path.ends_with("pv-data/mount") && devices[0].container_path.ends_with("dev/data")
    );
    let capability = driver.state().published.volume_capability.clone().expect("a capability");
    assert_matches!(capability.access_type, Some(AccessType::Block(_)));
    delete_pod(&cluster, "a").await;
    delete_pod(&cluster, "mounts").await;
    cluster.stop().await;
}
