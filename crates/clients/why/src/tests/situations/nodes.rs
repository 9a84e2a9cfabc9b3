//! Tests for pods that cannot be scheduled, and for nodes that are lost or under pressure.

use expect_test::expect;
use xebec_json::{Value, json};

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
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: it requests 64Gi of memory, but n1 has 4Gi of 4Gi free; lower its total requests to at most 4Gi of memory, or add a larger node. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it requests 64Gi of memory, but n1 has 4Gi of 4Gi free; lower its total requests to at most 4Gi of memory, or add a larger node."]);
}

#[test]
fn cpu_request_without_milli_suffix() {
    deployed(requesting(json!({"cpu": "500"})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: it requests 500 CPUs, but n1 has 2 of 2 free; write cpu: 500m if you meant millicores. As a result, Deployment web has 0 of 1 replicas available. Lower its total requests to at most 2 CPUs, or add a larger node."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it requests 500 CPUs, but n1 has 2 of 2 free; write cpu: 500m if you meant millicores. Lower its total requests to at most 2 CPUs, or add a larger node."]);
    deployed(requesting(json!({"cpu": "1k"})))
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: it requests 1000 CPUs, but n1 has 2 of 2 free; write cpu: 1000m if you meant millicores. Lower its total requests to at most 2 CPUs, or add a larger node."]);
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
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n1 has the taint gpu:NoSchedule, which the pod does not tolerate; give the pod a toleration for gpu:NoSchedule, or remove the taint with `xctl taint nodes n1 gpu:NoSchedule-`. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n1 has the taint gpu:NoSchedule, which the pod does not tolerate; give the pod a toleration for gpu:NoSchedule, or remove the taint with `xctl taint nodes n1 gpu:NoSchedule-`."]);
}

#[test]
fn selected_node_is_tainted() {
    // The suggestion must not be to change the hostname label of the other node.
    let selector = json!({"nodeSelector": {"kubernetes.io/hostname": "n2"}});
    unschedulable(vec![node("n1", "2", "4Gi"), tainted("n2", "gpu")], pending(&selector))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n2 has the taint gpu:NoSchedule, which the pod does not tolerate; give the pod a toleration for gpu:NoSchedule, or remove the taint with `xctl taint nodes n2 gpu:NoSchedule-`. The other nodes do not match its nodeSelector or affinity. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n2 has the taint gpu:NoSchedule, which the pod does not tolerate; give the pod a toleration for gpu:NoSchedule, or remove the taint with `xctl taint nodes n2 gpu:NoSchedule-`. The other nodes do not match its nodeSelector or affinity."]);
}

#[test]
fn missing_node_by_name() {
    let selector = json!({"nodeSelector": {"kubernetes.io/hostname": "n7"}});
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&selector))
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its nodeSelector requires kubernetes.io/hostname=n7, which no node has; change kubernetes.io/hostname to n1 in the nodeSelector."]);
}

#[test]
fn label_that_no_node_has() {
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&json!({"nodeSelector": {"disk": "ssd"}})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its nodeSelector requires disk=ssd, which no node has; label a suitable node, for example with `xctl label node n1 disk=ssd`, or change the nodeSelector. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its nodeSelector requires disk=ssd, which no node has; label a suitable node, for example with `xctl label node n1 disk=ssd`, or change the nodeSelector."]);
}

