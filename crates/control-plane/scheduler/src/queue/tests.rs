//! Which changes make a waiting pod be tried again, and when.

use xebec_json::{Value, json};

use super::*;
use crate::tests::{TestScheduler, node, pod, schedule, with};

const NO_CPU: &str = "p: 0/2 nodes are available: 2 Insufficient cpu.";

/// Both nodes are full, and the pod `p` waits.
fn full_cluster() -> TestScheduler {
    let mut scheduler = TestScheduler::with_two_nodes();
    for (name, node) in [("a", "n1"), ("b", "n2")] {
        scheduler.put("pods", with(pod(name, "2"), "spec.nodeName", node));
    }
    assert_eq!(scheduler.put("pods", pod("p", "1")).pass(), NO_CPU);
    scheduler
}

#[test]
fn changes_that_free_no_room_wake_no_pod() {
    let mut scheduler = full_cluster();
    scheduler
        .put("pods", with(with(pod("a", "2"), "spec.nodeName", "n1"), "status.phase", "Running"))
        .put("pods", with(pod("p", "1"), "status.conditions", json!([{"type": "PodScheduled"}])))
        .put("nodes", with(node("n1", "a"), "status.conditions", json!([{"type": "Ready"}])))
        .put("namespaces", json!({"metadata": {"name": "new"}}))
        .put("pods", pod("small", "0"));
    assert_eq!(scheduler.pass(), "small -> n1");
    assert_eq!(scheduler.put("pods", with(pod("small", "0"), "spec.nodeName", "n1")).pass(), "");
}

#[test]
fn room_from_any_source_wakes_the_pod() {
    let on_n2 = |cpu| with(pod("b", cpu), "spec.nodeName", "n2");
    assert_eq!(full_cluster().delete("pods", on_n2("2")).pass(), "p -> n2");
    assert_eq!(full_cluster().put("pods", with(on_n2("2"), "status.phase", "Failed")).pass(), "p -> n2");
    assert_eq!(full_cluster().put("pods", on_n2("1")).pass(), "p -> n2");
    assert_eq!(full_cluster().put("nodes", node("n3", "a")).pass(), "p -> n3");
    assert_eq!(full_cluster().put("pods", pod("p", "0")).pass(), "p -> n1");
}

#[test]
fn a_pod_with_affinity_waits_for_a_pod_with_the_label() {
    let terms = json!([{"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "host"}]);
    let path = "spec.affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution";
    let running = |app| with(with(pod(app, "0"), "spec.nodeName", "n2"), "metadata.labels.app", app);
    let mut scheduler = TestScheduler::with_two_nodes();
    assert!(scheduler.put("pods", with(pod("p", "0"), path, terms)).pass().contains("pod affinity"));
    assert_eq!(scheduler.put("pods", running("web")).pass(), "");
    assert_eq!(scheduler.put("pods", running("db")).pass(), "p -> n2");
}

#[test]
fn a_gated_pod_is_placed_once_its_last_gate_is_removed() {
    let gated = |gates: &[&str]| {
        let gates: Vec<_> = gates.iter().map(|name| json!({"name": name})).collect();
        with(pod("p", "1"), "spec.schedulingGates", gates)
    };
    let mut scheduler = TestScheduler::with_two_nodes();
    assert_eq!(scheduler.put("pods", gated(&["quota", "review"])).pass(), "");
    assert_eq!(scheduler.put("pods", gated(&["review"])).pass(), "");
    assert_eq!(scheduler.put("pods", gated(&[])).pass(), "p -> n1");
}

#[test]
fn a_pod_is_left_alone_until_its_status_settles_each_claim_from_a_template() {
    let entries = json!([{"name": "gpu", "resourceClaimTemplateName": "large"}]);
    let waiting = with(pod("p", "1"), "spec.resourceClaims", entries);
    let settled = |status: Value| with(waiting.clone(), "status.resourceClaimStatuses", json!([status]));
    let mut scheduler = TestScheduler::with_two_nodes();
    assert_eq!(scheduler.put("pods", waiting.clone()).pass(), "");

    let generated = settled(json!({"name": "gpu", "resourceClaimName": "p-gpu"}));
    assert!(scheduler.put("pods", generated).pass().contains(r#"ResourceClaim "default/p-gpu""#));

    let not_needed = settled(json!({"name": "gpu"}));
    assert_eq!(scheduler.put("pods", not_needed).pass(), "p -> n1");
}

#[test]
fn the_back_off_doubles_up_to_a_limit() {
    let mut scheduler = full_cluster();
    let mut delays_ms = Vec::new();
    for _ in 0..9 {
        scheduler.queue.wake_all();
        assert_eq!(scheduler.pass_after(Duration::ZERO), "");
        let delay = scheduler.queue.next_due().expect("the pod backs off") - scheduler.now;
        assert_eq!(scheduler.pass_after(delay), NO_CPU);
        delays_ms.push(delay.as_millis());
    }
    assert_eq!(delays_ms, [25, 50, 100, 200, 400, 800, 1600, 2000, 2000]);
}

#[test]
fn a_pod_in_flight_misses_no_event_and_retries_a_failed_write() {
    for (event, is_written, is_retried) in [
        (ClusterEvent::PodLeft, true, true),
        (ClusterEvent::Storage, false, true),
        (ClusterEvent::Storage, true, false),
    ] {
        let TestScheduler { mut cache, mut queue, now, .. } = full_cluster();
        queue.wake_all();
        queue.end_backoffs(now * 2);
        let decision = schedule(&mut cache, queue.pop().as_slice(), &|_| Vec::new()).remove(0);
        queue.record(&decision, now * 2);
        queue.wake(&event);
        queue.end_backoffs(now * 3);
        assert!(queue.pop().is_none(), "a pod has one attempt at a time");
        queue.finish(&decision.pod, is_written);
        queue.end_backoffs(now * 3);
        assert_eq!(queue.pop().is_some(), is_retried, "{event:?}");
    }
}

#[test]
fn a_deleted_pod_leaves_nothing_behind() {
    let mut scheduler = full_cluster();
    let queue = &scheduler.delete("pods", pod("p", "1")).queue;
    assert!(queue.pods.is_empty() && queue.backing_off.is_empty() && queue.subscribers.is_empty());
    assert!(queue.ready.is_empty(), "{queue:?}");
}
