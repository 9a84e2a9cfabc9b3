//! Common problems of Kubernetes users. Each test checks the explanation of the pod and of the
//! object that a user would ask about first. The first sentence must contain the cause and its fix.

mod configuration;
mod deletion;
mod manifests;
mod networking;
mod nodes;
mod running;
mod startup;

use xebec_json::{Value, json};

use super::{CREATED_AT, Situation, event, node, owned_by, pod, pod_with_state, ready};

/// The Deployment web with this pod as its only replica.
fn deployed(pod: Value) -> Situation {
    let is_ready = pod["status"]["conditions"][0]["status"] == "True";
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(deployment(i64::from(is_ready)))
        .with(replica_set())
        .with(owned_by(pod, "ReplicaSet/web-1"))
}

fn deployment(available: i64) -> Value {
    json!({"kind": "Deployment", "metadata": {"name": "web", "namespace": "default", "generation": 1},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}}},
        "status": {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": available,
            "availableReplicas": available}})
}

fn replica_set() -> Value {
    let set = json!({"kind": "ReplicaSet", "metadata": {"name": "web-1", "namespace": "default", "generation": 1,
            "annotations": {"deployment.kubernetes.io/revision": "1"}},
        "spec": {"replicas": 1}, "status": {"observedGeneration": 1, "replicas": 1}});
    owned_by(set, "Deployment/web")
}

fn waiting(reason: &str, message: &str) -> Value {
    json!({"waiting": {"reason": reason, "message": message}})
}

/// A run with this duration that ended half a minute ago.
fn ended_run(code: i64, reason: &str, seconds: i64) -> Value {
    let end = xebec_apimachinery::time::parse("2026-11-24T10:09:30Z").expect("valid timestamp");
    let start =
        xebec_apimachinery::time::rfc3339(end - std::time::Duration::from_secs(seconds.unsigned_abs()));
    json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": start, "finishedAt": "2026-11-24T10:09:30Z"}})
}

/// The pod web-a after three restarts, in back-off.
fn crashing(last: &Value) -> Value {
    let state =
        waiting("CrashLoopBackOff", "back-off 40s restarting failed container=web pod=web-a_default(u1)");
    pod_with_state("web-a", &state, &json!({"restartCount": 3, "lastState": last}))
}

/// The pod web-a with a running container that is not ready.
fn unready() -> Value {
    pod_with_state("web-a", &json!({"running": {"startedAt": CREATED_AT}}), &json!({"started": true}))
}

/// The pod with a field of its container set.
fn with_field(mut pod: Value, field: &str, value: Value) -> Value {
    pod["spec"]["containers"][0][field] = value;
    pod
}

fn service(name: &str, namespace: &str, selector: &Value) -> Value {
    json!({"kind": "Service", "metadata": {"name": name, "namespace": namespace},
        "spec": {"type": "ClusterIP", "clusterIP": "10.43.0.9", "selector": selector, "ports": [{"port": 6379}]}})
}
