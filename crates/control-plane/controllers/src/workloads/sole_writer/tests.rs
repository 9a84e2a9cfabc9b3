//! Which pods wait for their predecessors, and that every wait ends.

use proptest::prelude::*;
use xebec_json::{Value, json};

use super::*;
use crate::api::garbage_collector::GarbageCollector;
use crate::nodes::node_lifecycle::NodeLifecycle;
use crate::nodes::taint_eviction::TaintEviction;
use crate::resources::DEPLOYMENTS;
use crate::tests::TestCluster;
use crate::workloads::deployment::Deployment;
use crate::workloads::job::Job;
use crate::workloads::replica_set::ReplicaSet;

const CONTROLLERS: [&dyn Controller; 5] = [&Deployment, &ReplicaSet, &Job, &SoleWriters, &GarbageCollector];
const CONTAINERS: [&str; 4] = ["spec", "template", "spec", "containers"];

fn containers(image: &str) -> Value {
    json!([{"name": "db", "image": image, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}])
}

fn deployment(name: &str) -> Value {
    let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "default", "name": name},
        "spec": {"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}},
            "spec": {"containers": containers("v1"), "volumes": volumes}}}})
}

/// Runs a workload on `n1`, with the claim `data`.
fn start(workload: Value, access_mode: &str) -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"namespace": "default", "name": "data"}, "spec": {"accessModes": [access_mode]}}));
    cluster.put(workload);
    cluster.reconcile_until_stable(&CONTROLLERS);
    cluster
}

fn database() -> TestCluster {
    start(deployment("db"), "ReadWriteOnce")
}

fn edit(cluster: &mut TestCluster, path: &[&str], value: Value) {
    cluster.edit(DEPLOYMENTS, "default", "db", |deployment| deployment.set(path, value));
}

fn set_image(cluster: &mut TestCluster, image: &str) {
    edit(cluster, &CONTAINERS, containers(image));
}

fn image(pod: &Object) -> &str {
    pod.get(&["spec", "containers"]).and_then(|all| all[0]["image"].as_str()).expect("it has an image")
}

fn find_pod(cluster: &TestCluster, wanted: &str) -> Object {
    let is_wanted = |pod: &Object| image(pod) == wanted && pod::is_active(pod);
    cluster.list(PODS, None).into_iter().find(is_wanted).expect("the pod exists")
}

fn delete_pod(cluster: &mut TestCluster, image: &str) {
    let pod = find_pod(cluster, image);
    cluster.delete(PODS, "default", pod.name(), None);
}

/// The image and the state of each pod.
fn pods(cluster: &TestCluster) -> String {
    let describe = |pod: &Object| match HoldStage::find(pod) {
        _ if pod.is_terminating() => format!("{} stops", image(pod)),
        Some(stage) => format!("{} {stage:?}", image(pod)),
        None => format!("{} runs", image(pod)),
    };
    let mut lines = Vec::from_iter(cluster.list(PODS, None).iter().map(describe));
    lines.sort();
    lines.join(", ")
}

/// Runs only the controllers, so no pod is placed, starts or ends.
fn plan(cluster: &mut TestCluster) -> String {
    cluster.run_controllers(&CONTROLLERS);
    pods(cluster)
}

fn settle(cluster: &mut TestCluster) -> String {
    cluster.reconcile_until_stable(&CONTROLLERS);
    pods(cluster)
}

fn report(cluster: &mut TestCluster, image: &str, node: &str, status: Value) {
    let pod = find_pod(cluster, image);
    cluster.edit_unchecked(PODS, "default", pod.name(), |pod| {
        pod.set(&["spec", "nodeName"], node);
        pod.set(&["status", "containerStatuses"], json!([status]));
    });
}

fn prepared() -> Value {
    json!({"state": {"waiting": {"reason": "WaitingForPredecessor"}}})
}

#[test]
fn the_old_pod_ends_after_the_pull_and_before_the_start() {
    let mut cluster = database();
    let old = find_pod(&cluster, "v1");
    set_image(&mut cluster, "v2");
    assert_eq!(plan(&mut cluster), "v1 runs, v2 Preparing");
    report(&mut cluster, "v2", "n1", prepared());
    assert_eq!(plan(&mut cluster), "v1 stops, v2 Prepared");
    assert_eq!(find_pod(&cluster, "v2").annotation(STARTS_AFTER), Some(old.name()));
    assert_eq!(settle(&mut cluster), "v2 runs");
    let stored = cluster.get(DEPLOYMENTS, "default", "db").expect("it exists");
    let strategy =
        json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}});
    assert_eq!(stored.get(&["spec", "strategy"]), Some(&strategy));
}

