//! The default FlowSchemas and priority levels, with the numbers of Kubernetes.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::flow_schema_spec;

use crate::{AUTHENTICATED_GROUP, MASTERS_GROUP, NODES_GROUP};

/// While this annotation is `true`, a master's start restores the spec.
pub(super) const AUTO_UPDATE: &str = "apf.kubernetes.io/autoupdate-spec";
const LEVEL: &str = "PriorityLevelConfiguration";

pub(super) fn all() -> Vec<Object> {
    let exempt = json!({"type": "Exempt", "exempt": {"nominalConcurrencyShares": 0, "lendablePercent": 0}});
    let queue = |queues: u32, hand_size: u32| json!({"type": "Queue", "queuing": {"queues": queues, "handSize": hand_size, "queueLengthLimit": 50}});
    let levels = [
        object(LEVEL, "exempt", &exempt),
        limited_level("node-high", 40, 25, &queue(64, 6)),
        limited_level("system", 30, 33, &queue(64, 6)),
        limited_level("leader-election", 10, 0, &queue(16, 4)),
        limited_level("workload-high", 40, 50, &queue(128, 6)),
        limited_level("workload-low", 100, 90, &queue(128, 6)),
        limited_level("global-default", 20, 50, &queue(128, 6)),
        catch_all_level(),
    ];
    levels.into_iter().chain(schemas()).collect()
}

/// The level of requests that no other schema matches.
pub(crate) fn catch_all_level() -> Object {
    limited_level("catch-all", 5, 0, &json!({"type": "Reject"}))
}

fn limited_level(name: &str, shares: u32, lendable_percent: u32, response: &Value) -> Object {
    let limited = json!({"nominalConcurrencyShares": shares, "lendablePercent": lendable_percent, "limitResponse": response});
    object(LEVEL, name, &json!({"type": "Limited", "limited": limited}))
}

fn schemas() -> [Object; 9] {
    let everyone = groups(&["system:unauthenticated", AUTHENTICATED_GROUP]);
    let nodes = groups(&[NODES_GROUP]);
    let accounts = groups(&["system:serviceaccounts"]);
    let system =
        json!([{"kind": "ServiceAccount", "serviceAccount": {"namespace": "kube-system", "name": "*"}}]);
    let probes = json!({"subjects": everyone,
        "nonResourceRules": [{"verbs": ["get"], "nonResourceURLs": ["/healthz", "/readyz", "/livez"]}]});
    let leases = |verbs: &[&str]| resource_rule(verbs, "coordination.k8s.io", &["leases"]);
    let elections = json!({"subjects": system, "resourceRules": [leases(&["get", "create", "update"])]});
    let node_health = json!({"subjects": nodes,
        "resourceRules": [resource_rule(&["*"], "", &["nodes", "nodes/status"]), leases(&["*"])]});
    let by_user = Some("ByUser");
    let by_namespace = Some("ByNamespace");
    [
        schema("exempt", "exempt", 1, None, &all_requests(&groups(&[MASTERS_GROUP]))),
        schema("probes", "exempt", 2, None, &probes),
        schema("system-leader-election", "leader-election", 100, by_user, &elections),
        schema("system-node-high", "node-high", 400, by_user, &node_health),
        schema("system-nodes", "system", 500, by_user, &all_requests(&nodes)),
        schema("kube-system-service-accounts", "workload-high", 900, by_namespace, &all_requests(&system)),
        schema("service-accounts", "workload-low", 9000, by_user, &all_requests(&accounts)),
        schema("global-default", "global-default", 9900, by_user, &all_requests(&everyone)),
        schema("catch-all", "catch-all", 10_000, by_user, &all_requests(&everyone)),
    ]
}

fn schema(name: &str, level: &str, precedence: u32, distinguisher: Option<&str>, rule: &Value) -> Object {
    let mut spec = json!({"priorityLevelConfiguration": {"name": level}, "matchingPrecedence": precedence, "rules": [rule]});
    if let Some(method) = distinguisher {
        flow_schema_spec::distinguisher_method::TYPE.in_json().set(&mut spec, method);
    }
    object("FlowSchema", name, &spec)
}

fn groups(names: &[&str]) -> Value {
    names.iter().map(|name| json!({"kind": "Group", "group": {"name": name}})).collect()
}

fn all_requests(subjects: &Value) -> Value {
    json!({
        "subjects": subjects,
        "resourceRules": [resource_rule(&["*"], "*", &["*"])],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
    })
}

fn resource_rule(verbs: &[&str], group: &str, resources: &[&str]) -> Value {
    json!({"verbs": verbs, "apiGroups": [group], "resources": resources, "namespaces": ["*"], "clusterScope": true})
}

fn object(kind: &str, name: &str, spec: &Value) -> Object {
    Object::from_typed(&json!({
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1",
        "kind": kind,
        "metadata": {"name": name, "annotations": {AUTO_UPDATE: "true"}},
        "spec": spec,
    }))
}
