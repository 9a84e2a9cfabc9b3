//! Small objects that ask for many large ones.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{condition, pod};

use super::TestCluster;
use crate::controller::{Controller, ObjectKey};
use crate::message::MAX_MESSAGE_BYTES;
use crate::network::endpoint_slice::EndpointSlice;
use crate::network::endpoint_slice::mirroring::EndpointSliceMirroring;
use crate::nodes::resource_claim::ResourceClaim;
use crate::plan::{Action, MAX_PLAN_BYTES, Plan};
use crate::resources::{ENDPOINT_SLICES, PODS, REPLICA_SETS, RESOURCE_CLAIMS, VOLUME_CLAIMS};
use crate::view::ClusterView;
use crate::workloads::job::Job;
use crate::workloads::replica_set::{REPLICA_FAILURE, ReplicaSet};
use crate::workloads::replication_controller::ReplicationController;
use crate::workloads::stateful_set::StatefulSet;

const LARGE_BYTES: usize = 1 << 20;

fn large_text() -> String {
    "x".repeat(LARGE_BYTES)
}

fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": "default", "name": name}, "spec": spec})
}

/// A workload of each kind that wants two billion pods with this argument.
fn workloads(argument: &str) -> [(&'static dyn Controller, Value); 5] {
    let labels = json!({"app": "a"});
    let count = i32::MAX;
    let containers = json!([{"name": "c", "args": [argument]}]);
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": containers}});
    let set = json!({"replicas": count, "selector": {"matchLabels": labels}, "template": template});
    let job = json!({"parallelism": count, "completions": count, "template": template});
    let with = |spec: &Value, field: &str, value: Value| {
        let mut spec = spec.clone();
        spec[field] = value;
        spec
    };
    [
        (&ReplicaSet, object("apps/v1", "ReplicaSet", "a", set.clone())),
        (
            &ReplicationController,
            object("v1", "ReplicationController", "a", with(&set, "selector", labels.clone())),
        ),
        (
            &StatefulSet,
            object("apps/v1", "StatefulSet", "a", with(&set, "podManagementPolicy", "Parallel".into())),
        ),
        (&Job, object("batch/v1", "Job", "a", with(&job, "completionMode", "Indexed".into()))),
        (&Job, object("batch/v1", "Job", "a", job.clone())),
    ]
}

fn reconcile(cluster: &mut TestCluster, controller: &dyn Controller) -> Plan {
    let key: ObjectKey = controller.initial_keys(cluster).pop().expect("a key");
    cluster.reconcile(controller, &key)
}

fn created<'a>(plan: &'a Plan, kind: &str) -> Vec<&'a Object> {
    let objects =
        plan.actions.iter().filter_map(|it| if let Action::Create(new) = it { Some(new) } else { None });
    objects.filter(|new| new.kind() == kind).collect()
}

fn warning(plan: &Plan, reason: &str) -> Option<String> {
    plan.actions.iter().find_map(|action| match action {
        Action::Record(event) if event.reason == reason => Some(event.message.clone()),
        _ => None,
    })
}

#[test]
fn large_pods_come_in_small_plans_and_singly_after_a_refusal() {
    for (controller, workload) in workloads(&large_text()) {
        let mut cluster = TestCluster::new();
        cluster.put(workload);
        let first = reconcile(&mut cluster, controller);
        let count = created(&first, "Pod").len();
        assert!((1..=MAX_PLAN_BYTES / LARGE_BYTES).contains(&count), "{}: {count}", controller.name());
        assert!(first.actions.iter().any(|it| matches!(it, Action::UpdateSubresource("status", _))));
        cluster.create_error = Some(large_text());
        reconcile(&mut cluster, controller);
        let retry = reconcile(&mut cluster, controller);
        assert_eq!(created(&retry, "Pod").len(), 1, "{}", controller.name());
        assert_eq!(warning(&retry, "FailedCreate").map(|message| message.len()), Some(MAX_MESSAGE_BYTES));
        for set in cluster.list(REPLICA_SETS, None) {
            let failure = condition::find(&set, REPLICA_FAILURE).expect("a condition");
            assert_eq!(condition::MESSAGE.find(failure).map(str::len), Some(MAX_MESSAGE_BYTES));
        }
    }
}

#[test]
fn workload_pauses_while_too_many_of_its_pods_wait_for_a_node() {
    let by_number = workloads("").map(|(controller, workload)| (controller, workload, 5000..5001));
    let [(controller, large), ..] = workloads(&large_text());
    for (controller, workload, expected) in by_number.into_iter().chain([(controller, large, 250..260)]) {
        let mut cluster = TestCluster::new();
        cluster.put(workload);
        let pause = (0..100).find_map(|_| warning(&reconcile(&mut cluster, controller), "FailedCreate"));
        assert!(pause.is_some_and(|message| message.contains("wait for a node")), "{}", controller.name());
        let pods = cluster.names(PODS);
        assert!(expected.contains(&pods.len()), "{}: {}", controller.name(), pods.len());
        for name in &pods[..5] {
            cluster.edit_unchecked(PODS, "default", name, |pod| pod.set(&["spec", "nodeName"], "n1"));
        }
        assert!(!created(&reconcile(&mut cluster, controller), "Pod").is_empty(), "{}", controller.name());
    }
}

