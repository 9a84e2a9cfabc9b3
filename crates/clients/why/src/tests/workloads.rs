//! Tests for workloads, which refer to the pod with the most severe problem.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{CREATED_AT, Situation, event, node, owned_by, pod_with_state, ready};

fn deployment(available: i64, overrides: &Value) -> Value {
    let mut status = json!({"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "readyReplicas": available,
        "availableReplicas": available, "conditions": [{"type": "Available", "status": "True", "lastTransitionTime": CREATED_AT}]});
    for (key, value) in overrides.as_object().into_iter().flatten() {
        status[key] = value.clone();
    }
    json!({"kind": "Deployment", "metadata": {"name": "web", "namespace": "default", "generation": 1},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}}}, "status": status})
}

fn set(name: &str, revision: &str) -> Value {
    owned_by(
        json!({"kind": "ReplicaSet", "metadata": {"name": name, "namespace": "default", "generation": 1,
            "annotations": {"deployment.kubernetes.io/revision": revision}}, "spec": {"replicas": 2},
            "status": {"observedGeneration": 1, "replicas": 2}}),
        "Deployment/web",
    )
}

fn without_image(name: &str) -> Value {
    let message = "image \"example.com/web:1\" is not on this node; import it with `xebec image import`";
    pod_with_state(name, &json!({"waiting": {"reason": "ErrImagePull", "message": message}}), &json!({}))
}

fn situation() -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(set("web-1", "1"))
}

