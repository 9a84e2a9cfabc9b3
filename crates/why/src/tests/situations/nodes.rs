//! Tests for pods that cannot be scheduled, and for nodes that are lost or under pressure.

use expect_test::expect;
use serde_json::{Value, json};

use super::super::{Situation, node, owned_by};
use super::{deployed, deployment, pod, ready, replica_set, with_field};

/// The pod web-a without a node, and with these fields in its spec.
fn pending(spec: &Value) -> Value {
    let mut pod = pod("web-a");
    pod["status"] = json!({"phase": "Pending"});
    pod["spec"].as_object_mut().expect("spec exists").remove("nodeName");
    for (key, value) in spec.as_object().into_iter().flatten() {
        pod["spec"][key] = value.clone();
    }
    pod
}

fn requesting(requests: Value) -> Value {
    with_field(pending(&json!({})), "resources", json!({"requests": requests}))
}

fn tainted(name: &str, key: &str) -> Value {
    let mut node = node(name, "2", "4Gi");
    node["spec"] = json!({"taints": [{"key": key, "effect": "NoSchedule"}]});
    node
}

fn lost(name: &str) -> Value {
    let mut lost = tainted(name, "node.kubernetes.io/unreachable");
    lost["status"]["conditions"][0] =
        json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": "2026-11-24T10:08:00Z"});
    lost
}

#[test]
fn requests_larger_than_any_node() {
    deployed(requesting(json!({"memory": "64Gi"})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: it asks for 64Gi of memory, and n1 has 4Gi free of 4Gi; have its containers ask for at most 4Gi of memory together, or add a larger node. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it asks for 64Gi of memory, and n1 has 4Gi free of 4Gi; have its containers ask for at most 4Gi of memory together, or add a larger node."]);
}

#[test]
fn cpu_request_without_milli_suffix() {
    deployed(requesting(json!({"cpu": "500"})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: it asks for 500 CPUs, and n1 has 2 free of 2; write cpu: 500m if thousandths of a CPU are meant. So Deployment web has 0 of 1 replicas available. Have its containers ask for at most 2 CPUs together, or add a larger node."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it asks for 500 CPUs, and n1 has 2 free of 2; write cpu: 500m if thousandths of a CPU are meant. Have its containers ask for at most 2 CPUs together, or add a larger node."]);
    deployed(requesting(json!({"cpu": "1k"})))
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it asks for 1000 CPUs, and n1 has 2 free of 2; write cpu: 1000m if thousandths of a CPU are meant. Have its containers ask for at most 2 CPUs together, or add a larger node."]);
}

/// These nodes, and a pod that fits none of them.
fn unschedulable(nodes: Vec<Value>, pod: Value) -> Situation {
    let situation =
        Situation::default().with(deployment(0)).with(replica_set()).with(owned_by(pod, "ReplicaSet/web-1"));
    nodes.into_iter().fold(situation, Situation::with)
}

#[test]
fn taint_that_is_not_tolerated() {
    unschedulable(vec![tainted("n1", "gpu")], pending(&json!({})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n1 has the taint gpu:NoSchedule, which it does not tolerate; give the pod a toleration for gpu:NoSchedule, or take the taint away by `xctl taint nodes n1 gpu:NoSchedule-`. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n1 has the taint gpu:NoSchedule, which it does not tolerate; give the pod a toleration for gpu:NoSchedule, or take the taint away by `xctl taint nodes n1 gpu:NoSchedule-`."]);
}

#[test]
fn selected_node_is_tainted() {
    // The suggestion must not be to change the hostname label of the other node.
    let selector = json!({"nodeSelector": {"kubernetes.io/hostname": "n2"}});
    unschedulable(vec![node("n1", "2", "4Gi"), tainted("n2", "gpu")], pending(&selector))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n2 has the taint gpu:NoSchedule, which it does not tolerate; give the pod a toleration for gpu:NoSchedule, or take the taint away by `xctl taint nodes n2 gpu:NoSchedule-`. The other nodes are not what its nodeSelector or affinity asks for. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n2 has the taint gpu:NoSchedule, which it does not tolerate; give the pod a toleration for gpu:NoSchedule, or take the taint away by `xctl taint nodes n2 gpu:NoSchedule-`. The other nodes are not what its nodeSelector or affinity asks for."]);
}

#[test]
fn missing_node_by_name() {
    let selector = json!({"nodeSelector": {"kubernetes.io/hostname": "n7"}});
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&selector))
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its nodeSelector asks for kubernetes.io/hostname=n7, which no node has; correct kubernetes.io/hostname to n1 in the nodeSelector."]);
}

#[test]
fn label_that_no_node_has() {
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&json!({"nodeSelector": {"disk": "ssd"}})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its nodeSelector asks for disk=ssd, which no node has; label the node that is meant, such as by `xctl label node n1 disk=ssd`, or change the nodeSelector. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its nodeSelector asks for disk=ssd, which no node has; label the node that is meant, such as by `xctl label node n1 disk=ssd`, or change the nodeSelector."]);
}

#[test]
fn unsatisfied_node_affinity() {
    let terms = json!([{"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd", "nvme"]}]}]);
    let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}});
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&json!({"affinity": {"nodeAffinity": required}})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its node affinity asks for disk In ssd or nvme, which no node fulfils; change the affinity, or label a node so that it matches. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its node affinity asks for disk In ssd or nvme, which no node fulfils; change the affinity, or label a node so that it matches."]);
}

