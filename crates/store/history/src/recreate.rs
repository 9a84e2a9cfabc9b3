//! Prepares a deleted object for being created again, and says what that does or does not bring back.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{ANNOTATIONS, OWNER_REFERENCES};
use xebec_model::storage::{SELECTED_NODE, is_ephemeral_claim};
use xebec_model::{persistent_volume, persistent_volume_claim, pod, secret};
use xebec_state::{Key, State};
use xebec_volume_records::lineage::{LINEAGE, Lineage};
use xebec_volume_records::local_path::{EARLIER_BACKUP, EARLIER_CLAIM, NO_BACKUP};
use xebec_volume_records::volume_restore::source_backup;

use crate::capture::namespace_uid;
use crate::deletions::Deletion;
use crate::record::{CLAIMS, NAMESPACES, VOLUMES};
use crate::without_server_fields;

pub(crate) const DEFINITIONS: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// The annotations by which controllers bind a claim.
const BINDING_PREFIXES: [&str; 3] =
    ["pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner"];

/// Where the folder of a deleted claim is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimFolder {
    /// The node's name.
    pub node: String,
    /// False if the node does not answer, and only should have it.
    pub is_confirmed: bool,
}

/// What is left of a deleted object, beside its last form.
pub struct Remains<'a> {
    /// What its records say.
    pub deletion: Option<&'a Deletion>,
    /// The kept folder of a claim.
    pub folder: Option<&'a ClaimFolder>,
    /// The ID of a claim's newest backup.
    pub backup: Option<&'a str>,
    /// See [`crate::sealed_secrets::sealed_since`].
    pub sealed_since: Timestamp,
}

impl Remains<'_> {
    /// Whether the object was in another namespace than the one that has this name now, if any does.
    pub(crate) fn is_from_earlier_namespace(&self, state: &State, key: &Key) -> bool {
        self.deletion.is_some_and(|it| namespace_uid(state, &key.namespace) != Some(&it.namespace_uid))
    }
}

/// Whether a controller makes up for the deletion of this object. It can create a claim or a Secret again, but
/// not its data, or the key that it once generated.
#[must_use]
pub fn is_replaced_by_controller(deleted: &Object) -> bool {
    let is_lasting_claim =
        deleted.kind() == persistent_volume_claim::KIND.name && !is_ephemeral_claim(deleted);
    let has_data = is_lasting_claim || (deleted.api_version(), deleted.kind()) == ("v1", secret::KIND.name);
    deleted.controller_uid().is_some() && !has_data
}

/// The uid under which the data of a deleted claim is kept. One from an undo may have been deleted before it got that.
#[must_use]
pub fn data_owner_uid(claim: &Object) -> Option<&str> {
    let was_bound = persistent_volume_claim::spec::VOLUME_NAME.non_empty(claim).is_some();
    claim.annotation(EARLIER_CLAIM).or(was_bound.then(|| claim.uid()))
}

/// The body of the create request, and the warnings.
pub(crate) fn prepare(
    state: &State,
    resource: &str,
    deleted: &Object,
    remains: &Remains<'_>,
) -> (Object, Vec<String>) {
    let mut object = without_server_fields(deleted);
    let warning = match resource {
        CLAIMS => rebind_claim(state, &mut object, deleted, remains),
        "pods" => {
            pod::spec::NODE_NAME.remove(&mut object);
            pod::spec::EPHEMERAL_CONTAINERS.remove(&mut object);
            Some("it is scheduled anew, without its files and logs".to_owned())
        }
        VOLUMES => {
            // Keep only the claim's name. A volume with the uid of a deleted claim would be reclaimed at once.
            persistent_volume::spec::claim_ref::UID.remove(&mut object);
            persistent_volume::spec::claim_ref::RESOURCE_VERSION.remove(&mut object);
            Some("its data is there only if the storage has kept it".to_owned())
        }
        DEFINITIONS => Some("its objects need an undo of their own".to_owned()),
        NAMESPACES => {
            Some("it is a new namespace; --earlier-namespaces reaches the history of the old one".to_owned())
        }
        "serviceaccounts" => Some("its earlier tokens stay invalid".to_owned()),
        "batch/jobs" => Some("it runs again".to_owned()),
        _ => None,
    };
    // Remove its owners. If one is gone, the garbage collector would delete the object again.
    let ownerless = OWNER_REFERENCES.remove(&mut object).map(|_| "it no longer has an owner".to_owned());
    (object, warning.into_iter().chain(ownerless).collect())
}

fn rebind_claim(
    state: &State,
    claim: &mut Object,
    deleted: &Object,
    remains: &Remains<'_>,
) -> Option<String> {
    let keys: Vec<String> = claim.annotations().map(|(key, _)| key.to_owned()).collect();
    for key in keys.iter().filter(|key| BINDING_PREFIXES.iter().any(|prefix| key.starts_with(prefix))) {
        ANNOTATIONS.remove_key(claim, key);
    }
    ANNOTATIONS.remove_key(claim, EARLIER_BACKUP);
    let data_owner = data_owner_uid(deleted)?;
    // Without the annotation, the earlier claim counts as the origin.
    if deleted.annotation(LINEAGE).is_some() {
        Lineage::from_claim(deleted).successor().set(claim);
    }
    ANNOTATIONS.insert(claim, EARLIER_CLAIM, data_owner);
    let volume = persistent_volume_claim::spec::VOLUME_NAME.get(claim).to_owned();
    if let Some((.., entry)) = state.find(VOLUMES, ("", &volume))
        && let Ok(stored) = Object::from_json(&entry.value)
        && persistent_volume::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.text(&stored) == "Retain"
    {
        return Some(if persistent_volume::spec::claim_ref::UID.get(&stored) == data_owner {
            format!("its data comes back: its volume {volume} was retained")
        } else {
            format!("its volume {volume} was retained: it binds unless that is reserved for another claim")
        });
    }
    persistent_volume_claim::spec::VOLUME_NAME.remove(claim);
    let Some(ClaimFolder { node, is_confirmed }) = remains.folder else {
        return Some(fill_or_hold(claim, remains.backup));
    };
    ANNOTATIONS.insert(claim, SELECTED_NODE, node.as_str());
    Some(if *is_confirmed {
        format!("its data comes back: node {node} has kept it")
    } else {
        format!(
            "node {node} does not answer: its data comes back if that has kept it, and its pods wait until then"
        )
    })
}

/// For a claim whose data no node has kept. Returns the warning.
fn fill_or_hold(claim: &mut Object, newest_backup: Option<&str>) -> String {
    let (backup, warning) = match (newest_backup, source_backup(claim)) {
        (Some(id), _) => (
            id,
            format!(
                "its folder is gone: it is filled from its newest backup {id:.8}, and lacks later writes"
            ),
        ),
        (None, Some(source)) => {
            (source, format!("its data does not come back: it is filled from backup {source:?} again"))
        }
        (None, None) => {
            let command =
                format!("xctl annotate -n {} pvc/{} {EARLIER_CLAIM}-", claim.namespace(), claim.name());
            let warning = format!(
                "its data does not come back, and no backup is known: its pods wait until `{command}` starts it empty"
            );
            (NO_BACKUP, warning)
        }
    };
    let backup = backup.to_owned();
    ANNOTATIONS.insert(claim, EARLIER_BACKUP, backup);
    warning
}
