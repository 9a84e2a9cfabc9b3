//! Scheduling passes on full nodes.

use expect_test::expect;
use proptest::prelude::*;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::*;
use crate::tests::{cache_with, schedule};
use crate::{SchedulingDecision, SchedulingOutcome};

/// A pod whose label `app` is the first letter of its name.
fn pod(name: &str, priority: i64, cpu: u32) -> Object {
    Object::from_typed(&json!({
        "metadata": {"namespace": "default", "name": name, "uid": name, "labels": {"app": &name[..1]}},
        "spec": {"priority": priority, "containers": [{"resources": {"requests": {"cpu": cpu}}}]},
    }))
}

fn with(mut pod: Object, path: &[&str], value: impl Into<Value>) -> Object {
    pod.set(path, value);
    pod
}

fn terminating(pod: Object) -> Object {
    with(pod, &["metadata", "deletionTimestamp"], "2026-01-01T00:00:00Z")
}

fn nominated(pod: Object, node: &str) -> Object {
    with(pod, &["status", "nominatedNodeName"], node)
}

fn with_term(pod: Object, kind: &str, app: &str, key: &str) -> Object {
    let terms = json!([{"labelSelector": {"matchLabels": {"app": app}}, "topologyKey": key}]);
    with(pod, &["spec", "affinity", kind, "requiredDuringSchedulingIgnoredDuringExecution"], terms)
}

/// Schedules on the nodes `n0`, `n1` and so on, of 10 CPUs each and in one zone. A budget allows one
/// disruption of the app `g`.
fn decide(nodes: &[&[Object]], pending: &[Object]) -> Vec<SchedulingDecision> {
    let node = |(index, pods): (usize, &&[Object])| {
        let name = format!("n{index}");
        let node = json!({"metadata": {"name": name, "labels": {"host": name, "zone": "z"}},
            "status": {"allocatable": {"cpu": "10", "pods": "110"}}});
        (Object::from_typed(&node), pods.to_vec())
    };
    let nodes: Vec<_> = nodes.iter().enumerate().map(node).collect();
    let pending: Vec<_> = pending.iter().map(PodInfo::from_object).map(Arc::new).collect();
    let budget =
        json!({"spec": {"selector": {"matchLabels": {"app": "g"}}}, "status": {"disruptionsAllowed": 1}});
    schedule(&mut cache_with(&nodes), &pending, &|_| vec![Object::from_typed(&budget)])
}

fn plan(nodes: &[&[Object]], pending: &[Object]) -> String {
    let describe = |SchedulingDecision { pod: PodReference { name, .. }, outcome, .. }| match outcome {
        SchedulingOutcome::Reserve { .. } | SchedulingOutcome::Deallocate { .. } => {
            unreachable!("no pod has a claim")
        }
        SchedulingOutcome::Bind { node } => format!("{name} on {node}"),
        SchedulingOutcome::Unschedulable { nomination: None, .. } => format!("{name} waits"),
        SchedulingOutcome::Unschedulable { nomination: Some(Nomination { node, victims }), .. } => {
            victims.iter().fold(format!("{name} for {node}"), |text, victim| text + " -" + &victim.name)
        }
    };
    decide(nodes, pending).into_iter().map(describe).collect::<Vec<_>>().join(", ")
}

#[test]
fn victims_are_the_lowest_then_the_fewest_then_the_youngest() {
    let pending = [pod("p", 9, 10)];
    let halves = [pod("a", 1, 5), pod("b", 1, 5)];
    assert_eq!(plan(&[&[pod("c", 2, 10)], &halves], &pending), "p for n1 -b -a");
    assert_eq!(plan(&[&halves, &[pod("c", 1, 10)]], &pending), "p for n1 -c");
    let born = |name, year: &str| with(pod(name, 1, 5), &["metadata", "creationTimestamp"], year);
    assert_eq!(plan(&[&[born("a", "2025")], &[born("b", "2026")]], &pending), "p for n1 -b");
    assert_eq!(plan(&[&[born("a", "2025"), born("b", "2026")]], &[pod("p", 9, 5)]), "p for n0 -b");
    assert_eq!(plan(&[&[pod("a", 1, 1), pod("b", 2, 4), pod("c", 3, 4)]], &[pod("p", 9, 5)]), "p for n0 -b");
}