#[test]
fn host_port_in_use() {
    let ports = json!([{"containerPort": 80, "hostPort": 80}]);
    let mut other = with_field(ready("other"), "ports", ports.clone());
    other["metadata"]["labels"] = json!({});
    unschedulable(vec![node("n1", "2", "4Gi")], with_field(pending(&json!({})), "ports", ports))
        .with(other)
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its host port 80/TCP is taken by another pod on n1; leave hostPort out of its manifest and reach it through a Service, or add a node. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its host port 80/TCP is taken by another pod on n1; leave hostPort out of its manifest and reach it through a Service, or add a node."]);
}

#[test]
fn all_nodes_cordoned() {
    let mut cordoned = node("n1", "2", "4Gi");
    cordoned["spec"] = json!({"unschedulable": true});
    unschedulable(vec![cordoned], pending(&json!({})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n1 is cordoned; let pods onto it again by `xctl uncordon n1`. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n1 is cordoned; let pods onto it again by `xctl uncordon n1`."])
        .check("Node/n1", &expect!["Node n1 is ready but cordoned: its pods stay, and no new ones come; let pods onto it again with `xctl uncordon n1`."]);
}

#[test]
fn full_disk() {
    let mut full = tainted("n1", "node.kubernetes.io/disk-pressure");
    let conditions = full["status"]["conditions"].as_array_mut().expect("conditions are a list");
    conditions.push(json!({"type": "DiskPressure", "status": "True"}));
    unschedulable(vec![full], pending(&json!({})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: node n1 is ready but short of disk, and takes no new pods; free space on the disk of its data_dir: remove images that are not needed by `xebec image rm`, and old logs. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: node n1 is ready but short of disk, and takes no new pods; free space on the disk of its data_dir: remove images that are not needed by `xebec image rm`, and old logs."])
        .check("Node/n1", &expect!["Node n1 is ready but short of disk, and takes no new pods; free space on the disk of its data_dir: remove images that are not needed by `xebec image rm`, and old logs."]);
}

#[test]
fn lost_node() {
    let mut daemon = ready("log-n1");
    daemon = owned_by(daemon, "DaemonSet/log");
    unschedulable(vec![lost("n1")], pending(&json!({})))
        .with(daemon)
        .check("Deployment/web", &expect!["Node n1 has not been heard of for 2m: no master has a session with its agent; see that `xebec node` runs on n1 and reaches a master. So Pod web-a has no node that takes it. So Deployment web has 0 of 1 replicas available. If n1 is gone for good, `xctl delete node n1` gives it up."])
        .check("Pod/web-a", &expect!["Node n1 has not been heard of for 2m: no master has a session with its agent; see that `xebec node` runs on n1 and reaches a master. So Pod web-a has no node that takes it. If n1 is gone for good, `xctl delete node n1` gives it up."])
        .check("Pod/log-n1", &expect!["Node n1 has not been heard of for 2m: no master has a session with its agent; see that `xebec node` runs on n1 and reaches a master. So nobody knows how Pod log-n1 is, which runs on that node. If n1 is gone for good, `xctl delete node n1` gives it up."])
        .check("Node/n1", &expect!["Node n1 has not been heard of for 2m: no master has a session with its agent; see that `xebec node` runs on n1 and reaches a master. If n1 is gone for good, `xctl delete node n1` gives it up."]);
}

#[test]
fn eviction() {
    let evicted = |message: &str| {
        let mut pod = super::pod_with_state("web-a", &super::ended_run(137, "Error", 60), &json!({}));
        pod["status"]["phase"] = "Failed".into();
        pod["status"]["reason"] = "Evicted".into();
        pod["status"]["message"] = message.into();
        deployed(pod)
    };
    evicted("The node was low on resource: memory. Threshold quantity: 100Mi, available: 60Mi.")
        .check("Deployment/web", &expect!["Pod web-a was evicted: The node was low on resource: memory. Threshold quantity: 100Mi, available: 60Mi; have it use less memory or request what it needs, so that it gets a node with room for it. So Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a was evicted: The node was low on resource: memory. Threshold quantity: 100Mi, available: 60Mi; have it use less memory or request what it needs, so that it gets a node with room for it."]);
    evicted("Pod ephemeral local storage usage exceeds the total limit of containers 1Gi.")
        .check("Pod/web-a", &expect!["Pod web-a was evicted: Pod ephemeral local storage usage exceeds the total limit of containers 1Gi; have it write less to its disk, raise its limits of ephemeral-storage, or free space on the node."]);
}