#[test]
fn deployment_refers_to_its_pod() {
    let broken = |name| owned_by(without_image(name), "ReplicaSet/web-2");
    let situation = situation().with(set("web-2", "2")).with(owned_by(ready("web-1-a"), "ReplicaSet/web-1"));
    let situation = situation.with(broken("web-2-a")).with(broken("web-2-b"));
    let stalled = json!({"conditions": [{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]});
    situation.with(deployment(1, &stalled)).check("Deployment/web", &expect!["Pod web-2-a cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Deployment web has 1 of 2 replicas available. 2 of its pods are not ready. The rollout made no progress within its progressDeadlineSeconds of 600. Alternatively, roll back to the previous revision with `xctl rollout undo deployment/web`."]);
}

#[test]
fn deployment_with_rejected_pods() {
    situation()
        .with(deployment(0, &json!({"replicas": 0, "updatedReplicas": 0})))
        .with(event(
            "ReplicaSet/web-1",
            "FailedCreate",
            "pods \"web-1-\" is forbidden: exceeded quota: small",
            7,
        ))
        .check("Deployment/web", &expect!["Deployment web cannot create its pods: exceeded quota: small; raise the ResourceQuota with `xctl edit resourcequota small`, or delete or shrink other pods in the namespace. As a result, Deployment web has 0 of 2 replicas available."]);
    situation()
        .with(deployment(0, &json!({"replicas": 0, "updatedReplicas": 0})))
        .check("Deployment/web", &expect!["Deployment web has 0 of 2 replicas available because 2 of its pods have not been created yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);
}

#[test]
fn paused_or_scaled_down_deployment() {
    let mut paused = deployment(2, &json!({"updatedReplicas": 0}));
    paused["spec"]["paused"] = true.into();
    situation().with(paused).check("Deployment/web", &expect!["Deployment web is paused, so the changes to its template are not rolled out; resume it with `xctl rollout resume deployment/web`."]);
    let mut none = deployment(0, &json!({}));
    none["spec"]["replicas"] = 0.into();
    situation().with(none).check("Deployment/web", &expect!["(healthy) Deployment web is scaled to 0, so it has no pods. Scale it up with `xctl scale deployment/web --replicas 1`."]);
    let mut unobserved = deployment(2, &json!({}));
    unobserved["metadata"]["generation"] = 2.into();
    situation().with(unobserved).check("Deployment/web", &expect!["Deployment web was changed, but its controller has not observed the change yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);
}

#[test]
fn healthy_deployment() {
    let situation = situation()
        .with(owned_by(ready("a"), "ReplicaSet/web-1"))
        .with(owned_by(ready("b"), "ReplicaSet/web-1"));
    situation.with(deployment(2, &json!({}))).check(
        "Deployment/web",
        &expect!["(healthy) Deployment web is healthy: 2 of 2 replicas have been available for 10m."],
    );
}

#[test]
fn daemon_sets() {
    let set = |desired: i64, ready: i64| {
        json!({"kind": "DaemonSet", "metadata": {"name": "web", "namespace": "default", "generation": 1},
            "status": {"observedGeneration": 1, "desiredNumberScheduled": desired, "numberAvailable": ready,
                "updatedNumberScheduled": desired}})
    };
    Situation::default().with(set(0, 0)).check("DaemonSet/web", &expect!["DaemonSet web has no pods: no node matches its nodeSelector, affinity and tolerations; change those in the template, or label a node so that it matches."]);
    Situation::default().with(set(2, 2)).check(
        "DaemonSet/web",
        &expect!["(healthy) DaemonSet web is healthy: it is available on 2 of 2 nodes."],
    );
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(set(1, 0))
        .with(owned_by(without_image("web-a"), "DaemonSet/web"))
        .check("DaemonSet/web", &expect!["Pod web-a cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, DaemonSet web is available on 0 of 1 node."]);
}

#[test]
fn nodes() {
    Situation::default().with(node("n1", "2", "4Gi")).with(ready("web")).check("Node/n1", &expect!["(healthy) Node n1 is healthy: it has been ready for 10m, and runs 1 of at most 110 pods, with requests for 0 of 2 CPUs and 0 of 4Gi of memory."]);
    let mut cordoned = node("n1", "2", "4Gi");
    cordoned["spec"] = json!({"unschedulable": true});
    Situation::default().with(cordoned).check("Node/n1", &expect!["Node n1 is ready but cordoned: it keeps its pods but accepts no new ones; make it schedulable again with `xctl uncordon n1`."]);
    let mut lost = node("n1", "2", "4Gi");
    lost["status"]["conditions"][0] = json!({"type": "Ready", "status": "Unknown",
        "lastTransitionTime": "2026-11-24T10:08:00Z", "lastHeartbeatTime": "2026-11-24T10:07:00Z"});
    Situation::default().with(lost).with(ready("web")).check("Node/n1", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent, which last reported its status 3m ago; check that `xebec node` is running on n1 and can reach a master. No controller owns web, so it will not be replaced. If n1 is permanently lost, remove it with `xctl delete node n1`."]);
    let mut short = node("n1", "2", "4Gi");
    short["status"]["conditions"]
        .as_array_mut()
        .expect("conditions are a list")
        .push(json!({"type": "DiskPressure", "status": "True",
            "message": "kubelet has disk pressure: the claim shop/data uses 900Mi, but requests 10Mi"}));
    Situation::default().with(short).check(
        "Node/n1",
        &expect!["Node n1 is ready but has disk pressure, so it accepts no new pods; remove files from the claim shop/data, which uses 900Mi but requests 10Mi. Free up space on the disk of its data_dir: delete old logs, and remove unused images with `xebec image rm`."],
    );
}

fn job(status: &Value) -> Value {
    json!({"kind": "Job", "metadata": {"name": "backup", "namespace": "default"}, "spec": {}, "status": status})
}

#[test]
fn job_refers_to_its_pod() {
    Situation::default().with(job(&json!({}))).check("Job/backup", &expect!["Job backup runs no pod yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);
    let complete =
        json!({"conditions": [{"type": "Complete", "status": "True", "lastTransitionTime": CREATED_AT}]});
    Situation::default()
        .with(job(&complete))
        .check("Job/backup", &expect!["(healthy) Job backup is healthy: it has been complete for 10m."]);
    situation()
        .with(job(&json!({})))
        .with(owned_by(without_image("backup-x"), "Job/backup"))
        .check("Job/backup", &expect!["Pod backup-x cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Job backup has not completed."]);
    let cron_job = json!({"kind": "CronJob", "metadata": {"name": "nightly", "namespace": "default"},
        "spec": {"schedule": "0 3 * * *"}});
    Situation::default()
        .with(cron_job.clone())
        .check("CronJob/nightly", &expect!["(healthy) CronJob nightly is healthy: its next run is in 16h."]);
    Situation::default()
        .with(cron_job)
        .with(owned_by(job(&complete), "CronJob/nightly"))
        .check("CronJob/nightly", &expect!["(healthy) CronJob nightly is healthy: its next run is in 16h. Job backup is healthy: it has been complete for 10m."]);
}
