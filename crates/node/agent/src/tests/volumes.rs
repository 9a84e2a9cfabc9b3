//! Volumes as the containers of a pod see them.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;
use xebec_runtime::{Mount, MountSource};
use xebec_tests::skips::root_or_skip;

use super::test_cluster::TestCluster;

const TOKEN_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// A pod with one volume, mounted at `/v`.
pub(super) fn spec_with_volume(volume: Value) -> Value {
    let mut volume = volume;
    volume["name"] = "v".into();
    let mounts = json!([{"name": "v", "mountPath": "/v"}]);
    json!({"containers": [{"name": "web", "image": "nginx", "volumeMounts": mounts}], "volumes": [volume]})
}

fn config_map(data: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "paint", "namespace": "default"}, "data": data})
}

pub(super) fn mounts(cluster: &TestCluster, uid: &str) -> Vec<Mount> {
    cluster.runtime.container_spec(uid, "web.0").expect("the runtime has the spec").mounts
}

/// The source of the mount at a path of the container.
pub(super) fn source(cluster: &TestCluster, uid: &str, target: &str) -> PathBuf {
    let mounts = mounts(cluster, uid);
    let mount = mounts.into_iter().find(|mount| mount.target == Path::new(target)).expect("it is mounted");
    match mount.source {
        MountSource::Bind(source) => source,
        MountSource::Below { volume, path, .. } => volume.join(path),
        MountSource::Tmpfs { .. } | MountSource::Image { .. } => panic!("it has no path on the host"),
    }
}

/// The files that users see, as `NAME MODE TEXT`.
fn listing(folder: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let name = entry.expect("an entry").file_name().into_string().expect("a name");
        if !name.starts_with("..") {
            let path = folder.join(&name);
            let mode = fs::metadata(&path).expect("the path exists").permissions().mode() & 0o7777;
            lines.push(format!("{name} {mode:o} {}", fs::read_to_string(path).expect("a text")));
        }
    }
    lines.sort();
    lines
}

pub(super) async fn run_pod(cluster: &TestCluster, spec: Value) -> String {
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    uid
}

