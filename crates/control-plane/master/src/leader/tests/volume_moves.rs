//! Moves of volumes that end before any node is asked.

use std::time::Duration;

use xebec_json::json;
use xebec_volume_records::volume_move::MOVE_TO;

use super::{TestCluster, leading};

#[tokio::test(start_paused = true)]
async fn a_refused_move_has_its_event_also_when_writes_are_slow() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.settle().await;
    cluster.store.set_latency(Duration::from_secs(1));
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": "v", "annotations": {MOVE_TO: "n2"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "hostPath": {"path": "/data"}}});
    cluster.create_json(volume).await;
    tokio::time::sleep(Duration::from_secs(60)).await;

    assert_eq!(cluster.list("persistentvolumes", "")[0].annotation(MOVE_TO), None);
    let events = cluster.list("events", "default");
    let messages = Vec::from_iter(events.iter().map(|event| event.text(&["message"])));
    assert_eq!(messages, ["The volume does not move to node n2: only volumes of the built-in classes move"]);
    cluster.shutdown().await;
}
