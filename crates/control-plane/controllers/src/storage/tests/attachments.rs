//! Attaching and detaching CSI volumes.

use super::*;
use crate::nodes::node_health::OUT_OF_SERVICE;
use crate::resources::{PODS, VOLUME_ATTACHMENTS};

const UNIQUE_NAME: &str = "kubernetes.io/csi/d^h";

/// A pod on `n1` with a CSI volume, which that node has mounted.
fn mounted_on_n1(mode: &str) -> TestCluster {
    let mut cluster = cluster();
    put_volume(
        &mut cluster,
        "v",
        "2Gi",
        &json!({"accessModes": [mode], "csi": {"driver": "d", "volumeHandle": "h"}}),
    );
    put_claim(&mut cluster, "data", &json!({"accessModes": [mode]}));
    put_pod(&mut cluster, "first", "n1", &uses("data"));
    cluster
        .edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "volumesInUse"], json!([UNIQUE_NAME])));
    cluster
}

fn attached_nodes(cluster: &TestCluster) -> Vec<String> {
    let attachments = cluster.list(VOLUME_ATTACHMENTS, None);
    let mut nodes: Vec<String> = attachments.iter().map(|it| it.text(&["spec", "nodeName"]).into()).collect();
    nodes.sort();
    nodes
}

#[test]
fn an_attachment_has_the_name_that_nodes_compute_and_shows_in_the_node() {
    let mut cluster = mounted_on_n1("ReadWriteOnce");
    // printf hdn1 | sha256sum
    let name = "csi-8e3bb36fda804646cae96ea9b03b4b77d9b692e45ea0ddda23cccc30a6b1c3fe";
    cluster.edit_unchecked(VOLUME_ATTACHMENTS, "", name, |it| it.set(&["status", "attached"], true));
    settle(&mut cluster);
    let listed =
        |cluster: &TestCluster| cluster.get(NODES, "", "n1")?.get(&["status", "volumesAttached"]).cloned();
    assert_eq!(listed(&cluster), Some(json!([{"name": UNIQUE_NAME, "devicePath": ""}])));
    cluster.edit_unchecked(NODES, "", "n1", |node| drop(node.remove(&["status", "volumesInUse"])));
    delete(&mut cluster, PODS, "first");
    assert_eq!(listed(&cluster), None);
}

#[test]
fn a_volume_moves_only_when_its_node_cannot_write_any_more() {
    let releases: [fn(&mut TestCluster); 3] = [
        |cluster| {
            cluster.edit_unchecked(NODES, "", "n1", |node| drop(node.remove(&["status", "volumesInUse"])))
        },
        |cluster| cluster.delete(NODES, "", "n1", None),
        |cluster| {
            let taints = json!([{"key": OUT_OF_SERVICE, "effect": "NoExecute"}]);
            cluster.edit(NODES, "", "n1", |node| node.set(&["spec", "taints"], taints));
        },
    ];
    for release in releases {
        let mut cluster = mounted_on_n1("ReadWriteOnce");
        let silent = json!([{"type": "Ready", "status": "Unknown"}]);
        cluster.edit_unchecked(NODES, "", "n1", |node| node.set(&["status", "conditions"], silent));
        cluster.delete(PODS, "default", "first", Some(0));
        put_pod(&mut cluster, "second", "n2", &uses("data"));
        assert_eq!(attached_nodes(&cluster), ["n1"]);
        release(&mut cluster);
        settle(&mut cluster);
        assert_eq!(attached_nodes(&cluster), ["n2"]);
    }
}

#[test]
fn a_fenced_node_gives_up_only_the_volumes_of_stateful_sets() {
    for (owner, expected) in [("StatefulSet", "n2"), ("ReplicaSet", "n1")] {
        let mut cluster = mounted_on_n1("ReadWriteOnce");
        cluster.edit_unchecked(NODES, "", "n1", |node| {
            node.set(&["status", "conditions"], json!([{"type": "Ready", "status": "Unknown"}]));
            node.set(
                &["spec", "taints"],
                json!([{"key": xebec_model::fencing::FENCED, "effect": "NoSchedule"}]),
            );
        });
        put_pod(&mut cluster, "second", "n2", &uses("data"));
        let metadata = json!({"namespace": "default", "name": "db"});
        let set =
            cluster.put(json!({"apiVersion": "apps/v1", "kind": owner, "metadata": metadata, "spec": {}}));
        cluster.edit_unchecked(PODS, "default", "second", |pod| {
            pod.set(&["metadata", "ownerReferences"], vec![crate::owner::controller_reference(&set)]);
        });
        settle(&mut cluster);
        assert_eq!(attached_nodes(&cluster), ["n1"], "a pod on n1 still has it");
        cluster.delete(PODS, "default", "first", Some(0));
        settle(&mut cluster);
        assert_eq!(attached_nodes(&cluster), [expected], "{owner}");
    }
}

#[test]
fn a_shared_volume_is_attached_to_each_node_unless_its_driver_attaches_nothing() {
    let mut cluster = mounted_on_n1("ReadWriteMany");
    put_pod(&mut cluster, "second", "n2", &uses("data"));
    assert_eq!(attached_nodes(&cluster), ["n1", "n2"]);
    cluster.put(json!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "d"},
        "spec": {"attachRequired": false}}));
    settle(&mut cluster);
    assert_eq!(attached_nodes(&cluster), ["n1"], "n1 has it mounted");
}

#[test]
fn attachments_of_others_are_left_alone() {
    let mut cluster = mounted_on_n1("ReadWriteOnce");
    cluster.put(
        json!({"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment", "metadata": {"name": "mine"},
        "spec": {"attacher": "d", "nodeName": "n2", "source": {"persistentVolumeName": "v"}}}),
    );
    settle(&mut cluster);
    assert_eq!(attached_nodes(&cluster), ["n1", "n2"]);
}
