//! Tests for StatefulSets that are halted or hold back an update.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, event, node, owned_by, pod, pod_with_state, ready};

/// A set of two replicas whose template has the revision `new`.
fn set(available: i64, strategy: &Value) -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(json!({"kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "default", "generation": 1},
        "spec": {"replicas": 2, "updateStrategy": strategy},
        "status": {"observedGeneration": 1, "availableReplicas": available, "updatedReplicas": 1,
            "updateRevision": "new"}}))
}

fn member(mut pod: Value, revision: &str) -> Value {
    pod["metadata"]["labels"]["controller-revision-hash"] = revision.into();
    owned_by(pod, "StatefulSet/db")
}

#[test]
fn halted_at_a_pod_that_cannot_start() {
    let broken = pod_with_state("db-0", &json!({"waiting": {"reason": "ErrImageNeverPull"}}), &json!({}));
    let halted = |revision| set(0, &json!({})).with(member(broken.clone(), revision));
    halted("new").check("StatefulSet/db", &expect!["StatefulSet db is halted at db-0: Pod db-0 cannot start its container web: the image example.com/web:1 is not on node n1, and the imagePullPolicy is Never; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
    halted("old").check("StatefulSet/db", &expect!["StatefulSet db is halted at db-0, which has an old template and is not updated until it is ready; replace it with `xctl delete pod db-0`. Pod db-0 cannot start its container web: the image example.com/web:1 is not on node n1, and the imagePullPolicy is Never. Correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
}

#[test]
fn a_correction_that_waits_for_the_old_pod_is_not_suspected() {
    let broken = pod_with_state("db-0", &json!({"waiting": {"reason": "ErrImageNeverPull"}}), &json!({}));
    let suspect = |revision| {
        let halted = set(0, &json!({})).with(member(broken.clone(), revision));
        let changed =
            halted.changed("StatefulSet/db", "spec.template.spec.containers[web].image", ["a", "b"], 5);
        [
            changed.explain("StatefulSet", "db").suspect_revision,
            changed.explain("Pod", "db-0").suspect_revision,
        ]
    };
    assert_eq!(suspect("new"), [Some(2), Some(2)]);
    assert_eq!(suspect("old"), [None, None]);
}

#[test]
fn halted_by_a_lost_node() {
    let mut lost = node("n2", "2", "4Gi");
    let mut pod = pod("db-0");
    lost["status"]["conditions"][0]["status"] = "Unknown".into();
    pod["spec"]["nodeName"] = "n2".into();
    set(0, &json!({})).with(lost).with(member(pod, "new")).check("StatefulSet/db", &expect!["StatefulSet db does not replace Pod db-0, which may still run on the lost node n2; bring the node back, or switch its host off and run `xctl taint node n2 node.kubernetes.io/out-of-service:NoExecute`."]);
}

#[test]
fn lost_node_fences_itself_or_has_the_data() {
    let mut lost = node("n2", "2", "4Gi");
    let mut pod = pod("db-0");
    lost["status"]["conditions"][0]["status"] = "Unknown".into();
    lost["metadata"]["annotations"] = json!({"xebec.io/fences-itself-after-seconds": "90"});
    lost["spec"]["taints"] = json!([{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]);
    pod["spec"]["nodeName"] = "n2".into();
    pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}]);
    let reachable_from = |nodes: &[&str]| {
        let term = json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": nodes}]});
        set(0, &json!({}))
            .with(lost.clone())
            .with(member(pod.clone(), "new"))
            .with(json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data-db-0", "namespace": "default"},
                "spec": {"volumeName": "v"}, "status": {"phase": "Bound"}}))
            .with(json!({"kind": "PersistentVolume", "metadata": {"name": "v"},
                "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}}))
    };
    reachable_from(&["n1", "n2"]).check("StatefulSet/db", &expect!["StatefulSet db replaces Pod db-0 once the lost node n2 has fenced itself; wait about 90 seconds from the loss, or bring the node back."]);
    reachable_from(&["n2"]).check("StatefulSet/db", &expect!["StatefulSet db cannot move Pod db-0, whose claim data-db-0 has its data on the lost node n2; bring the node back."]);
}

#[test]
fn halted_by_a_name_that_is_taken() {
    let refused = |message| set(0, &json!({})).with(event("StatefulSet/db", "FailedCreate", message, 1));
    refused("pod db-0 already exists and does not belong to this StatefulSet")
        .check("StatefulSet/db", &expect!["StatefulSet db cannot create its pods: pod db-0 already exists and does not belong to this StatefulSet; free the name with `xctl delete pod db-0`. As a result, StatefulSet db has 0 of 2 replicas available."]);
    refused("pod db-0 waits for the deletion of its old claim data-db-0")
        .check("StatefulSet/db", &expect!["StatefulSet db cannot create its pods: pod db-0 waits for the deletion of its old claim data-db-0; see what delays it with `xctl why pvc/data-db-0`. As a result, StatefulSet db has 0 of 2 replicas available."]);
}

#[test]
fn update_is_held_back_by_its_strategy() {
    let half_updated =
        |strategy| set(2, &strategy).with(member(ready("db-0"), "old")).with(member(ready("db-1"), "new"));
    half_updated(json!({})).check("StatefulSet/db", &expect!["StatefulSet db is rolling out: 1 of 2 replicas use the current template, and nothing blocks the rollout; watch its progress with `xctl rollout status statefulset/db`."]);
    half_updated(json!({"type": "OnDelete"})).check("StatefulSet/db", &expect!["StatefulSet db has the update strategy OnDelete, so db-0 keeps its old template; replace it with `xctl delete pod db-0`."]);
    half_updated(json!({"rollingUpdate": {"partition": 1}})).check("StatefulSet/db", &expect!["(healthy) StatefulSet db is healthy: 2 of 2 replicas are available. Its partition keeps the old template on the pods up to db-0. Lower spec.updateStrategy.rollingUpdate.partition to update them."]);
}