#[test]
fn a_budget_is_violated_only_as_a_last_resort() {
    let pending = ["p", "q", "r"].map(|name| pod(name, 9, 10));
    assert_eq!(
        plan(&[&[pod("g0", 1, 10)], &[pod("g1", 1, 10)], &[pod("a", 5, 10)]], &pending),
        "p for n0 -g0, q for n2 -a, r for n1 -g1"
    );
    assert_eq!(
        plan(&[&[pod("g0", 1, 3), pod("g1", 2, 3), pod("a", 5, 3)]], &[pod("p", 9, 7)]),
        "p for n0 -a -g0"
    );
}

#[test]
fn a_nominated_pod_holds_its_room_except_against_higher_ones() {
    let node = [terminating(pod("a", 1, 5))];
    let waiting = nominated(pod("p", 5, 10), "n0");
    assert_eq!(
        plan(&[&node], &[pod("b", 1, 5), pod("c", 5, 5), waiting.clone()]),
        "p for n0, c waits, b waits"
    );
    assert_eq!(plan(&[&node], &[pod("h", 6, 5), waiting]), "h on n0, p waits");
}

#[test]
fn a_nominated_pod_stays_with_its_node_and_takes_no_more_victims() {
    let leaving = [terminating(pod("a", 2, 10))];
    let pending = [nominated(pod("p", 5, 5), "n1")];
    assert_eq!(plan(&[&leaving, &leaving, &[pod("b", 1, 10)]], &pending), "p for n1");
    assert_eq!(plan(&[&[], &[pod("b", 1, 5)]], &pending), "p on n1");
    assert_eq!(plan(&[&[], &leaving], &pending), "p on n0");
}

#[test]
fn a_replacement_waits_for_its_predecessor() {
    let owned = |name| {
        with(pod(name, 9, 5), &["metadata", "ownerReferences"], json!([{"uid": "rs", "controller": true}]))
    };
    let node = [terminating(owned("old")), pod("a", 1, 5)];
    assert_eq!(plan(&[&node], &[owned("new")]), "new for n0");
    assert_eq!(plan(&[&node], &[pod("p", 9, 5)]), "p for n0 -a");
}

#[test]
fn a_rollout_of_system_pods_costs_no_pod_of_a_user() {
    let system =
        |name: &str, priority: i64| with(pod(name, priority, 2), &["metadata", "namespace"], "kube-system");
    let dns = |name: &str, hash: &str| {
        let labels = json!({"k8s-app": "kube-dns", "pod-template-hash": hash});
        with(system(name, 2_000_000_000), &["metadata", "labels"], labels)
    };
    let before = [dns("old", "1"), pod("a", 0, 8)];
    assert_eq!(plan(&[&before], &[dns("new", "2")]), "new waits");
    assert_eq!(plan(&[&before], &[dns("twin", "1")]), "twin for n0 -a");
    let young = with(dns("new", "2"), &["metadata", "creationTimestamp"], "2026");
    let during = [dns("old", "1"), young, pod("a", 0, 6)];
    assert_eq!(plan(&[&during], &[system("proxy", 2_000_001_000)]), "proxy for n0 -new");
    assert_eq!(plan(&[&during], &[pod("p", 9, 2)]), "p for n0 -a");
}

#[test]
fn two_pods_share_the_room_of_one_victim() {
    let pending = [pod("p", 5, 5), pod("q", 5, 5)];
    assert_eq!(plan(&[&[pod("a", 1, 10)], &[pod("b", 1, 10)]], &pending), "p for n0 -a, q for n0");
}

