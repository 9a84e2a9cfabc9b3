//! Reports the node's step in the expansion of a claim: its new capacity, or why it has not grown.

use xebec_apimachinery::object::Object;
use xebec_client::{Client, Patch};
use xebec_json::{Value, json};
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, status};
use xebec_model::{Condition, condition, persistent_volume};

use crate::pod::volumes::error::VolumeError;

const PENDING: &str = "FileSystemResizePending";
const FAILED: &str = "NodeResizeError";
/// The conditions that end with the expansion.
const RESIZE_CONDITIONS: [&str; 4] = ["Resizing", "ControllerResizeError", PENDING, FAILED];

/// Returns `outcome`, unless only the report has failed.
pub(super) async fn report(
    client: &Client,
    claim: &Object,
    volume: &Object,
    outcome: Result<(), VolumeError>,
) -> Result<(), VolumeError> {
    let size = persistent_volume::spec::CAPACITY.get(volume).text("storage");
    // The patch names the version, so that it cannot overwrite the status of a later expansion.
    let metadata = json!({"resourceVersion": claim.resource_version()});
    let patch = Patch::Merge(json!({"metadata": metadata, "status": status_after(claim, size, &outcome)}));
    let patched = client.patch_subresource(CLAIMS, claim.namespace(), claim.name(), "status", &patch).await;
    outcome.and(patched.map(drop).map_err(VolumeError::Api))
}

pub(super) fn is_pending(claim: &Object) -> bool {
    let state = status::ALLOCATED_RESOURCE_STATUSES.get(claim).text("storage");
    matches!(state, "NodeResizePending" | "NodeResizeInProgress") || condition::find(claim, PENDING).is_some()
}

/// A merge patch of the claim's status.
fn status_after(claim: &Object, size: &str, outcome: &Result<(), VolumeError>) -> Value {
    let without = |kinds: &[&str]| -> Vec<Condition> {
        status::CONDITIONS
            .get(claim)
            .filter(|it| !kinds.contains(&condition::TYPE.get(it)))
            .cloned()
            .collect()
    };
    match outcome {
        Ok(()) => json!({
            "capacity": {"storage": size},
            "allocatedResourceStatuses": {"storage": null},
            "conditions": without(&RESIZE_CONDITIONS),
        }),
        Err(error) => {
            let mut conditions = without(&[FAILED]);
            conditions.push(json!({"type": FAILED, "status": "True", "message": error.to_string()}).into());
            json!({"conditions": conditions})
        }
    }
}
