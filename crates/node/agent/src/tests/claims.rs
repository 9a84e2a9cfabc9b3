//! Pods with claims on folders of the node, and the life of local-path volumes.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::statvfs::{FsFlags, statvfs};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::storage::PROVISIONED_BY;
use xebec_runtime::fake::Behavior;
use xebec_tests::skips::root_or_skip;
use xebec_volume_records::local_path::{EARLIER_CLAIM, LOCAL_PATH_NODE, LOCAL_PATH_PROVISIONER};

use super::test_cluster::TestCluster;
use super::volumes::{mounts, run_pod, source, spec_with_volume};
use crate::config::eviction_signal::EvictionSignal;
use crate::host_mounts;

/// Stores a claim and the PersistentVolume `pv-NAME` that is bound to it.
pub(super) fn put_bound_claim(cluster: &TestCluster, name: &str, mut spec: Value) {
    let volume = format!("pv-{name}");
    let uid = cluster.put(json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": "default"},
        "spec": {"volumeName": volume}, "status": {"phase": "Bound"},
    }));
    spec["claimRef"] = json!({"namespace": "default", "name": name, "uid": uid});
    cluster.put(
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume}, "spec": spec}),
    );
}

/// Changes a stored claim or PersistentVolume.
pub(super) fn update(cluster: &TestCluster, name: &str, edit: impl FnOnce(&mut Object)) {
    let store = &cluster.api.store;
    let found = store
        .get("persistentvolumes", "", name)
        .or_else(|| store.get("persistentvolumeclaims", "default", name));
    let mut object = found.expect("a claim or a volume");
    edit(&mut object);
    store.put(object);
}

pub(super) fn spec_with_claim(claim: &str) -> Value {
    spec_with_volume(json!({"persistentVolumeClaim": {"claimName": claim}}))
}

/// Waits until the status of a pod says why its volume is missing.
pub(super) async fn until_refused(cluster: &TestCluster, pod: &str, part: &str) {
    let message = |cluster: &TestCluster| cluster.container(pod)["state"]["waiting"]["message"].clone();
    cluster.until(part, |cluster| message(cluster).as_str().is_some_and(|text| text.contains(part))).await;
}

pub(super) async fn delete_pod(cluster: &TestCluster, name: &str) {
    let uid = cluster.pod(name).expect("a pod").uid().to_owned();
    cluster.delete_gracefully(name);
    let records = cluster.config.data_dir.join("volume-records").join(uid);
    cluster.until("gone", |cluster| cluster.pod(name).is_none() && !records.exists()).await;
}

/// Gives the test's thread its own mounts, so that none is left behind. Returns `false` without root.
pub(super) fn enter_mount_namespace() -> bool {
    let is_root = root_or_skip("a mount");
    if is_root {
        unshare(CloneFlags::CLONE_NEWNS).expect("root may create namespaces");
        let private = MsFlags::MS_PRIVATE | MsFlags::MS_REC;
        mount(None::<&str>, "/", None::<&str>, private, None::<&str>).expect("its own mounts");
    }
    is_root
}

/// Stores a claim with a local-path volume that names this path.
fn put_local_path_claim(cluster: &TestCluster, name: &str, path: &Path) {
    put_bound_claim(
        cluster,
        name,
        json!({"local": {"path": path}, "persistentVolumeReclaimPolicy": "Delete"}),
    );
    update(cluster, &format!("pv-{name}"), |volume| {
        volume.set(&["metadata", "annotations", PROVISIONED_BY], LOCAL_PATH_PROVISIONER);
        volume.set(&["metadata", "labels", LOCAL_PATH_NODE], "n1");
    });
}

/// Runs the pod `a` with the local-path claim `data`, and writes a file. Returns the UID and the folder.
pub(super) async fn run_with_local_path(cluster: &TestCluster) -> (String, PathBuf) {
    let folder = cluster.config.data_dir.join("local-path/pv-data");
    put_local_path_claim(cluster, "data", &folder);
    let uid = run_pod(cluster, spec_with_claim("data")).await;
    assert_eq!(source(cluster, &uid, "/v"), folder);
    fs::write(folder.join("rows"), "1").expect("the folder exists");
    (uid, folder)
}