#[test]
fn rules_between_pods_choose_victims_on_one_node() {
    let nodes: [&[Object]; 2] = [&[pod("a0", 2, 1), pod("b", 1, 1)], &[pod("a1", 3, 1)]];
    let apart = |key| [with_term(pod("p", 9, 1), "podAntiAffinity", "a", key)];
    assert_eq!(plan(&nodes, &apart("host")), "p for n0 -a0");
    assert_eq!(plan(&nodes, &apart("zone")), "p waits");
    let follower = with_term(pod("q", 0, 0), "podAffinity", "p", "host");
    assert_eq!(plan(&nodes, &[pod("p", 9, 9), follower.clone()]), "p on n1, q on n1");
    assert_eq!(plan(&nodes[..1], &[pod("p", 9, 9), follower]), "p for n0 -b, q waits");
    let spread = json!([{"topologyKey": "host", "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "a"}}}]);
    let spread = with(pod("a2", 9, 1), &["spec", "topologySpreadConstraints"], spread);
    assert_eq!(plan(&[nodes[0], &[pod("h", 9, 10)]], &[spread]), "a2 for n0 -a0");
}

#[test]
fn a_shrunk_pod_counts_with_its_earlier_size() {
    let shrunk = with(pod("a", 0, 1), &["status", "resources", "requests", "cpu"], "6");
    assert_eq!(plan(&[&[shrunk]], &[pod("p", 0, 5), pod("q", 0, 4)]), "p waits, q on n0");
}

#[test]
fn messages_say_how_the_preemption_went() {
    let polite = with(pod("p", 5, 1), &["spec", "preemptionPolicy"], "Never");
    let pending = [polite, pod("q", 5, 11), pod("r", 5, 6), pod("s", 5, 1), pod("t", 5, 1), pod("u", 1, 1)];
    let decisions = decide(&[&[pod("a", 1, 5), pod("b", 5, 5)], &[pod("c", 5, 10)]], &pending);
    let messages = decisions.into_iter().map(|decision| match decision.outcome {
        SchedulingOutcome::Unschedulable { message, .. } => message + "\n",
        other => panic!("the nodes are full: {other:?}"),
    });
    expect![[r#"
        0/2 nodes are available: 2 Insufficient cpu. preemption: not eligible due to preemptionPolicy=Never.
        0/2 nodes are available: 2 Insufficient cpu. preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling.
        0/2 nodes are available: 2 Insufficient cpu. preemption: 0/2 nodes are available: 1 Insufficient cpu, 1 No preemption victims found for incoming pod.
        0/2 nodes are available: 2 Insufficient cpu. preemption: found a potential placement for pod on node n0, preempting 1 victims
        0/2 nodes are available: 2 Insufficient cpu. preemption: not eligible due to a terminating pod on the nominated node.
        0/2 nodes are available: 2 Insufficient cpu.
    "#]].assert_eq(&messages.collect::<String>());
}

proptest! {
    #[test]
    fn victims_are_lower_enough_and_all_needed(sizes in prop::collection::vec((0_i64..4, 1_u32..4), 3..8), cpu in 1_u32..10) {
        let pods: Vec<_> = sizes.iter().enumerate().map(|(i, size)| pod(&i.to_string(), size.0, size.1)).collect();
        let demand = |lowest| cpu + sizes.iter().filter(|size| size.0 >= lowest).map(|size| size.1).sum::<u32>();
        match decide(&[&pods], &[pod("p", 3, cpu)]).remove(0).outcome {
            SchedulingOutcome::Reserve { .. } | SchedulingOutcome::Deallocate { .. } => unreachable!("no claims"),
            SchedulingOutcome::Bind { .. } => prop_assert!(demand(0) <= 10),
            SchedulingOutcome::Unschedulable { nomination: None, .. } => prop_assert!(demand(3) > 10),
            SchedulingOutcome::Unschedulable { nomination: Some(Nomination { victims, .. }), .. } => {
                let mut victims = victims.iter().map(|victim| sizes[victim.name.parse::<usize>().expect("an index")]);
                let left = demand(0) - victims.clone().map(|size| size.1).sum::<u32>();
                prop_assert!(left <= 10 && victims.all(|(priority, cpu)| priority < 3 && left + cpu > 10));
            }
        }
    }
}