#[test]
fn large_claims_take_several_plans_and_precede_their_pod() {
    let [_, _, (controller, mut set), ..] = workloads("");
    let template =
        |number| json!({"metadata": {"name": format!("t{number}"), "annotations": {"a": large_text()}}});
    set["spec"]["replicas"] = 1.into();
    set["spec"]["volumeClaimTemplates"] = (0..10).map(template).collect();
    let mut cluster = TestCluster::new();
    cluster.put(set);
    let counts = [(); 3].map(|()| {
        reconcile(&mut cluster, controller);
        (cluster.names(VOLUME_CLAIMS).len(), cluster.names(PODS).len())
    });
    assert_eq!(counts, [(4, 0), (8, 0), (10, 1)]);
}

#[test]
fn plan_that_is_cut_off_continues_in_the_next() {
    let mut cluster = TestCluster::new();
    let spec = json!({"metadata": {"annotations": {"a": large_text()}}, "spec": {}});
    cluster.put(object("resource.k8s.io/v1", "ResourceClaimTemplate", "large", spec));
    let entry = |number| json!({"name": format!("c{number}"), "resourceClaimTemplateName": "large"});
    cluster.put(object("v1", "Pod", "a", json!({"resourceClaims": (0..10).map(entry).collect::<Value>()})));
    let first = reconcile(&mut cluster, &ResourceClaim);
    assert_eq!((first.actions.len(), first.requeue_after), (4, Some(std::time::Duration::ZERO)));
    cluster.run_controllers(&[&ResourceClaim]);
    let pod = cluster.get(PODS, "default", "a").expect("exists");
    let recorded = pod::status::RESOURCE_CLAIM_STATUSES.get(&pod).len();
    assert_eq!((cluster.names(RESOURCE_CLAIMS).len(), recorded), (10, 10));
}

/// The number of slices at which the controller warns and stops.
fn count_slices_at_the_limit(cluster: &mut TestCluster, controller: &dyn Controller) -> usize {
    for _ in 0..30 {
        cluster.expire_events();
        let plan = reconcile(cluster, controller);
        assert!(plan.size_bytes() < 2 * MAX_PLAN_BYTES);
        if created(&plan, "EndpointSlice").is_empty() {
            assert!(warning(&plan, "TooManyEndpointSlices").is_some());
            return cluster.names(ENDPOINT_SLICES).len();
        }
    }
    panic!("the slices have no end");
}

#[test]
fn mirrored_slices_are_bounded_in_number_and_bytes() {
    for (label, expected) in [(String::new(), 1000), (large_text(), 64)] {
        let mut cluster = TestCluster::new();
        cluster.put(object("v1", "Service", "a", json!({})));
        let subset = |port| json!({"addresses": [{"ip": "10.0.0.1"}], "ports": [{"port": port}]});
        cluster.put(json!({"apiVersion": "v1", "kind": "Endpoints", "subsets": (1..1100).map(subset).collect::<Value>(),
            "metadata": {"namespace": "default", "name": "a", "labels": {"a": label}}}));
        assert_eq!(count_slices_at_the_limit(&mut cluster, &EndpointSliceMirroring), expected);
    }
}

#[test]
fn pods_do_not_multiply_the_ports_of_a_service() {
    let mut cluster = TestCluster::new();
    cluster.put_node("n1");
    let ports = json!([{"name": large_text(), "port": 80, "targetPort": "http"}]);
    cluster.put(object("v1", "Service", "a", json!({"selector": {"app": "a"}, "ports": ports})));
    for number in 1..40 {
        let containers = json!([{"ports": [{"name": "http", "containerPort": number}]}]);
        let mut pod = object("v1", "Pod", &format!("p{number}"), json!({"containers": containers}));
        pod["metadata"]["labels"] = json!({"app": "a"});
        cluster.put(pod);
    }
    cluster.reconcile_until_stable(&[]);
    assert_eq!(count_slices_at_the_limit(&mut cluster, &EndpointSlice), 16);
}

#[test]
fn new_leader_finds_the_workloads_without_decoding_them() {
    for (controller, workload) in workloads("") {
        let mut cluster = TestCluster::new();
        cluster.put(workload);
        cluster.reads.set(0);
        assert_eq!((controller.initial_keys(&cluster).len(), cluster.reads.get()), (1, 0));
    }
}
