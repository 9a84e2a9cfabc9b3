//! The cache follows nodes and pods, and the scheduler reads it.

use xebec_json::{Value, json};

use super::*;
use crate::tests::{TestScheduler, node, pod, with};

fn replica(name: &str) -> Value {
    with(pod(name, "10m"), "metadata.ownerReferences", json!([{"uid": "rs", "controller": true}]))
}

#[test]
fn pods_keep_their_room_while_their_node_comes_and_goes() {
    let early = with(with(replica("early"), "spec.nodeName", "n1"), "spec.overhead.cpu", "1");
    let mut scheduler = TestScheduler::default();
    scheduler.put("pods", early.clone()).put("nodes", node("n1", "a")).put("pods", pod("p", "2"));
    assert_eq!(scheduler.pass(), "p: 0/1 nodes are available: 1 Insufficient cpu.");
    scheduler.delete("nodes", node("n1", "a")).put("nodes", node("n1", "b"));
    assert_eq!(scheduler.pass(), "p: 0/1 nodes are available: 1 Insufficient cpu.");

    let cache = &scheduler.delete("nodes", node("n1", "b")).delete("pods", early).cache;
    assert!(cache.orphans.is_empty() && cache.pods.find([PodLookup::Labeled(None)]).is_empty());
    assert_eq!(format!("{:?}", cache.zone_counts), "ZoneCounts({})");
}

#[test]
fn a_decision_holds_room_until_its_pod_is_gone() {
    let mut scheduler = TestScheduler::default();
    assert_eq!(scheduler.put("nodes", node("n1", "a")).put("pods", pod("a", "2")).pass(), "a -> n1");
    scheduler.put("pods", with(pod("a", "2"), "metadata.annotations.note", "x")).put("pods", pod("b", "2"));
    assert_eq!(scheduler.pass(), "b: 0/1 nodes are available: 1 Insufficient cpu.");
    assert_eq!(scheduler.delete("pods", pod("a", "2")).pass(), "b -> n1");
}

#[test]
fn replicas_spread_over_zones_of_any_size() {
    let mut scheduler = TestScheduler::default();
    for index in 0..300 {
        scheduler.put("nodes", node(&format!("n{index:03}"), if index < 270 { "a" } else { "b" }));
    }
    for index in 0..10 {
        scheduler.put("pods", replica(&format!("p{index}")));
    }
    scheduler.pass();
    let nodes: BTreeSet<&str> = scheduler.decisions.iter().filter_map(|it| it.outcome.node()).collect();
    assert_eq!((nodes.len(), nodes.range("n270"..).count()), (10, 5));
}

#[test]
fn sampling_finds_the_last_free_node() {
    let mut scheduler = TestScheduler::default();
    for index in 0..250 {
        scheduler.put("nodes", node(&format!("n{index}"), "a")).put("pods", pod(&format!("p{index}"), "2"));
    }
    scheduler.pass();
    let nodes: BTreeSet<&str> = scheduler.decisions.iter().filter_map(|it| it.outcome.node()).collect();
    assert_eq!(nodes.len(), 250);
}

#[test]
fn every_kind_of_request_must_fit() {
    let resources = ["example.com/gpu", "hugepages-2Mi", "ephemeral-storage"];
    let mut large = node("n2", "a");
    resources.iter().for_each(|name| large["status"]["allocatable"][name] = "4".into());
    let limited = |name: &str, resource: &str| {
        with(pod(name, "0"), "spec.containers", json!([{"resources": {"limits": {resource: "3"}}}]))
    };
    for resource in resources {
        let mut scheduler = TestScheduler::with_two_nodes();
        scheduler
            .put("nodes", large.clone())
            .put("pods", limited("a", resource))
            .put("pods", limited("b", resource));
        assert_eq!(
            scheduler.pass(),
            format!("a -> n2\nb: 0/2 nodes are available: 2 Insufficient {resource}.")
        );
    }
    let whole = with(pod("p", "1"), "spec.resources.requests.cpu", "3");
    assert!(TestScheduler::with_two_nodes().put("pods", whole).pass().contains("2 Insufficient cpu"));
}

#[test]
fn a_resized_pod_holds_the_larger_size_unless_it_is_infeasible() {
    let fits_beside = |requested: &str, granted: &str, reason: &str| {
        let status = json!({"containerStatuses": [{"name": "c", "allocatedResources": {"cpu": granted}}],
            "conditions": [{"type": "PodResizePending", "reason": reason}]});
        let resized = with(with(pod("a", requested), "spec.nodeName", "n1"), "status", status);
        let mut scheduler = TestScheduler::default();
        scheduler.put("nodes", node("n1", "a")).put("pods", resized).put("pods", pod("p", "1")).pass()
            == "p -> n1"
    };
    assert!(fits_beside("1", "1", "") && fits_beside("9", "1", "Infeasible"));
    assert!(!fits_beside("1", "2", "") && !fits_beside("2", "1", "Deferred"));
}
