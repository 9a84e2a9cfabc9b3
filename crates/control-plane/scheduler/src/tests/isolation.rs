//! Pods that must not hold up the others: huge ones, a backlog, and one on which the scheduler panics.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{TestScheduler, VISITS, describe, pod, with};
use crate::schedule_in_order;

const ANTI_AFFINITY: &str = "spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution";

fn terms(count: usize) -> Value {
    vec![json!({"topologyKey": "host", "labelSelector": {}}); count].into()
}

#[test]
fn oversized_pods_are_refused_without_a_search() {
    let map = |count: usize| (0..count).map(|number| (format!("a.io/{number}"), "1")).collect::<Value>();
    let ports: Value = (1..=2001).map(|port| json!({"hostPort": port, "containerPort": port})).collect();
    let mut scheduler = TestScheduler::with_two_nodes();
    scheduler.put("pods", with(pod("a", "0"), ANTI_AFFINITY, terms(129)));
    scheduler.put("pods", with(pod("b", "0"), "spec.nodeSelector", map(10_000)));
    scheduler
        .put("pods", with(pod("c", "0"), "spec.containers", json!([{"resources": {"requests": map(129)}}])));
    scheduler.put("pods", with(pod("d", "0"), "spec.containers", json!([{"ports": ports}])));
    VISITS.set(0);
    expect![[r#"
        a: 0/2 nodes are available: the pod has more than 128 pod affinity terms and topology spread constraints: use fewer.
        b: 0/2 nodes are available: the pod has more than 10000 values in affinity, nodeSelector, tolerations and topologySpreadConstraints: use fewer.
        c: 0/2 nodes are available: the pod has more than 128 kinds of requested resources: use fewer.
        d: 0/2 nodes are available: the pod has more than 2000 host ports: use fewer."#]]
    .assert_eq(&scheduler.pass());
    assert_eq!(VISITS.get(), 0);
    assert_eq!(scheduler.put("pods", with(pod("e", "0"), ANTI_AFFINITY, terms(128))).pass(), "e -> n1");
}

#[test]
fn oversized_pod_on_a_node_holds_its_room_but_not_its_rules() {
    let mut scheduler = TestScheduler::with_two_nodes();
    for (name, cpu) in [("n1", "2"), ("n2", "0")] {
        let bound = with(pod(name, cpu), "spec.nodeName", name);
        scheduler.put("pods", with(bound, ANTI_AFFINITY, terms(129)));
    }
    assert_eq!(scheduler.put("pods", pod("a", "1")).pass(), "a -> n2");
}

#[test]
fn namespaces_take_turns_within_a_priority() {
    let mut scheduler = TestScheduler::with_two_nodes();
    for (name, priority) in [("a1", 0), ("a2", 0), ("a3", 0), ("b1", 0), ("b2", 0), ("c1", 1), ("c2", 1)] {
        let pending = with(pod(name, "0"), "metadata.namespace", &name[..1]);
        scheduler.put("pods", with(pending, "spec.priority", priority));
    }
    scheduler.pass();
    let order: Vec<&str> = scheduler.decisions.iter().map(|decision| decision.pod.name.as_str()).collect();
    assert_eq!(order, ["c1", "c2", "a1", "b1", "a2", "b2", "a3"]);
}

#[test]
fn panic_costs_only_its_pod() {
    let mut scheduler = TestScheduler::with_two_nodes();
    for node in ["n1", "n2"] {
        scheduler.put("pods", with(pod(node, "1"), "spec.nodeName", node));
    }
    scheduler.put("pods", with(pod("preemptor", "2"), "spec.priority", 1)).put("pods", pod("small", "1"));
    let pods = std::iter::from_fn(|| scheduler.queue.pop());
    let decisions = schedule_in_order(&mut scheduler.cache, pods, &|_| panic!("intentional panic"));
    expect![[r#"
        preemptor: the scheduler panicked on this pod: report this defect with the log of the leading master
        small -> n1
    "#]]
    .assert_eq(&decisions.iter().map(describe).collect::<String>());
}
