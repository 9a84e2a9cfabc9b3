//! Tests for pods that cannot be scheduled, with the numbers of each node.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, event, node, pod};
use crate::{ClusterFacts, explain_missing};

fn pending(requests: &Value, spec: &Value) -> Value {
    let mut pod = pod("big");
    pod["status"] = json!({"phase": "Pending"});
    pod["spec"].as_object_mut().expect("spec exists").remove("nodeName");
    pod["spec"]["containers"][0]["resources"] = json!({"requests": requests});
    for (key, value) in spec.as_object().into_iter().flatten() {
        pod["spec"][key] = value.clone();
    }
    pod
}

fn bound(name: &str, requests: &Value) -> Value {
    let mut pod = pod(name);
    pod["spec"]["containers"][0]["resources"] = json!({"requests": requests});
    pod["spec"]["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    pod
}

fn two_nodes() -> Situation {
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(node("n2", "2", "4Gi"))
        .with(bound("one", &json!({"cpu": "500m", "memory": "1Gi"})))
}

#[test]
fn request_larger_than_any_node() {
    two_nodes()
        .with(pending(&json!({"cpu": "64", "memory": "1Ti"}), &json!({})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: it requests 64 CPUs, but n2 has 2 of 2 free and n1 has 1.5 of 2 free; lower its total requests to at most 2 CPUs and 4Gi of memory, or add a larger node. It requests 1Ti of memory, but n2 has 4Gi of 4Gi free and n1 has 3Gi of 4Gi free."]);
}

#[test]
fn request_fits_only_an_empty_node() {
    two_nodes()
        .with(bound("two", &json!({"cpu": "1500m"})))
        .with(json!({"kind": "Pod", "metadata": {"name": "three", "namespace": "other"}, "spec": {"nodeName": "n2",
            "containers": [{"name": "c", "resources": {"requests": {"cpu": "1", "memory": "512Mi"}}}]}}))
        .with(pending(&json!({"cpu": "1200m"}), &json!({})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: it requests 1.2 CPUs, but n2 has 1 of 2 free and n1 has 0 of 2 free; lower its total requests to at most 1 CPU, delete or shrink other pods, or add a node."]);
}

#[test]
fn tainted_cordoned_and_lost_nodes() {
    let mut tainted = node("n1", "2", "4Gi");
    tainted["spec"] = json!({"taints": [{"key": "role", "value": "db", "effect": "NoSchedule"}]});
    let mut cordoned = node("n2", "2", "4Gi");
    cordoned["spec"] = json!({"unschedulable": true});
    let mut lost = node("n3", "2", "4Gi");
    lost["spec"] = json!({"taints": [{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}]});
    lost["status"]["conditions"][0]["status"] = "Unknown".into();
    Situation::default()
        .with(tainted)
        .with(cordoned)
        .with(lost)
        .with(pending(&json!({}), &json!({})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: n2 is cordoned; make it schedulable again with `xctl uncordon n2`. n1 has the taint role=db:NoSchedule, which the pod does not tolerate. Node n3 has been unreachable for 10m: no master has a session with its agent. Give the pod a toleration for role=db:NoSchedule, or remove the taint with `xctl taint nodes n1 role=db:NoSchedule-`. Check that `xebec node` is running on n3 and can reach a master. If n3 is permanently lost, remove it with `xctl delete node n3`."]);
}

#[test]
fn selectors_and_ports() {
    two_nodes()
        .with(pending(&json!({}), &json!({"nodeSelector": {"disk": "ssd"}})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: its nodeSelector requires disk=ssd, which no node has; label a suitable node, for example with `xctl label node n1 disk=ssd`, or change the nodeSelector."]);
    let mut requesting = pending(&json!({}), &json!({}));
    requesting["spec"]["containers"][0]["ports"] = json!([{"containerPort": 80, "hostPort": 80}]);
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(bound("one", &json!({})))
        .with(requesting)
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: its host port 80/TCP is in use by another pod on n1; remove hostPort from its manifest and reach it through a Service, or add a node."]);
}

#[test]
fn pods_that_do_not_wait_for_the_scheduler() {
    Situation::default().with(pending(&json!({}), &json!({}))).check("Pod/big", &expect!["Pod big has been Pending for 10m: the cluster has no nodes; join a node with a token from `xctl token create`."]);
    two_nodes().with(pending(&json!({}), &json!({}))).check("Pod/big", &expect!["Pod big has been Pending for 10m: it fits on node n1, but the scheduler has not bound it yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);
    two_nodes()
        .with(pending(&json!({}), &json!({"schedulingGates": [{"name": "example.com/quota"}]})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: it is blocked by its scheduling gate example.com/quota; check that the controller that set the gate is running and removes it from spec.schedulingGates."]);
}

#[test]
fn a_claim_is_not_yet_created_from_its_template() {
    let spec = json!({"resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "large"}]});
    let waiting = || two_nodes().with(pending(&json!({}), &spec));
    waiting().check("Pod/big", &expect!["Pod big has been Pending for 10m: its claim gpu is not yet created from the template large; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader."]);

    let message = r#"PodResourceClaim gpu: resource claim template "large" not found"#;
    let failure = event("Pod/big", "FailedResourceClaimCreation", message, 1);
    waiting().with(failure).check("Pod/big", &expect![[r#"Pod big has been Pending for 10m: its claim gpu is not yet created from the template large: PodResourceClaim gpu: resource claim template "large" not found; check the template with `xctl get resourceclaimtemplates`, and the namespace's quota of claims."#]]);
}

#[test]
fn unsatisfied_pod_affinity() {
    let term =
        json!({"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/hostname"});
    let affinity = json!({"podAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}});
    two_nodes()
        .with(pending(&json!({}), &json!({"affinity": affinity})))
        .check("Pod/big", &expect!["Pod big has been Pending for 10m: the pods that its pod affinity requires are not in the topology domain of n1 and n2; start those pods first, or change its podAffinity."]);
}

#[test]
fn both_sides_of_a_preemption() {
    let mut preemptor = pending(&json!({"cpu": "2"}), &json!({}));
    let mut victim = pod("low");
    preemptor["status"]["nominatedNodeName"] = "n1".into();
    victim["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    victim["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    victim["status"]["conditions"] =
        json!([{"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}]);
    let preempted = event("Pod/low", "Preempted", "Preempted by pod Pod-big on node n1", 1);
    let situation = two_nodes().with(preemptor).with(victim).with(preempted.clone());
    situation.check("Pod/big", &expect!["Pod big has been Pending for 10m: it is nominated for node n1, where other pods make room for it; wait for default/low to stop."]);
    situation.check("Pod/low", &expect!["Pod low was preempted to make room for a pod of higher priority, default/big; add a node, or give the pod a higher priorityClassName. Pod low was deleted 10s ago, and its containers have 20s left of their 30s grace period. Wait for them to stop, or make them exit on SIGTERM if they always take this long."]);

    let mut facts = ClusterFacts::new(0, None);
    facts.set_objects("Event", Situation::default().with(preempted).objects);
    expect!["It was preempted to make room for a pod of higher priority. Add a node, or give the pod a higher priorityClassName."].assert_eq(&explain_missing(&facts, "Pod", "default", "low").concat());
}

fn claim_user() -> Value {
    pending(
        &json!({}),
        &json!({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}),
    )
}

#[test]
fn claims_and_volumes_keep_a_pod_from_nodes() {
    two_nodes().with(claim_user()).check("Pod/big", &expect!["Pod big has been Pending for 10m: its PersistentVolumeClaim data does not exist; create the claim, or correct claimName in the pod's manifest."]);
    let on_node = |name: &str| {
        let terms = json!([{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [name]}]}]);
        two_nodes()
            .with(claim_user())
            .with(
                json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
                "spec": {"volumeName": "v"}, "status": {"phase": "Bound"}}),
            )
            .with(json!({"kind": "PersistentVolume", "metadata": {"name": "v"},
                "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}}))
    };
    on_node("n3").check("Pod/big", &expect!["Pod big has been Pending for 10m: the volume of its claim data cannot be reached from n1 and n2; bring back a node that the volume's nodeAffinity allows, or give the pod another claim."]);
    let mut cordoned = node("n3", "2", "4Gi");
    cordoned["spec"] = json!({"unschedulable": true});
    on_node("n3").with(cordoned).check("Pod/big", &expect!["Pod big has been Pending for 10m: n3 is cordoned; make it schedulable again with `xctl uncordon n3`. The other nodes cannot reach its volumes."]);
}
