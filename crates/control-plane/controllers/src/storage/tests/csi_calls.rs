//! The calls to the CSI driver `d.io`, whose answers each test gives.

mod lifecycle;
mod new_volumes;

use super::*;
use crate::csi::*;
use crate::resources::{STORAGE_CLASSES, VOLUME_ATTACHMENTS};

const FULL: DriverCapabilities = DriverCapabilities {
    has_topology: true,
    creates: true,
    clones: true,
    modifies: true,
    publishes: true,
    publishes_read_only: true,
    counts_writers: true,
    expands: true,
    expands_on_node: true,
};
const GIB: i64 = 1 << 30;

impl CsiView for TestCluster {
    fn find(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.get(resource, namespace, name)
    }

    fn keys(&self, resource: &str, namespace: Option<&str>) -> Vec<ObjectKey> {
        object_keys(resource, &self.list(resource, namespace))
    }

    fn has_attachment(&self, volume: &str) -> bool {
        !self.linked(&StorageLink::AttachmentsOfVolume(volume.into())).is_empty()
    }

    fn clones_of(&self, source: &ObjectKey) -> Vec<Object> {
        self.list(&source.resource, Some(&source.namespace))
    }
}

fn put_storage(cluster: &mut TestCluster, kind: &str, name: &str, fields: &Value) {
    cluster.put(merged(
        json!({"apiVersion": "storage.k8s.io/v1", "kind": kind, "metadata": {"name": name}}),
        fields,
    ));
}

/// The driver runs on `n1` in zone `a` and on `n2` in zone `b`. The claim `data` has its class.
fn with_claim(class: &Value, claim: &Value) -> TestCluster {
    let mut cluster = cluster();
    let metadata = json!({"name": "d.io", "annotations": {"xebec.io/controller-calls": "true"}});
    put_storage(&mut cluster, "CSIDriver", "d.io", &json!({"metadata": metadata, "spec": {}}));
    for (node, zone) in [("n1", "a"), ("n2", "b")] {
        cluster.edit(NODES, "", node, |node| node.set(&["metadata", "labels", "zone"], zone));
        let entry = json!({"name": "d.io", "nodeID": format!("id-{node}"), "topologyKeys": ["zone"]});
        put_storage(&mut cluster, "CSINode", node, &json!({"spec": {"drivers": [entry]}}));
    }
    put_storage(&mut cluster, "StorageClass", "fast", &merged(json!({"provisioner": "d.io"}), class));
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "default", "name": "data"},
        "data": {"key": "c2VjcmV0"}}),
    );
    put_claim(&mut cluster, "data", &merged(json!({"storageClassName": "fast"}), claim));
    cluster
}

/// Makes the writes that need no driver, and returns the task that is due then.
fn next_task(cluster: &mut TestCluster) -> Option<CsiTask> {
    settle(cluster);
    let keys =
        [VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES].map(|resource| CsiView::keys(cluster, resource, None));
    let work = keys.concat().iter().find_map(|key| csi::find_work(cluster, key))?;
    match work {
        CsiWork::Task(task) => Some(*task),
        CsiWork::Writes(plan) => {
            cluster.apply(&plan).expect("the plan applies");
            next_task(cluster)
        }
    }
}

/// Makes the writes before the call, and returns that.
fn begin(
    cluster: &mut TestCluster,
    task: &CsiTask,
    driver: DriverCapabilities,
) -> Option<(CsiRequest, CallSecrets)> {
    let nodes = task.nodes(cluster).expect("a node has the driver");
    let prepared = task.prepare(cluster, &nodes[0], driver, cluster.now).expect("the call is possible");
    cluster.apply(&prepared.writes).expect("the plan applies");
    prepared.call
}

fn end(cluster: &mut TestCluster, task: &CsiTask, outcome: Result<CsiAnswer, CallFailure>) {
    let plan = task.conclude(cluster, outcome, cluster.now);
    cluster.apply(&plan).expect("the plan applies");
    settle(cluster);
}

/// Answers the call that is due, and returns its request.
fn answer(cluster: &mut TestCluster, outcome: Result<CsiAnswer, CallFailure>) -> CsiRequest {
    let task = next_task(cluster).expect("a call is due");
    let (request, _) = begin(cluster, &task, FULL).expect("the driver is called");
    end(cluster, &task, outcome);
    request
}

fn zone(name: &str) -> StringMap {
    [("zone".into(), name.into())].into()
}

/// A volume in the zone of `n2`.
fn created() -> CsiAnswer {
    let topologies = vec![zone("b")];
    CsiAnswer::Created(CreatedVolume {
        volume_id: "h".into(),
        capacity_bytes: 2 * GIB,
        topologies,
        ..Default::default()
    })
}

fn failure(kind: FailureKind) -> CallFailure {
    CallFailure { kind, code: Some(8), message: "no luck".into() }
}

/// The claim `data`, bound. Also returns the name of its volume.
fn provisioned() -> (TestCluster, String) {
    let mut cluster = with_claim(&json!({"allowVolumeExpansion": true}), &json!({}));
    answer(&mut cluster, Ok(created()));
    assert_eq!(next_task(&mut cluster), None);
    let volume = stored_claim(&cluster, "data").text(&["spec", "volumeName"]).to_owned();
    (cluster, volume)
}