#[tokio::test(start_paused = true)]
async fn data_outlives_its_pod_and_a_lost_folder_is_not_replaced() {
    let cluster = TestCluster::start().await;
    let (_, folder) = run_with_local_path(&cluster).await;
    assert_eq!(fs::metadata(&folder).expect("a folder").mode() & 0o7777, 0o777);
    delete_pod(&cluster, "a").await;
    assert!(folder.join("rows").exists());

    let aside = folder.with_extension("aside");
    fs::rename(&folder, &aside).expect("moved");
    cluster.bind("b", spec_with_claim("data"));
    until_refused(&cluster, "b", "of PersistentVolume \"pv-data\" is gone: restore it").await;
    fs::rename(&aside, &folder).expect("restored");
    cluster.until_running("b").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn node_that_was_installed_anew_does_not_replace_an_older_folder() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let folder = cluster.config.data_dir.join("local-path/pv-data");
    put_local_path_claim(&cluster, "data", &folder);
    update(&cluster, "pv-data", |volume| {
        volume.set(&["metadata", "creationTimestamp"], "2001-01-01T00:00:00Z")
    });
    cluster.bind("a", spec_with_claim("data"));
    until_refused(&cluster, "a", "of PersistentVolume \"pv-data\" is gone: restore it").await;
    fs::create_dir_all(&folder).expect("mkdir");
    cluster.until_running("a").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn container_restarts_without_a_master_also_after_a_restart_of_the_agent() {
    let mut cluster = TestCluster::start().await;
    let (uid, folder) = run_with_local_path(&cluster).await;
    cluster.restart().await;
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    cluster.api.stop().await;
    cluster.runtime.exit(&uid, "web.1", 1, false);
    cluster.until("another restart", |cluster| cluster.runtime.container_spec(&uid, "web.2").is_some()).await;
    let spec = cluster.runtime.container_spec(&uid, "web.2").expect("the runtime has the spec");
    assert_eq!(spec.mounts[0], xebec_runtime::Mount::bind(folder, "/v", false));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_released_unused_folder_with_policy_delete_is_set_aside() {
    let mut cluster = TestCluster::start().await;
    cluster.spawn_storage_tasks();
    let (_, folder) = run_with_local_path(&cluster).await;
    let retained = folder.with_file_name("pv-kept");
    let foreign = cluster.config.data_dir.join("pv-foreign");
    for (name, path) in [("kept", &retained), ("foreign", &foreign)] {
        fs::create_dir(path).expect("mkdir");
        put_local_path_claim(&cluster, name, path);
    }
    update(&cluster, "pv-kept", |volume| volume.set(&["spec", "persistentVolumeReclaimPolicy"], "Retain"));
    for name in ["pv-data", "pv-kept", "pv-foreign"] {
        update(&cluster, name, |volume| volume.set(&["status", "phase"], "Released"));
    }
    cluster.advance_seconds(12).await;
    assert!(folder.join("rows").exists(), "a pod still uses it");

    delete_pod(&cluster, "a").await;
    let volumes = |cluster: &TestCluster| cluster.api.store.list("persistentvolumes", "").len();
    cluster.until("the volume is deleted", |cluster| volumes(cluster) == 2).await;
    assert_eq!([&folder, &retained, &foreign].map(|path| path.exists()), [false, true, true]);

    // A restored backup brings the claim and its volume back.
    put_local_path_claim(&cluster, "data", &folder);
    cluster.bind("b", spec_with_claim("data"));
    cluster.until_running("b").await;
    assert!(folder.join("rows").exists());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_disk_takes_the_kept_folder_and_no_pod_gets_an_empty_one_instead() {
    let mut cluster = TestCluster::start().await;
    cluster.spawn_storage_tasks();
    let (_, folder) = run_with_local_path(&cluster).await;
    delete_pod(&cluster, "a").await;
    update(&cluster, "pv-data", |volume| volume.set(&["status", "phase"], "Released"));
    let kept = folder.with_file_name(".kept/pv-data");
    cluster.until("the volume is deleted", |it| it.api.store.list("persistentvolumes", "").is_empty()).await;
    cluster.advance_seconds(70).await;
    assert!(kept.join("rows").exists());
    cluster.set_host_resource(EvictionSignal::NodeFs, 9, 100);
    cluster.until("the removal", |_| !kept.exists()).await;
    cluster.set_host_resource(EvictionSignal::NodeFs, 90, 100);
    cluster.restart().await;

    put_local_path_claim(&cluster, "data", &folder);
    put_local_path_claim(&cluster, "undone", &folder.with_file_name("pv-undone"));
    update(&cluster, "pv-undone", |volume| volume.set(&["metadata", "annotations", EARLIER_CLAIM], "1"));
    for claim in ["data", "undone"] {
        cluster.bind(claim, spec_with_claim(claim));
        until_refused(&cluster, claim, "is gone: restore it").await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_gets_only_a_volume_that_is_its_own_and_on_this_node() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.put(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}));
    let here = json!({"hostPath": {"path": cluster.config.data_dir.join("pki")}});
    let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n2"]}]});
    for name in ["pending", "taken", "far", "scratch-v"] {
        put_bound_claim(&cluster, name, here.clone());
    }
    put_bound_claim(&cluster, "absent", json!({"local": {"path": "/absent"}}));
    update(&cluster, "pending", |claim| claim.set(&["status", "phase"], "Pending"));
    update(&cluster, "pv-taken", |volume| volume.set(&["spec", "claimRef", "uid"], "other"));
    update(&cluster, "pv-far", |volume| {
        volume.set(&["spec", "nodeAffinity", "required", "nodeSelectorTerms"], vec![term])
    });
    for (name, message) in [
        ("pending", "claim \"pending\" is not bound to a volume"),
        ("taken", "PersistentVolume \"pv-taken\" is not bound to claim \"taken\""),
        ("far", "excludes node \"n1\""),
        ("absent", "path \"/absent\" of PersistentVolume \"pv-absent\" cannot be used"),
    ] {
        cluster.bind(name, spec_with_claim(name));
        until_refused(&cluster, name, message).await;
    }

    let uid = cluster.bind("scratch", spec_with_volume(json!({"ephemeral": {}})));
    until_refused(&cluster, "scratch", "claim \"scratch-v\" was not created for this pod").await;
    let owner =
        json!([{"apiVersion": "v1", "kind": "Pod", "name": "scratch", "uid": uid, "controller": true}]);
    update(&cluster, "scratch-v", |claim| claim.set(&["metadata", "ownerReferences"], owner));
    cluster.until_running("scratch").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn first_writer_of_a_local_volume_sets_its_group() {
    if !root_or_skip("files of another group") {
        return;
    }
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let folder = cluster.config.data_dir.join("pki");
    put_bound_claim(&cluster, "data", json!({"local": {"path": folder}}));
    for (name, read_only, group, expected) in
        [("reader", true, 1, 0), ("first", false, 2, 2), ("second", false, 3, 2)]
    {
        let mut spec =
            spec_with_volume(json!({"persistentVolumeClaim": {"claimName": "data", "readOnly": read_only}}));
        spec["securityContext"] = json!({"fsGroup": group});
        let uid = cluster.bind(name, spec);
        cluster.until_running(name).await;
        assert_eq!(mounts(&cluster, &uid)[0].read_only, read_only);
        assert_eq!(fs::metadata(folder.join("ca.crt")).expect("a file").gid(), expected, "{name}");
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn exclusive_volume_passes_to_the_next_pod_only_after_the_first() {
    let cluster = TestCluster::start().await;
    let folder = cluster.config.data_dir.join("pki");
    put_bound_claim(
        &cluster,
        "data",
        json!({"local": {"path": folder}, "accessModes": ["ReadWriteOncePod"]}),
    );
    run_pod(&cluster, spec_with_claim("data")).await;
    cluster.bind("b", spec_with_claim("data"));
    until_refused(&cluster, "b", "ReadWriteOncePod access mode and is already in use by another pod").await;
    delete_pod(&cluster, "a").await;
    cluster.until_running("b").await;
    cluster.stop().await;
}

/// NFS takes the same way through the host's `mount`. Time is real, because a program runs.
#[tokio::test]
async fn mount_options_take_effect_and_the_unmount_keeps_the_data() {
    if !enter_mount_namespace() {
        return;
    }
    let cluster = TestCluster::start().await;
    let folder = cluster.config.data_dir.join("pki");
    put_bound_claim(&cluster, "data", json!({"local": {"path": folder}, "mountOptions": ["noexec"]}));
    let uid = run_pod(&cluster, spec_with_claim("data")).await;
    let mounted = source(&cluster, &uid, "/v");
    assert!(
        mounted.join("ca.crt").exists()
            && statvfs(&mounted).expect("a mount").flags().contains(FsFlags::ST_NOEXEC)
    );
    delete_pod(&cluster, "a").await;
    assert!(!mounted.exists() && folder.join("ca.crt").exists());
    host_mounts::unmount_all(|path| path.starts_with(&cluster.config.data_dir)).expect("unmounted");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn no_container_starts_on_the_empty_mount_point_of_a_disk() {
    if !enter_mount_namespace() {
        return;
    }
    for mount_point in ["local-path", "local-path/pv-data"] {
        let cluster = TestCluster::start().await;
        let disk = tempfile::tempdir().expect("a folder");
        let target = cluster.config.data_dir.join(mount_point);
        fs::create_dir_all(&target).expect("mkdir");
        let attach = || {
            mount(Some(disk.path()), &target, None::<&str>, MsFlags::MS_BIND, None::<&str>).expect("mounted")
        };
        let detach = || host_mounts::unmount_all(|path| path == target).expect("unmounted");
        attach();
        let (uid, _) = run_with_local_path(&cluster).await;
        detach();
        cluster.runtime.exit(&uid, "web.0", 1, false);
        until_refused(&cluster, "a", "of PersistentVolume \"pv-data\" has lost its disk: mount it").await;
        attach();
        cluster.until_running("a").await;
        detach();
        cluster.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_folder_of_a_host_path_volume_is_created_only_once() {
    for is_from_earlier_release in [false, true] {
        let mut cluster = TestCluster::start().await;
        let disk = tempfile::tempdir().expect("a folder");
        let folder = disk.path().join("database");
        put_bound_claim(&cluster, "data", json!({"hostPath": {"path": folder}}));
        let uid = run_pod(&cluster, spec_with_claim("data")).await;
        if is_from_earlier_release {
            let marks = cluster.config.data_dir.join("local-path-created/.used");
            cluster.restart_after(|_| fs::remove_dir_all(&marks).expect("removed")).await;
            cluster.spawn_storage_tasks();
            cluster.until("a new mark", |_| marks.exists()).await;
        }
        fs::remove_dir(&folder).expect("it was created");
        cluster.runtime.exit(&uid, "web.0", 1, false);
        until_refused(&cluster, "a", "of PersistentVolume \"pv-data\" is gone: restore it").await;
        assert!(!folder.exists());
        cluster.stop().await;
    }
}
