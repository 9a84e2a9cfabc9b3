//! Keeps a claim that is being cloned. Its volume must not be deleted while a driver copies it, and a repeated
//! `CreateVolume` needs it too.

use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume_claim as pvc;

use super::{CsiView, CsiWork, update_work, with_finalizer};
use crate::controller::ObjectKey;
use crate::finalizers::has_finalizer;
use crate::plan::Plan;
use crate::resources::VOLUME_CLAIMS;

const FINALIZER: &str = "provisioner.storage.kubernetes.io/cloning-protection";

/// The key of the claim that `clone` names as its source.
#[must_use]
pub fn key(clone: &Object) -> Option<ObjectKey> {
    (pvc::spec::data_source_ref::KIND.get(clone) == "PersistentVolumeClaim").then(|| {
        ObjectKey::new(VOLUME_CLAIMS, clone.namespace(), pvc::spec::data_source_ref::NAME.get(clone))
    })
}

pub(super) fn protect(view: &dyn CsiView, clone: &Object, plan: &mut Plan) {
    if let Some(source) = key(clone).and_then(|key| view.find(VOLUME_CLAIMS, &key.namespace, &key.name)) {
        plan.update(&source, with_finalizer(&source, FINALIZER, true));
    }
}

pub(super) fn is_protected(source: &Object) -> bool {
    has_finalizer(source, FINALIZER)
}

/// Ends the protection once every clone is bound or gone, as the driver's sidecars would.
pub(super) fn find_work(view: &dyn CsiView, source: &Object) -> Option<CsiWork> {
    is_protected(source).then_some(())?;
    let source_key = ObjectKey::from_object(VOLUME_CLAIMS, source);
    let is_waiting = |clone: &Object| {
        key(clone).as_ref() == Some(&source_key) && pvc::spec::VOLUME_NAME.get(clone).is_empty()
    };
    let has_waiting_clone = view.clones_of(&source_key).iter().any(is_waiting);
    update_work(source, with_finalizer(source, FINALIZER, has_waiting_clone))
}