#[tokio::test(start_paused = true)]
async fn changed_config_map_reaches_the_file_within_seconds() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red", "size": "7"})));
    let mut spec = spec_with_volume(json!({"configMap": {"name": "paint", "defaultMode": 0o640}}));
    let sub = json!({"name": "v", "mountPath": "/etc/color", "subPath": "color"});
    spec["containers"][0]["volumeMounts"].as_array_mut().expect("mounts").push(sub);
    let uid = run_pod(&cluster, spec).await;
    let folder = source(&cluster, &uid, "/v");
    assert_eq!(listing(&folder), ["color 640 red", "size 640 7"]);
    assert!(mounts(&cluster, &uid)[0].read_only);
    assert_eq!(source(&cluster, &uid, "/etc/color"), folder.join("color"));
    cluster.put(config_map(json!({"color": "blue"})));
    cluster.advance_seconds(10).await;
    assert_eq!(listing(&folder), ["color 640 blue"]);
    let removed = cluster.api.store.remove("configmaps", "default", "paint");
    assert!(removed.is_some());
    cluster.advance_seconds(10).await;
    assert_eq!(listing(&folder), ["color 640 blue"], "the files outlive their source");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn mounted_config_map_is_read_again_only_after_a_change() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red"})));
    run_pod(&cluster, spec_with_volume(json!({"configMap": {"name": "paint"}}))).await;
    let reads_within = async |seconds| {
        cluster.advance_seconds(seconds).await;
        cluster.api.take_calls().iter().filter(|call| call.starts_with("get configmaps")).count()
    };
    reads_within(11).await;
    assert_eq!(reads_within(12).await, 0);
    cluster.put(config_map(json!({"color": "blue"})));
    assert_ne!(reads_within(10).await, 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn mount_points_in_a_config_map_outlast_its_changes() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red", "size": "7"})));
    let items = json!([{"key": "color", "path": "color"}, {"key": "size", "path": "conf.d/size"}]);
    let mut spec =
        spec_with_volume(json!({"configMap": {"name": "paint", "items": items, "optional": true}}));
    let nested = ["v/color", "/v/conf.d/extra", "/v/new"].map(|path| json!({"name": "w", "mountPath": path}));
    spec["containers"][0]["volumeMounts"].as_array_mut().expect("mounts").extend(nested);
    spec["volumes"].as_array_mut().expect("volumes").push(json!({"name": "w", "emptyDir": {}}));
    let uid = run_pod(&cluster, spec).await;
    let [outer, relative, ..] = &mounts(&cluster, &uid)[..] else { panic!("it has four mounts") };
    assert!(outer.takes_mount_points && !relative.takes_mount_points);
    assert_eq!(relative.target, Path::new("/v/color"));

    let folder = source(&cluster, &uid, "/v");
    // As the runtime does.
    fs::create_dir(folder.join("conf.d/extra"))
        .and_then(|()| fs::write(folder.join("new"), ""))
        .expect("created");
    let inodes =
        || ["color", "conf.d/extra", "new"].map(|path| fs::metadata(folder.join(path)).expect("kept").ino());
    let texts = || ["color", "conf.d/size"].map(|path| fs::read_to_string(folder.join(path)).ok());
    let before = inodes();
    assert_eq!(texts(), [Some("red".to_owned()), Some("7".to_owned())]);
    cluster.put(config_map(json!({"color": "blue", "size": "8"})));
    cluster.advance_seconds(10).await;
    assert_eq!((inodes(), texts()), (before, [Some("blue".to_owned()), Some("8".to_owned())]));
    cluster.put(config_map(json!({})));
    cluster.advance_seconds(10).await;
    assert_eq!((inodes(), texts()), (before, [Some(String::new()), None]));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn volumes_are_refreshed_until_the_pod_is_removed() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red"})));
    let uid = run_pod(&cluster, spec_with_volume(json!({"configMap": {"name": "paint"}}))).await;
    let _ = cluster.api.take_calls();
    cluster.advance_seconds(60).await;
    let reads =
        cluster.api.take_calls().iter().filter(|call| *call == "get configmaps default/paint").count();
    // This master sends no bookmarks, so each watch ends after 30 seconds.
    assert!((1..=3).contains(&reads), "once for each watch, not {reads} times in sixty seconds");
    cluster.update_pod("a", |pod| pod.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:30Z"));
    cluster.until("gone", |cluster| cluster.pod("a").is_none()).await;
    let _ = cluster.api.take_calls();
    cluster.advance_seconds(60).await;
    let calls = cluster.api.take_calls();
    assert!(!calls.iter().any(|call| call.contains("configmaps")), "{calls:?}");
    assert!(!cluster.config.data_dir.join("volumes").join(uid).exists());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn projected_volume_has_all_sources_and_follows_the_pod() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red", "size": "7"})));
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys", "namespace": "default"},
        "data": {"k": "dg=="}}),
    );
    let downward = json!([
        {"path": "labels", "fieldRef": {"fieldPath": "metadata.labels"}},
        {"path": "cpu", "mode": 0o600, "resourceFieldRef":
            {"containerName": "web", "resource": "limits.cpu", "divisor": "1m"}},
    ]);
    let mut spec = spec_with_volume(json!({"projected": {"defaultMode": 0o444, "sources": [
        {"configMap": {"name": "paint", "items": [{"key": "color", "path": "paint"}]}},
        {"configMap": {"name": "nothing", "optional": true}},
        {"secret": {"name": "keys", "items": [{"key": "k", "path": "key", "mode": 0o400}]}},
        {"downwardAPI": {"items": downward}},
    ]}}));
    spec["containers"][0]["resources"] = json!({"limits": {"cpu": "1500m"}});
    let uid = run_pod(&cluster, spec).await;
    let folder = source(&cluster, &uid, "/v");
    assert_eq!(listing(&folder), ["cpu 600 1500", "key 400 v", "labels 444 ", "paint 444 red"]);
    cluster.update_pod("a", |pod| pod.set(&["metadata", "labels"], json!({"app": "web"})));
    cluster.advance_seconds(1).await;
    assert_eq!(listing(&folder)[2], "labels 444 app=\"web\"");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn tokens_are_renewed_at_four_fifths_of_their_life() {
    let cluster = TestCluster::start().await;
    let mut spec = spec_with_volume(json!({"projected": {"sources": [
        {"serviceAccountToken": {"path": "vault", "audience": "vault", "expirationSeconds": 600}},
    ]}}));
    spec["automountServiceAccountToken"] = true.into();
    let uid = run_pod(&cluster, spec).await;
    let default_folder = source(&cluster, &uid, TOKEN_PATH);
    let read = |file: &str| fs::read_to_string(default_folder.join(file)).expect("a file");
    assert_eq!((read("ca.crt"), read("namespace")), ("the CA".to_owned(), "default".to_owned()));
    let vault = source(&cluster, &uid, "/v").join("vault");
    let first_default = read("token");
    let first = fs::read_to_string(&vault).expect("a token");
    assert!(first.starts_with("token-") && first_default != first, "{first} {first_default}");
    cluster.advance_seconds(470).await;
    assert_eq!(fs::read_to_string(&vault).expect("a token"), first);
    cluster.advance_seconds(20).await;
    assert_ne!(fs::read_to_string(&vault).expect("a token"), first, "480 of its 600 seconds are over");
    assert_eq!(read("token"), first_default, "the default token is valid for an hour");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn token_volume_needs_no_config_map() {
    let cluster = TestCluster::start().await;
    let mut spec =
        spec_with_volume(json!({"projected": {"sources": [{"configMap": {"name": "kube-root-ca.crt"}}]}}));
    spec["volumes"][0]["name"] = "kube-api-access-bbbbb".into();
    spec["containers"][0]["volumeMounts"][0]["name"] = "kube-api-access-bbbbb".into();
    let uid = run_pod(&cluster, spec).await;
    assert_eq!(listing(&source(&cluster, &uid, "/v")), ["ca.crt 644 the CA"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn empty_dir_lives_as_long_as_its_pod() {
    let cluster = TestCluster::start().await;
    let uid = run_pod(&cluster, spec_with_volume(json!({"emptyDir": {}}))).await;
    let folder = source(&cluster, &uid, "/v");
    assert_eq!(fs::metadata(&folder).expect("a folder").permissions().mode() & 0o7777, 0o777);
    fs::write(folder.join("kept"), "x").expect("written");
    cluster.runtime.exit(&uid, "web.0", 1, false);
    cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == 1).await;
    cluster.runtime.lose_sandbox(&uid);
    cluster.until("a new sandbox", |cluster| cluster.container("a")["restartCount"] == 2).await;
    assert_eq!(listing(&folder), ["kept 644 x"]);
    let removed = cluster.api.store.remove("pods", "default", "a");
    assert!(removed.is_some());
    cluster.until("gone", |_| !folder.exists()).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn variables_come_from_all_sources() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red"})));
    let field = |path: &str| json!({"fieldRef": {"fieldPath": path}});
    let env = json!([
        {"name": "NAME", "valueFrom": field("metadata.name")},
        {"name": "IP", "valueFrom": field("status.podIP")},
        {"name": "MEMORY", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
        {"name": "MESSAGE", "value": "$(P_color) on $(NAME)"},
    ]);
    let mut spec = spec_with_volume(json!({"emptyDir": {}}));
    let container = &mut spec["containers"][0];
    container["env"] = env;
    container["envFrom"] = json!([{"prefix": "P_", "configMapRef": {"name": "paint"}}]);
    container["resources"] = json!({"limits": {"memory": "100Mi"}});
    container["volumeMounts"][0]["subPathExpr"] = "$(NAME)/logs".into();
    let uid = run_pod(&cluster, spec).await;
    let env = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").env;
    let env: Vec<String> = env.into_iter().map(|(name, value)| format!("{name}={value}")).collect();
    assert_eq!(env, ["P_color=red", "NAME=a", "IP=10.42.0.2", "MEMORY=100", "MESSAGE=red on a"]);
    let MountSource::Below { path, written, .. } = mounts(&cluster, &uid).remove(0).source else {
        panic!("a part of the volume")
    };
    // The values of variables may be secret.
    assert_eq!((path, written.as_str()), ("a/logs".into(), "$(NAME)/logs"));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn fs_group_owns_the_files() {
    if !root_or_skip("files of another group") {
        return;
    }
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red"})));
    let mut spec = spec_with_volume(json!({"configMap": {"name": "paint", "defaultMode": 0o400}}));
    spec["securityContext"] = json!({"fsGroup": 4242, "supplementalGroups": [7]});
    spec["volumes"].as_array_mut().expect("volumes").push(json!({"name": "cache", "emptyDir": {}}));
    let cache = json!({"name": "cache", "mountPath": "/cache"});
    spec["containers"][0]["volumeMounts"].as_array_mut().expect("mounts").push(cache);
    let uid = run_pod(&cluster, spec).await;
    let group_and_mode = |path: &Path| {
        let found = fs::metadata(path).expect("the path exists");
        (found.gid(), found.permissions().mode() & 0o7777)
    };
    assert_eq!(group_and_mode(&source(&cluster, &uid, "/v").join("color")), (4242, 0o440));
    assert_eq!(group_and_mode(&source(&cluster, &uid, "/cache")), (4242, 0o2777));
    let spec = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec");
    assert_eq!(spec.security.supplemental_groups, [7, 4242]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn service_account_can_disable_the_token_mount() {
    let cluster = TestCluster::start().await;
    let account = |name: &str, automount: bool| {
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "automountServiceAccountToken": automount,
            "metadata": {"name": name, "namespace": "default"}})
    };
    cluster.put(account("quiet", false));
    cluster.runtime.add_image("nginx", Behavior::Run);
    let spec = json!({"nodeName": "n1", "serviceAccountName": "quiet", "containers": [{"name": "web", "image": "nginx"}]});
    let uid = cluster
        .put(json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "status": {"phase": "Pending"},
        "metadata": {"name": "a", "namespace": "default"}}));
    cluster.until_running("a").await;
    assert!(mounts(&cluster, &uid).iter().all(|mount| mount.target != Path::new(TOKEN_PATH)));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn secret_volumes_are_kept_in_memory() {
    let cluster = TestCluster::start().await;
    cluster.put(config_map(json!({"color": "red"})));
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys", "namespace": "default"},
        "data": {"k": "dg=="}});
    cluster.put(secret);
    let mut spec = spec_with_volume(json!({"secret": {"secretName": "keys"}}));
    let others = [
        json!({"name": "paint", "configMap": {"name": "paint"}}),
        json!({"name": "all", "projected": {"sources": [{"secret": {"name": "keys"}}]}}),
    ];
    spec["volumes"].as_array_mut().expect("volumes").extend(others);
    spec["automountServiceAccountToken"] = true.into();
    let uid = run_pod(&cluster, spec).await;
    let folder = cluster.config.data_dir.join("volumes").join(&uid);
    let memory = cluster.runtime.sandbox_spec(&uid).expect("the runtime has the spec").memory_dirs;
    assert_eq!(memory, ["v", "all", ".kube-api-access", ".restart-record"].map(|name| folder.join(name)));
    assert_eq!(listing(&folder.join("v")), ["k 644 v"]);

    // Secret files that an older agent left on the disk are removed before memory is mounted over them.
    let removed = cluster.api.store.remove("secrets", "default", "keys");
    assert!(removed.is_some());
    cluster.runtime.lose_sandbox(&uid);
    cluster.until_state("a", "waiting", "ContainerCreating").await;
    assert_eq!(fs::read_dir(folder.join("v")).expect("a folder").count(), 0);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn image_volume_is_a_read_only_mount_of_its_image() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("model", Behavior::Run);
    let mut spec = spec_with_volume(json!({"image": {"reference": "model", "pullPolicy": "IfNotPresent"}}));
    spec["containers"][0]["volumeMounts"][0]["subPath"] = "weights".into();
    let uid = run_pod(&cluster, spec).await;
    let source = MountSource::Image { image: "model".into(), sub_path: Some("weights".into()) };
    assert_eq!(mounts(&cluster, &uid)[0], Mount::from_source(source, "/v", true));
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn volume_without_a_driver_is_refused_in_the_status() {
    let cluster = TestCluster::start().await;
    for (kind, message) in [
        ("rbd", "Kubernetes has removed rbd volumes: use a CSI driver for this storage"),
        ("iscsi", "Xebec has no built-in driver for iscsi volumes: use a CSI driver for this storage"),
    ] {
        cluster.bind(kind, spec_with_volume(json!({kind: {}})));
        super::claims::until_refused(&cluster, kind, message).await;
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn options_and_propagation_of_a_mount_reach_the_runtime() {
    let cluster = TestCluster::start().await;
    let mut spec = spec_with_volume(json!({"emptyDir": {}}));
    let mount = &mut spec["containers"][0]["volumeMounts"][0];
    mount["bindMountOptions"] = json!(["noexec"]);
    mount["mountPropagation"] = "Bidirectional".into();
    let uid = run_pod(&cluster, spec).await;
    let mount = mounts(&cluster, &uid).remove(0);
    assert_eq!((mount.bind_options, mount.bidirectional), (vec!["noexec".to_owned()], true));
    cluster.stop().await;
}
