//! A pod's identity is stable, and no two pods share it.

use super::*;
use crate::api::garbage_collector::GarbageCollector;
use crate::nodes::node_health::OUT_OF_SERVICE;
use crate::nodes::node_lifecycle::NodeLifecycle;
use crate::nodes::pod_gc::PodGc;
use crate::nodes::taint_eviction::TaintEviction;
use crate::resources::NODES;

#[test]
fn pod_is_named_and_labeled_by_its_ordinal() {
    let cluster = &mut running_cluster(json!({}));
    cluster.edit(PODS, "default", "db-1", |pod| {
        pod.set(&["metadata", "labels", "apps.kubernetes.io/pod-index"], "7")
    });
    settle(cluster);
    let pod = stored(cluster, PODS, "db-1");
    let labels = json!({"app": "db", "controller-revision-hash": cluster.names(CONTROLLER_REVISIONS)[0],
        "statefulset.kubernetes.io/pod-name": "db-1", "apps.kubernetes.io/pod-index": "1"});
    assert_eq!(pod["metadata"]["labels"], labels);
    assert_eq!([&pod["spec"]["hostname"], &pod["spec"]["subdomain"]], ["db-1", "peers"]);
}

#[test]
fn pod_of_a_lost_node_is_replaced_only_when_the_node_is_declared_off() {
    let wait_an_hour = |cluster: &mut TestCluster| {
        cluster.advance(3600);
        cluster.heartbeat_all_except(&["n1"]);
        cluster.reconcile_until_stable(&[&NodeLifecycle, &TaintEviction, &PodGc, &StatefulSet]);
        pod_writes(&cluster.take_log())
    };
    for (taint, writes) in [
        (Some(("maintenance", "NoExecute")), "-0"),
        (Some((OUT_OF_SERVICE, "NoExecute")), "-0 -0 within 0 +0"),
        (Some((OUT_OF_SERVICE, "NoSchedule")), "-0 -0 within 0 +0"),
        (None, "-0 within 0 +0"),
    ] {
        let cluster = &mut running_cluster(json!({}));
        assert_eq!([wait_an_hour(cluster), wait_an_hour(cluster)], ["", ""]);
        match taint {
            Some((key, effect)) => cluster.edit(NODES, "", "n1", |node| {
                node.set(&["spec", "taints"], json!([{"key": key, "effect": effect}]));
            }),
            None => cluster.delete(NODES, "", "n1", None),
        }
        assert_eq!(wait_an_hour(cluster), writes, "{taint:?}");
    }
}

#[test]
fn new_set_adopts_orphans_without_a_restart() {
    let cluster = &mut running_cluster(json!({}));
    cluster.delete_with_policy(STATEFUL_SETS, "default", "db", None, Some("orphan"));
    cluster.run_controllers(&[&StatefulSet, &GarbageCollector]);
    let set = cluster.put(manifest(json!({})));
    assert_eq!(settle(cluster), "");
    assert_eq!(cluster.owned_by(set.uid()).len(), 4, "three pods and their revision");
}

#[test]
fn released_pod_keeps_its_name_until_it_is_deleted() {
    let cluster = &mut running_cluster(json!({}));
    cluster.edit(PODS, "default", "db-1", |pod| pod.set(&["metadata", "labels", "app"], "debug"));
    reconcile_once(cluster);
    let warning = "pod db-1 already exists and does not belong to this StatefulSet";
    assert_eq!(events(cluster), [warning]);
    cluster.delete(PODS, "default", "db-1", None);
    cluster.run_by_events(&[Box::new(StatefulSet)]);
    assert_eq!(stored(cluster, PODS, "db-1")["metadata"]["labels"]["app"], "db");
}

#[test]
fn invalid_stored_sets_create_no_pods_and_one_revision() {
    for fields in [
        json!({"selector": null}),
        json!({"selector": {"matchLabels": {"app": "other"}}}),
        json!({"template": null, "volumeClaimTemplates": [{}]}),
        json!({"replicas": -1, "ordinals": {"start": -5}, "podManagementPolicy": "Parallel"}),
    ] {
        let cluster = &mut new_cluster(fields.clone());
        (0..5).for_each(|_| drop(reconcile_once(cluster)));
        assert_eq!([PODS, CONTROLLER_REVISIONS].map(|kind| cluster.names(kind).len()), [0, 1], "{fields}");
    }
}