#[test]
fn events_alone_drive_a_rollout() {
    let mut cluster = database();
    let controllers: [Box<dyn Controller>; 3] =
        [Box::new(Deployment), Box::new(ReplicaSet), Box::new(SoleWriters)];
    cluster.run_by_events(&controllers);
    set_image(&mut cluster, "v2");
    cluster.run_by_events(&controllers);
    assert_eq!(pods(&cluster), "v2 runs");
}

#[test]
fn an_image_that_cannot_be_pulled_costs_no_old_pod_and_blocks_no_replacement() {
    let mut cluster = database();
    set_image(&mut cluster, "broken");
    assert_eq!(settle(&mut cluster), "broken Preparing, v1 runs");
    delete_pod(&mut cluster, "v1");
    assert_eq!(settle(&mut cluster), "broken Preparing, v1 runs");
    let old = find_pod(&cluster, "v1");
    set_image(&mut cluster, "v1");
    assert_eq!(settle(&mut cluster), "v1 runs");
    assert_eq!(find_pod(&cluster, "v1").uid(), old.uid(), "the rollback keeps the pod");
}

#[test]
fn a_paused_rollout_keeps_the_old_pod() {
    let mut cluster = database();
    set_image(&mut cluster, "v2");
    plan(&mut cluster);
    edit(&mut cluster, &["spec", "paused"], json!(true));
    assert_eq!(settle(&mut cluster), "v1 runs, v2 Prepared");
    edit(&mut cluster, &["spec", "paused"], json!(false));
    assert_eq!(settle(&mut cluster), "v2 runs");
}

#[test]
fn an_agent_that_ignores_the_hold_does_not_stall_the_rollout() {
    let mut cluster = database();
    set_image(&mut cluster, "v2");
    plan(&mut cluster);
    report(&mut cluster, "v2", "n1", json!({"containerID": "xebec://1"}));
    assert_eq!(plan(&mut cluster), "v1 stops, v2 Started");
    assert_eq!(settle(&mut cluster), "v2 runs");
}

#[test]
fn pods_overlap_where_that_is_asked_for_or_harmless() {
    let read_only_mount =
        json!([{"image": "v2", "volumeMounts": [{"name": "data", "mountPath": "/d", "readOnly": true}]}]);
    let volumes = |source: Value| json!([{"name": "data", "persistentVolumeClaim": source}]);
    let template_volumes = ["spec", "template", "spec", "volumes"];
    let max_unavailable = ["spec", "strategy", "rollingUpdate", "maxUnavailable"];
    for (path, value) in [
        (&max_unavailable[..], json!(0)),
        (&max_unavailable[..], json!("0%")),
        (&["spec", "replicas"][..], json!(2)),
        (&CONTAINERS[..], read_only_mount),
        (&template_volumes[..], volumes(json!({"claimName": "data", "readOnly": true}))),
        (&template_volumes[..], volumes(json!({"claimName": "other"}))),
    ] {
        let mut cluster = database();
        set_image(&mut cluster, "v2");
        edit(&mut cluster, path, value.clone());
        let pods = plan(&mut cluster);
        assert!(pods.starts_with("v1 runs") && pods.ends_with("v2 runs"), "{value}: {pods}");
    }
    let mut shared = start(deployment("db"), "ReadWriteMany");
    set_image(&mut shared, "v2");
    assert_eq!(plan(&mut shared), "v1 runs, v2 runs");
}

#[test]
fn asking_for_the_overlap_ends_a_wait() {
    let mut cluster = database();
    set_image(&mut cluster, "v2");
    assert_eq!(plan(&mut cluster), "v1 runs, v2 Preparing");
    edit(&mut cluster, &["spec", "strategy", "rollingUpdate", "maxUnavailable"], json!(0));
    assert_eq!(plan(&mut cluster), "v1 runs, v2 runs");
}

#[test]
fn another_workload_shares_the_claim() {
    let mut cluster = database();
    let old = find_pod(&cluster, "v1");
    cluster.put(deployment("backup"));
    assert_eq!(settle(&mut cluster), "v1 runs, v1 runs");
    set_image(&mut cluster, "v2");
    assert_eq!(settle(&mut cluster), "v1 runs, v2 runs");
    assert_eq!(cluster.get(PODS, "default", old.name()), None);
}

