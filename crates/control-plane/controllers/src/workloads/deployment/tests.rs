//! Tests of complete rollouts, and of the limits that hold during each step.

use expect_test::expect;
use proptest::prelude::*;
use xebec_json::{Value, json};
use xebec_model::well_known::POD_TEMPLATE_HASH;
use xebec_model::{condition, pod};

use super::*;
use crate::tests::{TestCluster, status_count};
use crate::workloads::replica_set::ReplicaSet;

const CONTROLLERS: [&dyn Controller; 2] = [&Deployment, &ReplicaSet];

fn deployment(replicas: i64, strategy: Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"namespace": "default", "name": "web", "annotations": {"note": "kept"}},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "strategy": strategy,
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "v1"}]}}},
    })
}

fn rolling(surge: Value, unavailable: Value) -> Value {
    json!({"type": "RollingUpdate", "rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}})
}

fn cluster(deployment: Value) -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    cluster.put_node("n2");
    cluster.put(deployment);
    cluster
}

fn set_image(cluster: &mut TestCluster, image: &str) {
    edit(cluster, &["spec", "template", "spec", "containers"], json!([{"image": image}]));
}

fn edit(cluster: &mut TestCluster, path: &[&str], value: Value) {
    cluster.edit(DEPLOYMENTS, "default", "web", |deployment| deployment.set(path, value));
}

/// One line per ReplicaSet: image, desired replicas, revision.
fn sets(cluster: &TestCluster) -> String {
    let mut lines: Vec<String> = cluster
        .list(REPLICA_SETS, None)
        .iter()
        .map(|set| {
            let image =
                set.get(&["spec", "template", "spec", "containers"]).expect("the template has containers");
            let revision = set.annotation(well_known::REVISION).unwrap_or_default();
            format!("{} {} revision {revision}\n", image[0]["image"], workloads::replicas(set))
        })
        .collect();
    lines.sort();
    lines.concat()
}

fn condition(cluster: &TestCluster, kind: &str) -> String {
    let stored = cluster.get(DEPLOYMENTS, "default", "web").expect("the object exists");
    let status = condition::STATUS.text(condition::get(&stored, kind));
    format!("{status} {}", crate::conditions::reason(&stored, kind))
}

#[test]
fn new_deployment_creates_one_replica_set_and_becomes_available() {
    let mut cluster = cluster(deployment(2, json!({})));
    let log = cluster.run_controllers(&[&Deployment]);
    let name = cluster.list(REPLICA_SETS, None)[0].name().to_owned();
    expect![[r#"
        create ReplicaSet NAME to 2
          Normal Deployment/web: ScalingReplicaSet
        status Deployment web
        update Deployment web
    "#]]
    .assert_eq(&log.replace(&name, "NAME"));
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        {
          "availableReplicas": 2,
          "conditions": [
            {
              "message": "ReplicaSet \"NAME\" has successfully progressed.",
              "reason": "NewReplicaSetAvailable",
              "status": "True",
              "type": "Progressing"
            },
            {
              "message": "Deployment has minimum availability.",
              "reason": "MinimumReplicasAvailable",
              "status": "True",
              "type": "Available"
            }
          ],
          "observedGeneration": 1,
          "readyReplicas": 2,
          "replicas": 2,
          "updatedReplicas": 2
        }
    "#]]
    .assert_eq(&cluster.status(DEPLOYMENTS, "default", "web").replace(&name, "NAME"));
    let set = cluster.get(REPLICA_SETS, "default", &name).expect("the object exists");
    assert_eq!(set.annotation("note"), Some("kept"));
    assert_eq!(set.text(&["spec", "selector", "matchLabels", POD_TEMPLATE_HASH]), &name["web-".len()..]);
}

#[test]
fn update_rolls_out_and_undo_reuses_the_old_replica_set() {
    let mut cluster = cluster(deployment(3, rolling(json!(1), json!(0))));
    cluster.reconcile_until_stable(&CONTROLLERS);
    set_image(&mut cluster, "v2");
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 0 revision 1
        "v2" 3 revision 2
    "#]]
    .assert_eq(&sets(&cluster));
    set_image(&mut cluster, "v1");
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 3 revision 3
        "v2" 0 revision 2
    "#]]
    .assert_eq(&sets(&cluster));
    let stored = cluster.get(DEPLOYMENTS, "default", "web").expect("the object exists");
    assert_eq!(stored.annotation(well_known::REVISION), Some("3"));
}

#[test]
fn broken_image_stops_the_rollout_within_its_limits() {
    let mut cluster = cluster(deployment(4, rolling(json!("25%"), json!("25%"))));
    cluster.reconcile_until_stable(&CONTROLLERS);
    set_image(&mut cluster, "broken");
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "broken" 2 revision 2
        "v1" 3 revision 1
    "#]]
    .assert_eq(&sets(&cluster));
    assert_eq!(condition(&cluster, "Available"), "True MinimumReplicasAvailable");
    cluster.advance(601);
    cluster.heartbeat_all_except(&[]);
    cluster.reconcile_until_stable(&CONTROLLERS);
    assert_eq!(condition(&cluster, "Progressing"), "False ProgressDeadlineExceeded");
    set_image(&mut cluster, "v3");
    cluster.reconcile_until_stable(&CONTROLLERS);
    assert_eq!(condition(&cluster, "Progressing"), "True NewReplicaSetAvailable");
}

#[test]
fn recreate_waits_until_old_pods_have_terminated() {
    let mut cluster = cluster(deployment(2, json!({"type": "Recreate"})));
    cluster.reconcile_until_stable(&CONTROLLERS);
    set_image(&mut cluster, "v2");
    cluster.run_controllers(&CONTROLLERS);
    expect![[r#"
        "v1" 0 revision 1
        "v2" 0 revision 2
    "#]]
    .assert_eq(&sets(&cluster));
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 0 revision 1
        "v2" 2 revision 2
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn paused_deployment_scales_without_rollout() {
    let mut cluster = cluster(deployment(2, json!({})));
    cluster.reconcile_until_stable(&CONTROLLERS);
    edit(&mut cluster, &["spec", "paused"], json!(true));
    set_image(&mut cluster, "v2");
    edit(&mut cluster, &["spec", "replicas"], json!(4));
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 4 revision 1
    "#]]
    .assert_eq(&sets(&cluster));
    assert_eq!(condition(&cluster, "Progressing"), "Unknown DeploymentPaused");
    edit(&mut cluster, &["spec", "paused"], json!(false));
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 0 revision 1
        "v2" 4 revision 2
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn old_replica_sets_are_kept_up_to_the_limit() {
    let mut cluster = cluster(deployment(1, json!({})));
    edit(&mut cluster, &["spec", "revisionHistoryLimit"], json!(2));
    for version in 1..=5 {
        set_image(&mut cluster, &format!("v{version}"));
        cluster.reconcile_until_stable(&CONTROLLERS);
    }
    expect![[r#"
        "v3" 0 revision 3
        "v4" 0 revision 4
        "v5" 1 revision 5
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn terminating_replica_sets_do_not_count_as_history() {
    let mut cluster = cluster(deployment(1, json!({})));
    edit(&mut cluster, &["spec", "revisionHistoryLimit"], json!(2));
    for version in 1..=3 {
        set_image(&mut cluster, &format!("v{version}"));
        cluster.reconcile_until_stable(&CONTROLLERS);
    }
    let sets_now = cluster.list(REPLICA_SETS, None);
    let oldest = sets_now.iter().find(|set| template::revision(set) == 1).expect("revision 1 is kept");
    cluster.delete_with_policy(REPLICA_SETS, "default", oldest.name(), None, Some("foregroundDeletion"));
    set_image(&mut cluster, "v4");
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 0 revision 1
        "v2" 0 revision 2
        "v3" 0 revision 3
        "v4" 1 revision 4
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn no_progressing_condition_without_deadline() {
    let mut cluster = cluster(deployment(1, json!({})));
    cluster.reconcile_until_stable(&CONTROLLERS);
    edit(&mut cluster, &["spec", "progressDeadlineSeconds"], json!(i32::MAX));
    cluster.reconcile_until_stable(&CONTROLLERS);
    assert_eq!(condition(&cluster, "Progressing"), " ");
    assert_eq!(condition(&cluster, "Available"), "True MinimumReplicasAvailable");
}

#[test]
fn status_fields_of_other_writers_are_kept() {
    let mut cluster = cluster(deployment(1, json!({})));
    cluster.edit_unchecked(DEPLOYMENTS, "default", "web", |deployment| {
        deployment.set(&["status", "conditions"], json!([{"type": "Mine", "status": "True"}]));
        deployment.set(&["status", "mine"], 7);
    });
    cluster.reconcile_until_stable(&CONTROLLERS);
    let stored = cluster.get(DEPLOYMENTS, "default", "web").expect("the object exists");
    assert!(condition::is_true(&stored, "Mine"));
    assert_eq!(status_count(&stored, "mine"), 7);
}

#[test]
fn template_changed_by_admission_creates_no_second_replica_set() {
    let mut cluster = cluster(deployment(1, json!({})));
    cluster.run_controllers(&[&Deployment]);
    let name = cluster.list(REPLICA_SETS, None)[0].name().to_owned();
    cluster.edit(REPLICA_SETS, "default", &name, |set| {
        set.set(&["spec", "template", "spec", "dnsPolicy"], "Default")
    });
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "v1" 1 revision 1
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn name_collision_increases_the_collision_count() {
    let mut cluster = cluster(deployment(1, json!({})));
    let stored = cluster.get(DEPLOYMENTS, "default", "web").expect("the object exists");
    let name = template::name(&stored, &template::hash(&stored));
    let spec = json!({"replicas": 0, "selector": {"matchLabels": {"app": "other"}}, "template": {"spec": {"containers": [{"image": "other"}]}}});
    cluster.put(json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"namespace": "default", "name": name}, "spec": spec}));
    cluster.reconcile_until_stable(&CONTROLLERS);
    expect![[r#"
        "other" 0 revision 
        "v1" 1 revision 1
    "#]]
    .assert_eq(&sets(&cluster));
}

#[test]
fn replica_failure_is_copied_from_the_replica_set() {
    let mut cluster = cluster(deployment(1, json!({})));
    cluster.run_controllers(&[&Deployment]);
    cluster.create_error = Some("exceeded quota".to_owned());
    let key = ReplicaSet.initial_keys(&cluster)[0].clone();
    (0..2).for_each(|_| drop(cluster.reconcile(&ReplicaSet, &key)));
    cluster.run_controllers(&[&Deployment]);
    assert_eq!(condition(&cluster, "ReplicaFailure"), "True FailedCreate");
    cluster.create_error = None;
    cluster.reconcile_until_stable(&CONTROLLERS);
    assert_eq!(condition(&cluster, "ReplicaFailure"), " ");
    assert_eq!(condition(&cluster, "Available"), "True MinimumReplicasAvailable");
}

fn active(cluster: &TestCluster) -> (i64, i64) {
    let pods = cluster.list(PODS, None);
    let active: Vec<&Object> = pods.iter().filter(|pod| pod::is_active(pod)).collect();
    let ready = active.iter().filter(|pod| pod::is_ready(pod)).count();
    (i64::try_from(active.len()).expect("the count fits"), i64::try_from(ready).expect("the count fits"))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn rollout_keeps_its_limits_and_converges(
        replicas in 1_i64..8, surge in 0_i64..4, unavailable in 0_i64..4,
        steps in prop::collection::vec((0_u8..4, 0_usize..16), 0..60),
    ) {
        let mut cluster = cluster(deployment(replicas, rolling(json!(surge), json!(unavailable))));
        cluster.reconcile_until_stable(&CONTROLLERS);
        set_image(&mut cluster, "v2");
        let bounds = RolloutBounds::from_deployment(&cluster.get(DEPLOYMENTS, "default", "web").expect("the object exists"));
        for (step, pick) in steps {
            match step {
                0 => drop(cluster.reconcile(&Deployment, &ObjectKey::new(DEPLOYMENTS, "default", "web"))),
                1 => {
                    let keys = ReplicaSet.initial_keys(&cluster);
                    drop(cluster.reconcile(&ReplicaSet, &keys[pick % keys.len()]));
                }
                2 => cluster.run_one_pod(pick),
                _ => set_image(&mut cluster, ["v1", "v2", "v3"][pick % 3]),
            }
            let (_, ready) = active(&cluster);
            let requested: i64 = cluster.list(REPLICA_SETS, None).iter().map(workloads::replicas).sum();
            prop_assert!(ready >= bounds.min_available(), "{ready} ready of {}", bounds.min_available());
            prop_assert!(requested <= bounds.max_total(), "{requested} of at most {}", bounds.max_total());
        }
        cluster.reconcile_until_stable(&CONTROLLERS);
        prop_assert_eq!(active(&cluster), (replicas, replicas));
        prop_assert_eq!(condition(&cluster, "Progressing"), "True NewReplicaSetAvailable");
    }
}

#[test]
fn zero_values_in_the_template_cause_no_rollout() {
    let mut cluster = cluster(deployment(2, json!({})));
    cluster.reconcile_until_stable(&CONTROLLERS);
    edit(&mut cluster, &["spec", "template", "spec", "hostNetwork"], json!(false));
    cluster.reconcile_until_stable(&CONTROLLERS);
    assert_eq!(sets(&cluster), "\"v1\" 2 revision 1\n");
}
