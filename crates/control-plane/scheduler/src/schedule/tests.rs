//! Tests of complete scheduling passes.

use expect_test::{Expect, expect};
use proptest::prelude::*;
use xebec_json::{Value, json};

use super::*;
use crate::tests::{TestNode, cache_with, describe, schedule};

fn object(value: Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("the value is a map")
}

fn node(name: &str, cpu: &str, extra: Value) -> TestNode {
    let mut node = object(json!({
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "status": {"allocatable": {"cpu": cpu, "memory": "4Gi", "pods": "5"}},
    }));
    node.set(&["spec"], extra);
    (node, Vec::new())
}

fn pod(name: &str, cpu: &str, extra: Value) -> PodInfo {
    let requests = json!({"cpu": cpu, "memory": "64Mi"});
    let mut pod = object(json!({
        "metadata": {"namespace": "default", "name": name, "uid": name,
            "ownerReferences": [{"uid": "rs", "controller": true}]},
        "spec": {"containers": [{"name": "c", "resources": {"requests": requests}}]},
    }));
    for (key, value) in extra.as_object().into_iter().flatten() {
        pod.set(&["spec", key], value.clone());
    }
    PodInfo::from_object(&pod)
}

fn decide(nodes: &[TestNode], pods: &[PodInfo]) -> Vec<SchedulingDecision> {
    let namespace = object(json!({"metadata": {"name": "other", "labels": {"team": "b"}}}));
    let pods: Vec<Arc<PodInfo>> = pods.iter().cloned().map(Arc::new).collect();
    let mut cache = cache_with(nodes);
    cache.apply("namespaces", &namespace, false);
    schedule(&mut cache, &pods, &|_| unreachable!("no pod has a lower priority"))
}

fn check(nodes: &[TestNode], pods: &[PodInfo], expect: &Expect) {
    let lines: Vec<String> = decide(nodes, pods).iter().map(describe).collect();
    expect.assert_eq(&lines.concat());
}