#[test]
fn unsatisfied_node_affinity() {
    let terms = json!([{"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd", "nvme"]}]}]);
    let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}});
    unschedulable(vec![node("n1", "2", "4Gi")], pending(&json!({"affinity": {"nodeAffinity": required}})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its node affinity requires disk In ssd or nvme, which no node satisfies; change the affinity, or label a node so that it matches. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its node affinity requires disk In ssd or nvme, which no node satisfies; change the affinity, or label a node so that it matches."]);
}

#[test]
fn host_port_in_use() {
    let ports = json!([{"containerPort": 80, "hostPort": 80}]);
    let mut other = with_field(ready("other"), "ports", ports.clone());
    other["metadata"]["labels"] = json!({});
    unschedulable(vec![node("n1", "2", "4Gi")], with_field(pending(&json!({})), "ports", ports))
        .with(other)
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: its host port 80/TCP is in use by another pod on n1; remove hostPort from its manifest and reach it through a Service, or add a node. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: its host port 80/TCP is in use by another pod on n1; remove hostPort from its manifest and reach it through a Service, or add a node."]);
}

#[test]
fn all_nodes_cordoned() {
    let mut cordoned = node("n1", "2", "4Gi");
    cordoned["spec"] = json!({"unschedulable": true});
    unschedulable(vec![cordoned], pending(&json!({})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: n1 is cordoned; make it schedulable again with `xctl uncordon n1`. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: n1 is cordoned; make it schedulable again with `xctl uncordon n1`."])
        .check("Node/n1", &expect!["Node n1 is ready but cordoned: it keeps its pods but accepts no new ones; make it schedulable again with `xctl uncordon n1`."]);
}

#[test]
fn full_disk() {
    let mut full = tainted("n1", "node.kubernetes.io/disk-pressure");
    let conditions = full["status"]["conditions"].as_array_mut().expect("conditions are a list");
    conditions.push(json!({"type": "DiskPressure", "status": "True"}));
    unschedulable(vec![full], pending(&json!({})))
        .check("Deployment/web", &expect!["Pod web-a has been Pending for 10m: node n1 is ready but has disk pressure, so it accepts no new pods; free up space on the disk of its data_dir: delete old logs, and remove unused images with `xebec image rm`. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a has been Pending for 10m: node n1 is ready but has disk pressure, so it accepts no new pods; free up space on the disk of its data_dir: delete old logs, and remove unused images with `xebec image rm`."])
        .check("Node/n1", &expect!["Node n1 is ready but has disk pressure, so it accepts no new pods; free up space on the disk of its data_dir: delete old logs, and remove unused images with `xebec image rm`."]);
}

#[test]
fn lost_node() {
    let mut daemon = ready("log-n1");
    daemon = owned_by(daemon, "DaemonSet/log");
    unschedulable(vec![lost("n1")], pending(&json!({})))
        .with(daemon)
        .check("Deployment/web", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent; check that `xebec node` is running on n1 and can reach a master. As a result, Pod web-a cannot be scheduled. As a result, Deployment web has 0 of 1 replicas available. If n1 is permanently lost, remove it with `xctl delete node n1`."])
        .check("Pod/web-a", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent; check that `xebec node` is running on n1 and can reach a master. As a result, Pod web-a cannot be scheduled. If n1 is permanently lost, remove it with `xctl delete node n1`."])
        .check("Pod/log-n1", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent; check that `xebec node` is running on n1 and can reach a master. As a result, the state of Pod log-n1 on that node is unknown. If n1 is permanently lost, remove it with `xctl delete node n1`."])
        .check("Node/n1", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent; check that `xebec node` is running on n1 and can reach a master. If n1 is permanently lost, remove it with `xctl delete node n1`."]);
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
        .check("Deployment/web", &expect!["Pod web-a was evicted: The node was low on resource: memory. Threshold quantity: 100Mi, available: 60Mi; reduce its memory usage, or raise its memory request so that it gets a node with enough memory. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a was evicted: The node was low on resource: memory. Threshold quantity: 100Mi, available: 60Mi; reduce its memory usage, or raise its memory request so that it gets a node with enough memory."]);
    evicted("Pod ephemeral local storage usage exceeds the total limit of containers 1Gi.")
        .check("Pod/web-a", &expect!["Pod web-a was evicted: Pod ephemeral local storage usage exceeds the total limit of containers 1Gi; reduce its disk usage, raise its ephemeral-storage limit, or free up space on the node."]);
}