#[test]
fn the_replacement_of_a_deleted_pod_waits() {
    let mut recreating = deployment("db");
    recreating["spec"]["strategy"] = json!({"type": "Recreate"});
    let mut bare_set = deployment("db");
    bare_set["kind"] = "ReplicaSet".into();
    for (workload, mode) in
        [(deployment("db"), "ReadWriteOnce"), (recreating, "ReadWriteMany"), (bare_set, "ReadWriteOncePod")]
    {
        let mut cluster = start(workload, mode);
        delete_pod(&mut cluster, "v1");
        assert_eq!(plan(&mut cluster), "v1 Preparing, v1 stops", "{mode}");
        assert_eq!(settle(&mut cluster), "v1 runs");
    }
}

#[test]
fn the_replacement_of_a_job_s_pod_waits() {
    let mut job = deployment("db");
    job["apiVersion"] = "batch/v1".into();
    job["kind"] = "Job".into();
    job["spec"] = json!({"template": job["spec"]["template"]});
    let mut cluster = start(job, "ReadWriteOnce");
    delete_pod(&mut cluster, "v1");
    plan(&mut cluster);
    cluster.advance(20);
    cluster.heartbeat_all_except(&[]);
    assert_eq!(plan(&mut cluster), "v1 Preparing, v1 stops");
    assert_eq!(settle(&mut cluster), "v1 runs");
}

#[test]
fn a_deployment_that_is_created_again_waits_for_the_pod_of_the_last() {
    let mut cluster = database();
    cluster.delete(DEPLOYMENTS, "default", "db", None);
    cluster.put(deployment("db"));
    set_image(&mut cluster, "v2");
    assert_eq!(plan(&mut cluster), "v1 stops, v2 Preparing");
    assert_eq!(settle(&mut cluster), "v2 runs");
}

/// Lets time pass while `n1` is silent.
fn lose_node(cluster: &mut TestCluster, seconds: u64) -> String {
    for _ in 0..seconds / 10 {
        cluster.advance(10);
        cluster.heartbeat_all_except(&["n1"]);
        cluster.run_controllers(&[&NodeLifecycle, &TaintEviction]);
    }
    plan(cluster)
}

#[test]
fn the_pod_of_a_lost_node_is_given_up_only_for_a_successor_elsewhere() {
    for (node, expected) in [("n2", "v1 runs, v1 stops"), ("n1", "v1 Prepared, v1 stops")] {
        let mut cluster = database();
        cluster.put_node("n2");
        delete_pod(&mut cluster, "v1");
        plan(&mut cluster);
        report(&mut cluster, "v1", node, prepared());
        assert_eq!(lose_node(&mut cluster, 290), "v1 Prepared, v1 stops");
        cluster.advance(30);
        cluster.heartbeat_all_except(&["n1"]);
        assert_eq!(plan(&mut cluster), expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn two_pods_never_run_at_once(steps in prop::collection::vec((0_u8..12, 0_usize..16), 0..150)) {
        let mut cluster = database();
        for (step, pick) in steps {
            let controller: &dyn Controller = match step {
                0 | 1 => &Deployment,
                2 | 3 => &ReplicaSet,
                _ => &SoleWriters,
            };
            let keys = controller.initial_keys(&cluster);
            let all = cluster.list(PODS, None);
            match step {
                0..=5 if !keys.is_empty() => drop(cluster.reconcile(controller, &keys[pick % keys.len()])),
                9 if !all.is_empty() => cluster.delete(PODS, "default", all[pick % all.len()].name(), None),
                10 => set_image(&mut cluster, ["v1", "v2", "v3", "broken"][pick % 4]),
                11 => edit(&mut cluster, &["spec", "paused"], json!(pick % 4 == 0)),
                _ => cluster.run_one_pod(pick),
            }
            let running = cluster.list(PODS, None).into_iter().filter(|pod| pod.text(&["status", "phase"]) == "Running");
            prop_assert!(running.count() <= 1, "{}", pods(&cluster));
        }
        edit(&mut cluster, &["spec", "paused"], json!(false));
        set_image(&mut cluster, "v2");
        prop_assert_eq!(settle(&mut cluster), "v2 runs");
    }
}