#[test]
fn replicas_spread_before_they_fill_nodes() {
    let nodes = [node("n1", "1", json!({})), node("n2", "2", json!({}))];
    let pods: Vec<PodInfo> = (0..7).map(|i| pod(&format!("p{i}"), "500m", json!({}))).collect();
    check(
        &nodes,
        &pods,
        &expect![[r#"
        p0 -> n2
        p1 -> n1
        p2 -> n2
        p3 -> n1
        p4 -> n2
        p5 -> n2
        p6: 0/2 nodes are available: 2 Insufficient cpu.
    "#]],
    );
}

#[test]
fn failures_are_counted_in_kubernetes_wording() {
    let taint = json!([{"key": "role", "value": "db", "effect": "NoSchedule"}]);
    let nodes = [
        node("n1", "100m", json!({})),
        node("n2", "4", json!({"taints": taint})),
        node("n3", "4", json!({"unschedulable": true})),
        node("n4", "4", json!({})),
    ];
    let pods = [
        pod("a-anywhere", "2", json!({})),
        pod("b-tolerant", "2", json!({"tolerations": [{"key": "role", "operator": "Exists"}]})),
        pod("c-named", "3", json!({"nodeName": "n4"})),
        pod("d-picky", "10m", json!({"nodeSelector": {"disk": "ssd"}})),
        pod("e-first", "10m", json!({"priority": 7})),
        pod(
            "f-daemon",
            "2",
            json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
            {"nodeSelectorTerms": [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}]}}}}),
        ),
    ];
    check(
        &nodes,
        &pods,
        &expect![[r#"
        e-first -> n4
        a-anywhere -> n4
        b-tolerant -> n2
        c-named: 0/4 nodes are available: 1 Insufficient cpu, 1 node(s) were unschedulable, 2 node(s) didn't match the requested node name.
        d-picky: 0/4 nodes are available: 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable, 2 node(s) didn't match Pod's node affinity/selector.
        f-daemon: 0/4 nodes are available: 1 Insufficient cpu, 3 node(s) didn't satisfy plugin(s) [NodeAffinity].
    "#]],
    );
}

#[test]
fn host_ports_and_pod_count_are_limited() {
    let nodes = [node("n1", "4", json!({}))];
    let port = |address: &str| json!({"containers": [{"ports": [{"containerPort": 80, "hostPort": 80, "hostIP": address}]}]});
    let mut pods =
        vec![pod("a", "0", port("10.0.0.1")), pod("b", "0", port("10.0.0.2")), pod("c", "0", port(""))];
    pods.extend((0..4).map(|i| pod(&format!("d{i}"), "0", json!({}))));
    check(
        &nodes,
        &pods,
        &expect![[r#"
        a -> n1
        b -> n1
        c: 0/1 nodes are available: 1 node(s) didn't have free ports for the requested pod ports.
        d0 -> n1
        d1 -> n1
        d2 -> n1
        d3: 0/1 nodes are available: 1 Too many pods.
    "#]],
    );
}

#[test]
fn sidecars_occupy_their_host_ports() {
    let container = |extra: Value| {
        let mut container = json!({"name": "c", "ports": [{"containerPort": 80, "hostPort": 80}]});
        container
            .as_object_mut()
            .expect("the value is a map")
            .extend(extra.as_object().cloned().unwrap_or_default());
        container
    };
    let with_init_container = |extra: Value| json!({"containers": [], "initContainers": [container(extra)]});
    check(
        &[node("n1", "4", json!({}))],
        &[
            pod("a-init", "0", with_init_container(json!({}))),
            pod("b-sidecar", "0", with_init_container(json!({"restartPolicy": "Always"}))),
            pod("c", "0", json!({"containers": [container(json!({}))]})),
        ],
        &expect![[r#"
        a-init -> n1
        b-sidecar -> n1
        c: 0/1 nodes are available: 1 node(s) didn't have free ports for the requested pod ports.
    "#]],
    );
}

#[test]
fn missing_nodes_are_reported() {
    check(
        &[],
        &[pod("a", "1", json!({}))],
        &expect![[r#"
        a: no nodes available to schedule pods
    "#]],
    );
}

/// Two nodes in zone `a`, one in zone `b` and one without a zone. The pod runs on the first.
fn zoned_nodes(running_pod: Value) -> Vec<TestNode> {
    let zoned = |(name, zone): (&str, &str)| {
        let mut node = object(json!({
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, "zone": zone}},
            "status": {"allocatable": {"cpu": "4", "memory": "4Gi", "pods": "5"}},
        }));
        if zone.is_empty() {
            node.remove(&["metadata", "labels", "zone"]);
        }
        node
    };
    let nodes = [("a1", "a"), ("a2", "a"), ("b1", "b"), ("n1", "")].map(zoned);
    let mut pods = vec![object(running_pod)];
    nodes.into_iter().map(|node| (node, std::mem::take(&mut pods))).collect()
}

fn labeled(name: &str, labels: Value, spec: Value) -> PodInfo {
    PodInfo::from_object(&object(json!({
        "metadata": {"namespace": "default", "name": name, "uid": name, "labels": labels}, "spec": spec,
    })))
}

fn required_affinity(kind: &str, term: Value) -> Value {
    json!({"affinity": {kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}})
}

fn term(app: &str, key: &str, extra: Value) -> Value {
    let mut term = json!({"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": key});
    term.as_object_mut().expect("the value is a map").extend(extra.as_object().cloned().unwrap_or_default());
    term
}

#[test]
fn required_pod_affinity_is_satisfied() {
    let nodes =
        zoned_nodes(json!({"metadata": {"namespace": "other", "name": "db", "labels": {"app": "db"}}}));
    let near = |app: &str, key: &str, extra: Value| required_affinity("podAffinity", term(app, key, extra));
    let labels = || json!({"app": "web", "pod-template-hash": "2"});
    let pods = [
        labeled("a-own-namespace", labels(), near("db", "zone", json!({}))),
        labeled(
            "b-by-name",
            labels(),
            near("db", "kubernetes.io/hostname", json!({"namespaces": ["other"]})),
        ),
        labeled(
            "c-by-selector",
            labels(),
            near("db", "zone", json!({"namespaceSelector": {"matchLabels": {"team": "b"}}})),
        ),
        labeled(
            "d-other-team",
            labels(),
            near("db", "zone", json!({"namespaceSelector": {"matchLabels": {"team": "c"}}})),
        ),
        labeled("e-the-first", json!({"app": "cache"}), near("cache", "zone", json!({}))),
        labeled("f-with-it", labels(), near("cache", "zone", json!({}))),
        labeled(
            "g-its-version",
            labels(),
            near("cache", "zone", json!({"matchLabelKeys": ["pod-template-hash"]})),
        ),
    ];
    check(
        &nodes,
        &pods,
        &expect![[r#"
        a-own-namespace: 0/4 nodes are available: 4 node(s) didn't match pod affinity rules.
        b-by-name -> a1
        c-by-selector -> a2
        d-other-team: 0/4 nodes are available: 4 node(s) didn't match pod affinity rules.
        e-the-first -> b1
        f-with-it -> b1
        g-its-version: 0/4 nodes are available: 4 node(s) didn't match pod affinity rules.
    "#]],
    );
}

#[test]
fn pod_anti_affinity_applies_in_both_directions() {
    let mut running_pod =
        json!({"metadata": {"namespace": "default", "name": "db", "labels": {"app": "db"}}});
    running_pod["spec"] = required_affinity("podAntiAffinity", term("noisy", "zone", json!({})));
    let nodes = zoned_nodes(running_pod);
    let apart = |app: &str, key: &str| required_affinity("podAntiAffinity", term(app, key, json!({})));
    let web = |name: &str| labeled(name, json!({"app": "web"}), apart("web", "kubernetes.io/hostname"));
    let pods = [
        labeled("a-noisy", json!({"app": "noisy"}), json!({"nodeSelector": {"zone": "a"}})),
        labeled("b-not-near-it", json!({"app": "quiet"}), apart("db", "zone")),
        web("c-web"),
        web("d-web"),
        web("e-web"),
        web("f-web"),
        web("g-web"),
    ];
    check(
        &nodes,
        &pods,
        &expect![[r#"
        a-noisy: 0/4 nodes are available: 2 node(s) didn't match Pod's node affinity/selector, 2 node(s) didn't satisfy existing pods anti-affinity rules.
        b-not-near-it -> b1
        c-web -> a2
        d-web -> n1
        e-web -> a1
        f-web -> b1
        g-web: 0/4 nodes are available: 4 node(s) didn't match pod anti-affinity rules.
    "#]],
    );
}

#[test]
fn required_topology_spread_is_satisfied() {
    let nodes =
        zoned_nodes(json!({"metadata": {"namespace": "default", "name": "w", "labels": {"app": "web"}}}));
    let constraint = |extra: Value| {
        let mut constraint = json!({"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"});
        let term = term("web", "zone", extra);
        constraint
            .as_object_mut()
            .expect("the value is a map")
            .extend(term.as_object().cloned().unwrap_or_default());
        json!({"topologySpreadConstraints": [constraint]})
    };
    let web = |name: &str, extra: Value| labeled(name, json!({"app": "web"}), constraint(extra));
    let mut only_a = constraint(json!({}));
    only_a["nodeSelector"] = json!({"zone": "a"});
    let pods = [
        web("a", json!({})),
        web("b", json!({})),
        web("c", json!({})),
        web("d-three-zones", json!({"minDomains": 3})),
        labeled("e-one-zone", json!({"app": "web"}), only_a),
    ];
    check(
        &nodes,
        &pods,
        &expect![[r#"
        a -> b1
        b -> a2
        c -> b1
        d-three-zones: 0/4 nodes are available: 1 node(s) didn't match pod topology spread constraints (missing required label), 3 node(s) didn't match pod topology spread constraints.
        e-one-zone -> a1
    "#]],
    );
}

/// Schedules each pod individually, without the effects of the others.
fn schedule_individually(nodes: &[TestNode], pods: &[PodInfo]) -> String {
    let place = |pod: &PodInfo| describe(&decide(nodes, std::slice::from_ref(pod))[0]);
    pods.iter().map(place).collect()
}

#[test]
fn node_affinity_policy_decides_whether_excluded_zones_count() {
    let nodes =
        zoned_nodes(json!({"metadata": {"namespace": "default", "name": "w", "labels": {"app": "web"}}}));
    let place = |policy: &str| {
        let extra = json!({"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", "nodeAffinityPolicy": policy});
        let spec = json!({"nodeSelector": {"kubernetes.io/hostname": "a1"},
            "topologySpreadConstraints": [term("web", "zone", extra)]});
        schedule_individually(&nodes, &[labeled("p", json!({"app": "web"}), spec)])
    };
    assert_eq!(place("Honor"), "p -> a1\n");
    assert_eq!(
        place("Ignore"),
        "p: 0/4 nodes are available: 1 node(s) didn't match pod topology spread constraints, \
         3 node(s) didn't match Pod's node affinity/selector.\n"
    );
}

#[test]
fn mismatch_label_keys_select_only_pods_with_another_value() {
    let labels = json!({"app": "db", "tenant": "x"});
    let nodes = zoned_nodes(json!({"metadata": {"namespace": "default", "name": "db", "labels": labels}}));
    let place = |tenant: &str| {
        let near = term("db", "kubernetes.io/hostname", json!({"mismatchLabelKeys": ["tenant"]}));
        let pod = labeled("p", json!({"tenant": tenant}), required_affinity("podAffinity", near));
        schedule_individually(&nodes, &[pod])
    };
    assert_eq!(place("y"), "p -> a1\n");
    assert_eq!(place("x"), "p: 0/4 nodes are available: 4 node(s) didn't match pod affinity rules.\n");
}

#[test]
fn preferences_select_among_feasible_nodes() {
    let mut running_pod =
        json!({"metadata": {"namespace": "default", "name": "w", "labels": {"app": "web"}}});
    let preference = |key: &str, preference: Value| {
        let preference = json!({"weight": 10, key: preference});
        json!({"preferredDuringSchedulingIgnoredDuringExecution": [preference]})
    };
    let near = |app: &str| preference("podAffinityTerm", term(app, "zone", json!({})));
    running_pod["spec"] = json!({"affinity": {"podAntiAffinity": near("noisy")}});
    let nodes = zoned_nodes(running_pod);
    let zone_b = json!({"matchExpressions": [{"key": "zone", "operator": "In", "values": ["b"]}]});
    let mut spread = term("web", "zone", json!({}));
    spread["maxSkew"] = 1.into();
    spread["whenUnsatisfiable"] = "ScheduleAnyway".into();
    let pods = [
        labeled("a-indifferent", json!({}), json!({})),
        labeled("b-node", json!({}), json!({"affinity": {"nodeAffinity": preference("preference", zone_b)}})),
        labeled("c-away", json!({}), json!({"affinity": {"podAntiAffinity": near("web")}})),
        labeled(
            "d-near",
            json!({}),
            json!({"nodeSelector": {"zone": "a"}, "affinity": {"podAffinity":
            preference("podAffinityTerm", term("web", "kubernetes.io/hostname", json!({})))}}),
        ),
        labeled("e-unwanted", json!({"app": "noisy"}), json!({})),
        labeled("f-even", json!({"app": "web"}), json!({"topologySpreadConstraints": [spread]})),
    ];
    expect![[r#"
        a-indifferent -> a2
        b-node -> b1
        c-away -> b1
        d-near -> a1
        e-unwanted -> b1
        f-even -> b1
    "#]]
    .assert_eq(&schedule_individually(&nodes, &pods));
}

#[test]
fn prefer_no_schedule_nodes_are_used_last() {
    let taint = json!([{"key": "role", "effect": "PreferNoSchedule"}]);
    let nodes = [node("n1", "4", json!({"taints": taint})), node("n2", "1", json!({}))];
    let pods = [
        pod("a-any", "500m", json!({})),
        pod("b-tolerant", "500m", json!({"tolerations": [{"key": "role", "operator": "Exists"}]})),
        pod("c-large", "2", json!({})),
    ];
    expect![[r#"
        a-any -> n2
        b-tolerant -> n1
        c-large -> n1
    "#]]
    .assert_eq(&schedule_individually(&nodes, &pods));
}

proptest! {
    #[test]
    fn nodes_are_never_overcommitted(cpus in prop::collection::vec(100_i128..4000, 1..6),
                                     requests in prop::collection::vec(1_i128..1500, 0..40)) {
        let nodes: Vec<TestNode> = cpus.iter().enumerate()
            .map(|(i, cpu)| node(&format!("n{i}"), &format!("{cpu}m"), json!({}))).collect();
        let pods: Vec<PodInfo> = requests.iter().enumerate()
            .map(|(i, request)| pod(&format!("p{i:02}"), &format!("{request}m"), json!({}))).collect();
        let decisions = decide(&nodes, &pods);
        prop_assert_eq!(decisions.len(), pods.len());
        prop_assert_eq!(&decisions, &decide(&nodes, &pods));
        for (node, cpu) in nodes.iter().zip(&cpus) {
            let bound: Vec<i128> = decisions.iter()
                .filter(|d| d.outcome == SchedulingOutcome::Bind { node: node.0.name().to_owned() })
                .map(|d| requests[d.pod.uid[1..].parse::<usize>().expect("the uid ends in a number")]).collect();
            prop_assert!(bound.iter().sum::<i128>() <= *cpu && bound.len() <= 5);
        }
    }
}
