//! Tests for the placement of pods, rolling updates, and added or deleted nodes.

use expect_test::expect;
use proptest::prelude::*;
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_model::well_known::CONTROLLER_REVISION_HASH;

use super::*;
use crate::tests::{TestCluster, status_count};

fn set(image: &str) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"namespace": "default", "name": "log"},
        "spec": {"selector": {"matchLabels": {"app": "log"}}, "updateStrategy": {"type": "RollingUpdate"},
            "template": {"metadata": {"labels": {"app": "log"}}, "spec": {"containers": [{"image": image}]}}},
    })
}

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    ["n1", "n2", "n3"].iter().for_each(|node| cluster.put_node(node));
    cluster
}

fn taint(cluster: &mut TestCluster, node: &str, key: &str, effect: &str) {
    cluster
        .edit(NODES, "", node, |node| node.set(&["spec", "taints"], json!([{"key": key, "effect": effect}])));
}

#[test]
fn each_node_gets_one_pod() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n1 ready
        log- on n2 ready
        log- on n3 ready
    "#]]
    .assert_eq(&cluster.pods());
    expect![[r#"
        {
          "currentNumberScheduled": 3,
          "desiredNumberScheduled": 3,
          "numberAvailable": 3,
          "numberMisscheduled": 0,
          "numberReady": 3,
          "observedGeneration": 1,
          "updatedNumberScheduled": 3
        }
    "#]]
    .assert_eq(&cluster.status(DAEMON_SETS, "default", "log"));
    cluster.put_node("n4");
    assert_eq!(cluster.run_controllers(&[&DaemonSet]).lines().next(), Some("create Pod log-"));
}

#[test]
fn pending_pod_of_a_deleted_node_is_deleted() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.run_controllers(&[&DaemonSet]);
    cluster.delete(NODES, "", "n3", None);
    expect![[r#"
        delete Pod log-
          Normal DaemonSet/log: SuccessfulDelete
        status DaemonSet log
    "#]]
    .assert_eq(&cluster.run_controllers(&[&DaemonSet]));
}

#[test]
fn pod_without_its_owner_is_adopted_again_or_replaced() {
    let mut cluster = cluster();
    let controllers = [Box::new(DaemonSet) as Box<dyn Controller>];
    cluster.put(set("v1"));
    cluster.run_by_events(&controllers);
    for (node, app, pods) in [("n1", "log", 1), ("n2", "debug", 2)] {
        let name = cluster.pods_on(node)[0].name().to_owned();
        cluster.edit(PODS, "default", &name, |pod| {
            pod.remove(&["metadata", "ownerReferences"]);
            pod.set(&["metadata", "labels", "app"], app);
        });
        cluster.run_by_events(&controllers);
        assert_eq!(cluster.pods_on(node).len(), pods);
        assert!(cluster.get(PODS, "default", &name).is_some());
    }
}

#[test]
fn taints_prevent_or_evict_pods() {
    let mut cluster = cluster();
    taint(&mut cluster, "n1", "role", "NoSchedule");
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    taint(&mut cluster, "n2", "role", "NoSchedule");
    taint(&mut cluster, "n3", "role", "NoExecute");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n2 ready
    "#]]
    .assert_eq(&cluster.pods());
    taint(&mut cluster, "n1", "node.kubernetes.io/not-ready", "NoExecute");
    taint(&mut cluster, "n2", "node.kubernetes.io/unreachable", "NoSchedule");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n1 ready
        log- on n2 ready
    "#]]
    .assert_eq(&cluster.pods());
}

#[test]
fn rolling_update_replaces_one_pod_at_a_time() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    cluster.edit(DAEMON_SETS, "default", "log", |set| {
        set.set(&["spec", "template", "spec", "containers"], json!([{"image": "broken"}]));
    });
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n1 unready
        log- on n2 ready
        log- on n3 ready
    "#]]
    .assert_eq(&cluster.pods());
    cluster.edit(DAEMON_SETS, "default", "log", |set| {
        set.set(&["spec", "template", "spec", "containers"], json!([{"image": "v3"}]));
    });
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
    assert_eq!(status_count(&stored, "updatedNumberScheduled"), 3);
    assert_eq!(status_count(&stored, "numberAvailable"), 3);
}

#[test]
fn failed_pod_is_replaced_after_a_delay() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let name = cluster.pods_on("n1")[0].name().to_owned();
    cluster.edit_unchecked(PODS, "default", &name, |pod| pod.set(&["status", "phase"], "Failed"));
    expect![[r#"
        status DaemonSet log
    "#]]
    .assert_eq(&cluster.run_controllers(&[&DaemonSet]));
    cluster.advance(10);
    cluster.heartbeat_all_except(&[]);
    expect![[r#"
        delete Pod log-
          Warning DaemonSet/log: FailedDaemonPod
        create Pod log-
          Normal DaemonSet/log: SuccessfulCreate
        status DaemonSet log
    "#]]
    .assert_eq(&cluster.run_controllers(&[&DaemonSet]));
}

#[test]
fn rejected_pod_is_reported() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let name = cluster.pods_on("n1")[0].name().to_owned();
    cluster.delete(PODS, "default", &name, Some(0));
    cluster.create_error = Some("pods \"log-x\" is forbidden: exceeded quota".to_owned());
    cluster.take_log();
    let key = node_pods::key("default", "log", "n1");
    (0..2).for_each(|_| drop(cluster.reconcile(&DaemonSet, &key)));
    cluster.reconcile(&DaemonSet, &ObjectKey::new(DAEMON_SETS, "default", "log"));
    expect![[r#"
          Warning DaemonSet/log: FailedCreate
        status DaemonSet log
    "#]]
    .assert_eq(&cluster.take_log());
    let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
    assert_eq!(status_count(&stored, "currentNumberScheduled"), 2);
    cluster.create_error = None;
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
    assert_eq!(status_count(&stored, "currentNumberScheduled"), 3);
}

fn set_image(cluster: &mut TestCluster, image: &str) {
    cluster.edit(DAEMON_SETS, "default", "log", |set| {
        set.set(&["spec", "template", "spec", "containers"], json!([{"image": image}]));
    });
}

/// One line per revision: its number, image and change cause.
fn revisions(cluster: &TestCluster) -> Vec<String> {
    let mut lines: Vec<String> = cluster
        .list(CONTROLLER_REVISIONS, None)
        .iter()
        .map(|revision| {
            let template = ["data", "spec", "template", "spec", "containers"];
            let image = revision.get(&template).expect("the template has containers")[0]["image"].clone();
            let cause = revision.annotation("kubernetes.io/change-cause").unwrap_or("no cause");
            format!("{} {image} {cause}", revision.get(&["revision"]).expect("the revision has a number"))
        })
        .collect();
    lines.sort();
    lines
}

#[test]
fn revisions_are_kept_up_to_the_limit() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.edit(DAEMON_SETS, "default", "log", |set| set.set(&["spec", "revisionHistoryLimit"], 1));
    for image in ["v1", "v2", "v3"] {
        let cause = format!("image {image}");
        cluster.edit(DAEMON_SETS, "default", "log", |set| {
            set.set(&["metadata", "annotations", "kubernetes.io/change-cause"], cause);
        });
        set_image(&mut cluster, image);
        cluster.reconcile_until_stable(&[&DaemonSet]);
    }
    assert_eq!(revisions(&cluster), ["2 \"v2\" image v2", "3 \"v3\" image v3"]);
    set_image(&mut cluster, "v2");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let expected = ["3 \"v3\" image v3", "4 \"v2\" image v3"];
    assert_eq!(revisions(&cluster), expected, "a restored template reuses its revision with a new number");
    let revision = &cluster.list(CONTROLLER_REVISIONS, None)[0];
    assert_eq!(revision.get(&["data", "spec", "template", "$patch"]), Some(&json!("replace")));
    for pod in cluster.list(PODS, None) {
        let hash = pod.text(&["metadata", "labels", CONTROLLER_REVISION_HASH]).to_owned();
        assert!(cluster.get(CONTROLLER_REVISIONS, "default", &format!("log-{hash}")).is_some(), "{hash}");
    }
}

#[test]
fn revision_name_collision_increases_the_collision_count() {
    let mut cluster = cluster();
    let stored = cluster.put(set("v1"));
    let name = format!("log-{}", template_hash(&stored));
    cluster.put(json!({"apiVersion": "apps/v1", "kind": "ControllerRevision", "revision": 7, "data": {},
        "metadata": {"namespace": "default", "name": name}}));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
    assert_eq!(status_count(&stored, "collisionCount"), 1);
    assert_eq!(status_count(&stored, "updatedNumberScheduled"), 3);
}

#[test]
fn on_delete_strategy_keeps_old_pods() {
    let mut cluster = cluster();
    let mut object = set("v1");
    object["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    cluster.put(object);
    cluster.reconcile_until_stable(&[&DaemonSet]);
    set_image(&mut cluster, "v2");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let updated = |cluster: &TestCluster| {
        let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
        status_count(&stored, "updatedNumberScheduled")
    };
    assert_eq!(updated(&cluster), 0);
    let name = cluster.pods_on("n2")[0].name().to_owned();
    cluster.delete(PODS, "default", &name, None);
    cluster.reconcile_until_stable(&[&DaemonSet]);
    assert_eq!(updated(&cluster), 1);
}

fn with_surge(image: &str) -> Value {
    let mut object = set(image);
    let rolling = json!({"maxSurge": 1, "maxUnavailable": 0});
    object["spec"]["updateStrategy"] = json!({"type": "RollingUpdate", "rollingUpdate": rolling});
    object
}

#[test]
fn surge_creates_the_new_pod_before_deleting_the_old_one() {
    let mut cluster = cluster();
    cluster.put(with_surge("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    set_image(&mut cluster, "broken");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n1 ready
        log- on n1 unready
        log- on n2 ready
        log- on n3 ready
    "#]]
    .assert_eq(&cluster.pods());
    set_image(&mut cluster, "v3");
    cluster.reconcile_until_stable(&[&DaemonSet]);
    expect![[r#"
        log- on n1 ready
        log- on n2 ready
        log- on n3 ready
    "#]]
    .assert_eq(&cluster.pods());
    let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
    assert_eq!(status_count(&stored, "updatedNumberScheduled"), 3);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn update_with_surge_always_leaves_an_available_pod(steps in prop::collection::vec((0_u8..3, 0_usize..8), 0..60)) {
        let mut cluster = cluster();
        cluster.put(with_surge("v1"));
        cluster.reconcile_until_stable(&[&DaemonSet]);
        let keys = DaemonSet.initial_keys(&cluster);
        for (step, pick) in steps {
            match step {
                0 => drop(cluster.reconcile(&DaemonSet, &keys[pick % keys.len()])),
                1 => cluster.run_one_pod(pick),
                _ => set_image(&mut cluster, ["v1", "v2", "v3"][pick % 3]),
            }
            for node in ["n1", "n2", "n3"] {
                let pods = cluster.pods_on(node);
                let available = pods.iter().filter(|pod| pod::is_active(pod) && pod::is_ready(pod)).count();
                prop_assert!(available >= 1, "{node} has no available pod:\n{}", cluster.pods());
            }
        }
        cluster.reconcile_until_stable(&[&DaemonSet]);
        let stored = cluster.get(DAEMON_SETS, "default", "log").expect("the object exists");
        prop_assert_eq!(status_count(&stored, "updatedNumberScheduled"), 3);
        prop_assert_eq!(status_count(&stored, "numberAvailable"), 3);
    }
}

#[test]
fn zero_values_in_the_template_cause_no_rollout() {
    let mut cluster = cluster();
    cluster.put(set("v1"));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    let pods = cluster.list(PODS, None);
    cluster
        .edit(DAEMON_SETS, "default", "log", |set| set.set(&["spec", "template", "spec", "hostPID"], false));
    cluster.reconcile_until_stable(&[&DaemonSet]);
    assert_eq!(cluster.list(PODS, None), pods);
}
