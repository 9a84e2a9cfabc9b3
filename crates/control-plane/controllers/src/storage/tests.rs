//! The storage controllers together, driven only by events, as the leader drives them.

mod attachments;
mod binding;
mod csi_calls;
mod provisioners;
mod replicated;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::*;
use crate::api::garbage_collector::GarbageCollector;
use crate::controller::Controller;
use crate::resources::{EVENTS, NODES};
use crate::tests::TestCluster;

fn settle(cluster: &mut TestCluster) {
    let controllers: Vec<Box<dyn Controller>> = vec![
        Box::new(ClaimBinder),
        Box::new(VolumePhases),
        Box::new(StorageProtection),
        Box::new(EphemeralClaims),
        Box::new(AttachDetach),
        Box::new(AttachedVolumes),
        Box::new(GarbageCollector),
    ];
    cluster.run_by_events(&controllers);
}

/// Two nodes, and no class.
fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}));
    for node in ["n1", "n2"] {
        cluster.put_node(node);
        cluster.edit(NODES, "", node, |node| {
            node.set(&["metadata", "annotations", "xebec.io/local-path-root"], "/data");
        });
    }
    cluster
}

fn merged(mut base: Value, more: &Value) -> Value {
    base.as_object_mut().expect("a map").extend(more.as_object().expect("a map").clone());
    base
}

fn claim_spec(more: &Value) -> Value {
    merged(json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}}), more)
}

fn put_claim(cluster: &mut TestCluster, name: &str, spec: &Value) {
    let metadata = json!({"namespace": "default", "name": name});
    cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": claim_spec(spec)}));
    settle(cluster);
}

fn put_volume(cluster: &mut TestCluster, name: &str, size: &str, spec: &Value) {
    let spec = merged(json!({"accessModes": ["ReadWriteOnce"], "capacity": {"storage": size}}), spec);
    let metadata = json!({"name": name, "labels": {"name": name}});
    cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}));
    settle(cluster);
}

fn put_pod(cluster: &mut TestCluster, name: &str, node: &str, source: &Value) {
    let spec = json!({"nodeName": node, "containers": [{"name": "c", "image": "i"}],
        "volumes": [merged(json!({"name": "v"}), source)]});
    let metadata = json!({"namespace": "default", "name": name});
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}));
    settle(cluster);
}

fn uses(claim: &str) -> Value {
    json!({"persistentVolumeClaim": {"claimName": claim}})
}

fn delete(cluster: &mut TestCluster, resource: &str, name: &str) {
    let is_namespaced = cluster.get(resource, "default", name).is_some();
    cluster.delete(resource, if is_namespaced { "default" } else { "" }, name, None);
    settle(cluster);
}

fn stored_claim(cluster: &TestCluster, name: &str) -> Object {
    cluster.get(VOLUME_CLAIMS, "default", name).expect("the claim exists")
}

/// The phase and the volume of a claim, then the reasons of its events.
fn binding(cluster: &TestCluster, name: &str) -> String {
    let claim = stored_claim(cluster, name);
    let events = cluster.list(EVENTS, None);
    let own = events.iter().filter(|event| event.text(&["involvedObject", "uid"]) == claim.uid());
    let state = [claim.text(&["status", "phase"]), claim.text(&["spec", "volumeName"])];
    let words = state.into_iter().chain(own.map(|event| event.text(&["reason"])));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

fn phase(cluster: &TestCluster, volume: &str) -> String {
    cluster.get(VOLUMES, "", volume).map_or("gone".into(), |volume| volume.text(&["status", "phase"]).into())
}
