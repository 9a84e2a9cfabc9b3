//! The steps of a drain: cordoning a node, finding its last copies of replicated volumes, and evicting its pods.

mod plan;

use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, ListParams, Patch};
use xebec_json::{Value, json};
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::{VolumePhase, eviction, node, persistent_volume, pod};
use xebec_volume_records::replicated::copy_selector;
use xebec_volume_records::replication::ReplicatedVolume;

pub use self::plan::{DrainOptions, DrainPlan, plan_drain};
use crate::Session;

/// Cordons or uncordons a node.
pub async fn set_unschedulable(
    session: &Session,
    node: &str,
    is_unschedulable: bool,
) -> Result<(), ApiError> {
    let value = if is_unschedulable { Value::Bool(true) } else { Value::Null };
    let patch = Patch::Merge(json!({"spec": {"unschedulable": value}}));
    session.client.patch(node::KIND, "", node, &patch).await.map(drop)
}

/// Describes a claim whose only current copy is on the node: `claim shop/db, whose copy on node n2 is stale`.
pub async fn find_last_copy(session: &Session, node: &str) -> Result<Option<String>, ApiError> {
    let params = ListParams { label_selector: copy_selector(node), ..ListParams::default() };
    let volumes = session.client.list(persistent_volume::KIND, "", &params).await?.items;
    Ok(volumes.iter().find_map(|volume| describe_last_copy(volume, node)))
}

fn describe_last_copy(volume: &Object, node: &str) -> Option<String> {
    let stored = ReplicatedVolume::from_volume(volume)?;
    let side = stored.side_on(node)?;
    let is_last = stored.record.is_current(side) && !stored.record.is_redundant();
    (is_last && persistent_volume::status::PHASE.is(volume, VolumePhase::Bound)).then(|| {
        format!(
            "claim {}/{}, whose copy on node {} is {}",
            claim_ref::NAMESPACE.get(volume),
            claim_ref::NAME.get(volume),
            stored.member(side.peer()).node,
            stored.state(side.peer())
        )
    })
}

/// Asks once for the eviction of a pod. A disruption budget refuses with `TooManyRequests`.
pub async fn evict(
    session: &Session,
    pod: &Object,
    grace_period_seconds: Option<i64>,
) -> Result<(), ApiError> {
    let metadata = json!({"name": pod.name(), "namespace": pod.namespace()});
    let mut eviction =
        Object::from_typed(&json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata}));
    // By now, its name may be that of its successor on another node.
    eviction::delete_options::preconditions::UID.set(&mut eviction, pod.uid());
    if let Some(seconds) = grace_period_seconds {
        eviction::delete_options::GRACE_PERIOD_SECONDS.set(&mut eviction, seconds);
    }
    session
        .client
        .create_subresource(pod::KIND, pod.namespace(), pod.name(), "eviction", &eviction)
        .await
        .map(drop)
}
