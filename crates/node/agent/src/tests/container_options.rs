//! Restart rules, stop signals, variables from files, and the files of old runs.

use std::fs;
use std::time::Duration;

use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};
use crate::data_dir::DataDir;

async fn start_cluster() -> TestCluster {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("run", Behavior::Run);
    cluster
}

async fn until_run(cluster: &TestCluster, uid: &str, run: &str) {
    cluster.until(run, |cluster| cluster.runtime.container_spec(uid, run).is_some()).await;
}

fn rule(action: &str, code: i32) -> Value {
    json!({"action": action, "exitCodes": {"operator": "In", "values": [code]}})
}

#[tokio::test(start_paused = true)]
async fn rule_restarts_one_container_or_all() {
    let mut cluster = start_cluster().await;
    let rules = [rule("Restart", 7), rule("RestartAllContainers", 42)];
    let uid = cluster.bind("a", json!({
        "restartPolicy": "Never",
        "initContainers": [{"name": "init", "image": "run"}, {"name": "side", "image": "run", "restartPolicy": "Always"}],
        "containers": [
            {"name": "web", "image": "run", "restartPolicy": "Never", "restartPolicyRules": rules},
            {"name": "other", "image": "run"},
        ],
    }));
    until_run(&cluster, &uid, "init.0").await;
    cluster.runtime.exit(&uid, "init.0", 0, false);
    until_run(&cluster, &uid, "other.0").await;
    cluster.runtime.take_calls();
    cluster.runtime.exit(&uid, "web.0", 7, false);
    until_run(&cluster, &uid, "web.1").await;

    cluster.runtime.exit(&uid, "web.1", 42, false);
    until_run(&cluster, &uid, "init.1").await;
    let other = |cluster: &TestCluster| cluster.status("a")["containerStatuses"][1]["state"].clone();
    cluster
        .until("restarting", |cluster| other(cluster)["waiting"]["reason"] == "RestartingAllContainers")
        .await;
    assert_eq!(cluster.status("a")["phase"], "Running");
    cluster.runtime.exit(&uid, "init.1", 0, false);
    cluster.until("restarted", |cluster| other(cluster)["running"].is_object()).await;
    until_run(&cluster, &uid, "web.2").await;
    cluster.restart().await;
    cluster.advance_seconds(20).await;
    let expected = [
        "start_container uid-1 web.1 run",
        "signal_container uid-1 side.0 9",
        "signal_container uid-1 other.0 9",
        "start_container uid-1 init.1 run",
        "start_container uid-1 side.1 run",
        "start_container uid-1 other.1 run",
        // Its second crash in a row has a back-off.
        "start_container uid-1 web.2 run",
        "remove_container uid-1 web.0",
    ];
    assert_eq!(cluster.runtime.take_calls(), expected);
    assert_eq!(cluster.condition("a", "AllContainersRestarting"), "False");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn next_agent_completes_a_restart_of_all_containers() {
    let mut cluster = start_cluster().await;
    let mut spec = single_container("run", "Never");
    let rules = [rule("RestartAllContainers", 42)];
    spec["initContainers"] = json!([
        {"name": "watch", "image": "run", "restartPolicy": "Always", "restartPolicyRules": rules},
        {"name": "init", "image": "run"},
    ]);
    let uid = cluster.bind("a", spec);
    until_run(&cluster, &uid, "init.0").await;
    cluster.runtime.exit(&uid, "init.0", 0, false);
    cluster.until_running("a").await;
    cluster.runtime.exit(&uid, "watch.0", 42, false);
    until_run(&cluster, &uid, "init.1").await;
    cluster.until_state("a", "waiting", "RestartingAllContainers").await;
    cluster.restart().await;
    cluster.runtime.exit(&uid, "init.1", 0, false);
    until_run(&cluster, &uid, "web.1").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn stop_signal_reaches_the_runtime_and_the_status() {
    let cluster = start_cluster().await;
    let mut spec = single_container("run", "Always");
    spec["containers"][0]["lifecycle"] = json!({"stopSignal": "SIGRTMIN+3"});
    let uid = cluster.bind("a", spec);
    cluster.until_running("a").await;
    assert_eq!(cluster.runtime.container_spec(&uid, "web.0").expect("started").stop_signal, Some(37));
    assert_eq!(cluster.container("a")["stopSignal"], "SIGRTMIN+3");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn tcp_hook_fails() {
    let cluster = start_cluster().await;
    let mut spec = single_container("run", "Never");
    spec["containers"][0]["lifecycle"] = json!({"postStart": {"tcpSocket": {"port": 80}}});
    cluster.bind("a", spec);
    let message = "PostStartHook failed: invalid handler: use exec, httpGet or sleep";
    cluster.until_event(&format!("1 Warning FailedPostStartHook {message}")).await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn variable_comes_from_the_file_of_an_init_container() {
    let cluster = start_cluster().await;
    let from_file = |key: &str, optional: bool| {
        let selector = json!({"volumeName": "shared", "path": "env", "key": key, "optional": optional});
        json!({"name": key, "valueFrom": {"fileKeyRef": selector}})
    };
    let uid = cluster.bind("a", json!({
        "volumes": [{"name": "shared", "emptyDir": {}}],
        "initContainers": [{"name": "init", "image": "run", "volumeMounts": [{"name": "shared", "mountPath": "/a"}]}],
        "containers": [{"name": "web", "image": "run", "env": [from_file("HOST", false), from_file("PORT", true)]}],
    }));
    until_run(&cluster, &uid, "init.0").await;
    let file = DataDir::new(&cluster.config.data_dir).volume(&uid, "shared").join("env");
    fs::write(&file, "USER='me'\n").expect("a file");
    cluster.runtime.exit(&uid, "init.0", 0, false);
    cluster.until_state("a", "waiting", "CreateContainerConfigError").await;
    let message = "fileKeyRef: file \"env\" of volume \"shared\": key \"HOST\" not found";
    assert_eq!(cluster.container("a")["state"]["waiting"]["message"], message);
    fs::write(&file, "HOST='db'\n").expect("a file");
    cluster.until_running("a").await;
    let env = cluster.runtime.container_spec(&uid, "web.0").expect("started").env;
    assert_eq!(env, [("HOST".to_owned(), "db".to_owned())]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn only_the_files_of_the_last_two_runs_stay() {
    let cluster = start_cluster().await;
    let uid = cluster.bind("a", single_container("run", "Always"));
    cluster.until_running("a").await;
    let folder = DataDir::new(&cluster.config.data_dir).container_logs(&uid, "web");
    fs::create_dir_all(&folder).expect("a folder");
    for name in ["0.log", "0.log.1", "0.termination", "1.log", "1.log.1"] {
        fs::write(folder.join(name), "").expect("a file");
    }
    for restarts in [1, 2] {
        cluster.runtime.lose_sandbox(&uid);
        cluster.until("a restart", |cluster| cluster.container("a")["restartCount"] == restarts).await;
    }
    let mut left: Vec<_> =
        fs::read_dir(&folder).expect("a folder").flatten().map(|file| file.file_name()).collect();
    left.sort();
    assert_eq!(left, ["1.log", "1.log.1"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn files_of_a_pod_without_sandbox_and_object_are_removed() {
    let mut cluster = start_cluster().await;
    let data_dir = DataDir::new(&cluster.config.data_dir);
    let uid = "0a1b2c3d-0000-4000-8000-000000000001";
    let folders =
        [data_dir.container_logs(uid, "web"), data_dir.volume(uid, "a"), data_dir.pod_volumes("lost+found")];
    let create = |_: &TestCluster| folders.iter().try_for_each(fs::create_dir_all).expect("folders");
    cluster.restart_after(create).await;
    cluster
        .until("removed", |_| folders.each_ref().map(|folder| folder.exists()) == [false, false, true])
        .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn image_volume_is_pulled_before_its_container_starts() {
    let cluster = start_cluster().await;
    cluster.runtime.add_remote_image("app", Behavior::Run, Duration::from_secs(1));
    cluster.bind(
        "a",
        json!({
            "volumes": [{"name": "model", "image": {"reference": "weights", "pullPolicy": "Always"}}],
            "containers": [{
                "name": "web", "image": "app", "imagePullPolicy": "Always",
                "volumeMounts": [{"name": "model", "mountPath": "/model"}],
            }],
        }),
    );
    cluster.until_state("a", "waiting", "ImagePullBackOff").await;
    cluster.runtime.add_remote_image("weights", Behavior::Run, Duration::from_secs(1));
    cluster.runtime.take_calls();
    cluster.until_running("a").await;
    let expected = ["pull_image weights", "pull_image app", "start_container uid-1 web.0 app"];
    assert_eq!(cluster.runtime.take_calls(), expected);
    cluster.stop().await;
}
