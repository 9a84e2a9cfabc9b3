//! Who may change the record of a replicated volume, and how.

use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_volume_records::replication::{CopyMember, CopySide, REPLICATION, ReplicatedVolume};

use super::{node, refusal};
use crate::tests::{TestServer, api, object, target};

/// A volume with its primary on `n1`, and its other copy on `n2`.
async fn create_volume(api: &TestServer) -> Object {
    let mut volume = object(json!({"metadata": {"name": "v"},
        "spec": {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}}));
    let mut stored = ReplicatedVolume::new(CopyMember::new("n1", "/v"), CopyMember::new("n2", "/v"));
    stored.record = stored.record.with_only_copy(CopySide::First);
    stored.set(&mut volume);
    api.create("persistentvolumes", volume).await
}

fn edited(volume: &Object, change: impl FnOnce(&mut ReplicatedVolume)) -> Object {
    let mut stored = ReplicatedVolume::from_volume(volume).expect("it is replicated");
    change(&mut stored);
    let mut changed = volume.clone();
    stored.set(&mut changed);
    changed
}

#[tokio::test]
async fn a_node_commits_only_for_its_own_copy_and_only_once_for_a_version() {
    let api = api().await;
    let volume = create_volume(&api).await;
    let target = target("persistentvolumes", "v");
    let update = async |name, changed| api.0.update(&node(name), &target, changed).await;
    let more = "change more of a volume than the state of its copy";
    let takes_over = edited(&volume, |it| it.record = it.record.with_only_copy(CopySide::Second));
    assert_eq!(refusal(update("n2", takes_over).await), more);
    let speaks_for_peer = edited(&volume, |it| it.member_mut(CopySide::First).port = 1);
    assert_eq!(refusal(update("n2", speaks_for_peer).await), more);

    let unchanged = edited(&volume, |_| {});
    assert_ne!(refusal(update("n3", unchanged.clone()).await), "");
    let committed = update("n2", unchanged.clone()).await.expect("it is committed");
    assert_ne!(committed.resource_version(), volume.resource_version());
    assert_eq!(update("n1", unchanged).await.expect_err("it comes too late").reason, Reason::Conflict);
}

#[tokio::test]
async fn no_manifest_brings_an_earlier_record_back() {
    let api = api().await;
    let first = create_volume(&api).await;
    assert!(!ReplicatedVolume::from_volume(&first).expect("it is replicated").record.is_primary_alone());
    let target = target("persistentvolumes", "v");
    let founded = edited(&first, |it| it.record = it.record.with_only_copy(CopySide::First));
    let second = api.0.update(&node("n1"), &target, founded).await.expect("it is committed");

    for part in [target.clone(), target.clone().subresource("status")] {
        for value in [first.annotation(REPLICATION), None] {
            let patched = api.patch(&part, json!({"metadata": {"annotations": {REPLICATION: value}}})).await;
            assert_eq!(patched.annotation(REPLICATION), second.annotation(REPLICATION));
        }
    }
}
