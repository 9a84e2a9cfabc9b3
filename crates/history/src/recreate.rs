//! Prepares a deleted object for being created again, and says what that does not bring back.

use xebec_api::object::Object;
use xebec_model::object::metadata::{ANNOTATIONS, OWNER_REFERENCES};
use xebec_model::{persistent_volume, persistent_volume_claim, pod};
use xebec_state::State;

use crate::record::NAMESPACES;
use crate::without_server_fields;

pub(crate) const CLAIMS: &str = "persistentvolumeclaims";
pub(crate) const VOLUMES: &str = "persistentvolumes";
pub(crate) const DEFINITIONS: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// The annotations by which controllers bind a claim.
const BINDING_PREFIXES: [&str; 3] =
    ["pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner"];

/// The body of the create request, and the warnings.
pub(crate) fn prepare(state: &State, resource: &str, deleted: &Object) -> (Object, Vec<String>) {
    let mut object = without_server_fields(deleted);
    let warning = match resource {
        CLAIMS => unbind_claim(state, &mut object),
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
        "apps/statefulsets" => Some("its pods find their data only if their claims still exist".to_owned()),
        _ => None,
    };
    // Remove its owners. If one is gone, the garbage collector would delete the object again.
    let ownerless = OWNER_REFERENCES.remove(&mut object).map(|_| "it no longer has an owner".to_owned());
    (object, warning.into_iter().chain(ownerless).collect())
}

fn unbind_claim(state: &State, claim: &mut Object) -> Option<String> {
    let keys: Vec<String> = claim.annotations().map(|(key, _)| key.to_owned()).collect();
    for key in keys.iter().filter(|key| BINDING_PREFIXES.iter().any(|prefix| key.starts_with(prefix))) {
        ANNOTATIONS.remove_key(claim, key);
    }
    let volume = persistent_volume_claim::spec::VOLUME_NAME.non_empty(claim)?.to_owned();
    let stored =
        state.find(VOLUMES, ("", &volume)).and_then(|(.., entry)| Object::from_json(&entry.value).ok());
    if stored
        .is_some_and(|it| persistent_volume::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.text(&it) == "Retain")
    {
        return Some(format!(
            "its volume {volume} was kept: it binds once spec.claimRef.uid is removed from that"
        ));
    }
    persistent_volume_claim::spec::VOLUME_NAME.remove(claim);
    Some(format!("its data does not come back: it gets a new volume in place of {volume}"))
}
