//! Tests for a new pod that needs what the old one of its Deployment holds.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, node, owned_by, pod, pod_with_state, ready};

fn version(mut pod: Value, hash: &str, memory: &str) -> Value {
    pod["metadata"]["labels"]["pod-template-hash"] = hash.into();
    pod["spec"]["containers"][0]["resources"] = json!({"requests": {"memory": memory}});
    owned_by(pod, &format!("ReplicaSet/web-{hash}"))
}

fn beside_old_pod(new: Value, memory: &str) -> Situation {
    let situation = Situation::default().with(node("n1", "2", "4Gi"));
    situation.with(version(ready("web-old-a"), "old", "3Gi")).with(version(new, "new", memory))
}

#[test]
fn the_old_pod_has_the_memory() {
    let mut pending = pod("web-new-a");
    pending["spec"]["nodeName"] = "".into();
    pending["status"]["phase"] = "Pending".into();
    beside_old_pod(pending.clone(), "3Gi").check("Pod/web-new-a", &expect!["The rollout keeps the old pod web-old-a until web-new-a is ready, but the two do not fit beside each other; set the Deployment's strategy to Recreate, which ends the old pod first. As a result, Pod web-new-a has been Pending for 10m: it requests 3Gi of memory, but n1 has 1Gi of 4Gi free. Lower its total requests to at most 1Gi of memory, delete or shrink other pods, or add a node."]);
    let too_large = beside_old_pod(pending, "5Gi").explain("Pod", "web-new-a");
    assert!(!too_large.paragraph().contains("rollout"), "{too_large:?}");
}

#[test]
fn the_old_pod_has_the_port_of_the_node() {
    let mut crashing = pod_with_state("web-new-a", &json!({"terminated": {"exitCode": 1}}), &json!({}));
    crashing["spec"]["hostNetwork"] = true.into();
    beside_old_pod(crashing, "1Gi").log(&["bind: Address already in use"]).check("Pod/web-new-a", &expect!["Pod web-new-a does not stay up: its container web cannot get its port of the node, because the old pod web-old-a has it; set the Deployment's strategy to Recreate, which ends the old pod first. Its log ends with: bind: Address already in use."]);
}

fn held_back(mut pod: Value) -> Value {
    pod["metadata"]["annotations"] = json!({"xebec.io/starts-after": "web-old-a"});
    pod["status"]["phase"] = "Pending".into();
    pod
}

fn prepared() -> Value {
    held_back(pod_with_state(
        "web-new-a",
        &json!({"waiting": {"reason": "WaitingForPredecessor"}}),
        &json!({}),
    ))
}

#[test]
fn the_new_pod_waits_for_the_old_one_to_stop() {
    beside_old_pod(prepared(), "1Gi").check("Pod/web-new-a", &expect!["Pod web-new-a has its images, and starts once web-old-a has stopped, because the two must not run at once; check again in a moment, and if that pod is not told to stop, run `xctl why pod/web-old-a`."]);
    let mut stopping = ready("web-old-a");
    stopping["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    stopping["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    let alone = || Situation::default().with(node("n1", "2", "4Gi")).with(prepared());
    alone().with(stopping).check("Pod/web-new-a", &expect!["Pod web-old-a was deleted 10s ago, and its containers have 20s left of their 30s grace period; wait for them to stop, or make them exit on SIGTERM if they always take this long. As a result, Pod web-new-a has its images, and starts once web-old-a has stopped, because the two must not run at once."]);
    alone().check("Pod/web-new-a", &expect!["Pod web-new-a has its images, and waits for the leader to confirm that its predecessor has stopped; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);
}

#[test]
fn the_new_pod_waits_for_a_paused_rollout() {
    let paused = json!({"kind": "Deployment", "metadata": {"name": "web", "namespace": "default"}, "spec": {"paused": true}});
    beside_old_pod(prepared(), "1Gi").with(paused).check("Pod/web-new-a", &expect!["Pod web-new-a has its images, and starts once web-old-a has stopped, because the two must not run at once; resume the paused rollout with `xctl rollout resume deployment/web`."]);
}

#[test]
fn a_full_node_cannot_pull_the_images_of_the_new_pod() {
    let mut pending = held_back(pod("web-new-a"));
    pending["spec"]["nodeName"] = "".into();
    beside_old_pod(pending, "3Gi").check("Pod/web-new-a", &expect!["The rollout keeps the old pod web-old-a until web-new-a has its images, but the two do not fit beside each other; set the Deployment's strategy to Recreate, which ends the old pod first. As a result, Pod web-new-a has been Pending for 10m: it requests 3Gi of memory, but n1 has 1Gi of 4Gi free. Lower its total requests to at most 1Gi of memory, delete or shrink other pods, or add a node."]);
}
