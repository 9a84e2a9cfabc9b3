//! Plans the calls to the controller service of CSI drivers that run without their sidecars.
//!
//! ```text
//!   find_work ─► task ─► nodes ─► capabilities ─► prepare ─► writes ─► call ─► conclude ─► writes
//!                                    (leader)                        (leader)
//! ```
//!
//! A driver must accept a call twice, and a finalizer keeps each object until the answer is stored. So a task may
//! be interrupted anywhere. Finalizers, annotations and events are those of the sidecars, which can take over.

mod attach;
mod call;
mod class_parameters;
pub mod clone_source;
mod create;
mod delete;
mod expand;
mod placement;
mod secrets;
mod task;

use xebec_apimachinery::object::Object;

pub use self::call::{
    AccessMode, CallFailure, CreatedVolume, CsiAnswer, CsiRequest, DriverCapabilities, FailureKind,
    NewVolume, StringMap, VolumeAccess,
};
pub use self::secrets::CallSecrets;
pub use self::task::{CsiTask, PreparedCall};
use super::{attached_volume_key, claim_key};
use crate::controller::ObjectKey;
use crate::finalizers;
use crate::plan::Plan;
use crate::resources::{CSI_DRIVERS, STORAGE_CLASSES, VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES};

/// The annotation of a CSIDriver whose controller service the leader calls, with the value `true`.
const CONTROLLER_CALLS: &str = "xebec.io/controller-calls";
/// The author of writes and events.
pub const COMPONENT: &str = "csi-controller";
/// The resources whose changes [`affected_keys`] must see.
pub const WATCHED_RESOURCES: [&str; 5] =
    [CSI_DRIVERS, STORAGE_CLASSES, VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES];

/// Read access to the newest objects. A task reads them again after each wait.
pub trait CsiView {
    /// Returns one object.
    fn find(&self, resource: &str, namespace: &str, name: &str) -> Option<Object>;

    /// The keys of the objects in a namespace, or of all, in their order. Decodes nothing.
    fn keys(&self, resource: &str, namespace: Option<&str>) -> Vec<ObjectKey>;

    /// Whether a VolumeAttachment names this volume.
    fn has_attachment(&self, volume: &str) -> bool;

    /// The claims that name this claim as their [source](clone_source::key), and perhaps others.
    fn clones_of(&self, source: &ObjectKey) -> Vec<Object>;
}

/// What an object needs next.
pub enum CsiWork {
    /// Writes that need no driver.
    Writes(Plan),
    /// A call.
    Task(Box<CsiTask>),
}

/// The keys to look at after `object` has changed or was deleted.
pub fn affected_keys(view: &dyn CsiView, resource: &str, object: &Object) -> Vec<ObjectKey> {
    let related = match resource {
        CSI_DRIVERS => {
            return [VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES].map(|all| view.keys(all, None)).concat();
        }
        VOLUME_ATTACHMENTS => attached_volume_key(object),
        STORAGE_CLASSES => return view.keys(VOLUME_CLAIMS, None),
        VOLUME_CLAIMS => clone_source::key(object),
        VOLUMES => Some(claim_key(object)),
        _ => None,
    };
    related.into_iter().chain([ObjectKey::from_object(resource, object)]).collect()
}

/// What the claim, volume or attachment with this key needs next.
pub fn find_work(view: &dyn CsiView, key: &ObjectKey) -> Option<CsiWork> {
    let object = view.find(&key.resource, &key.namespace, &key.name)?;
    match key.resource.as_str() {
        VOLUME_CLAIMS => create::find_work(view, &object)
            .or_else(|| clone_source::find_work(view, &object))
            .or_else(|| expand::find_work(view, &object)),
        VOLUMES => delete::find_work(view, &object),
        _ => attach::find_work(view, &object),
    }
}

/// Nothing shows whether a driver's sidecars run, so its CSIDriver must ask for the calls.
pub(super) fn wants_calls(driver: &Object) -> bool {
    driver.annotation(CONTROLLER_CALLS) == Some("true")
}

fn is_called(view: &dyn CsiView, driver: &str) -> bool {
    view.find(CSI_DRIVERS, "", driver).as_ref().is_some_and(wants_calls)
}

/// The newest version of an object, unless it is gone or replaced.
fn find_again(view: &dyn CsiView, resource: &str, old: &Object) -> Option<Object> {
    view.find(resource, old.namespace(), old.name()).filter(|new| new.uid() == old.uid())
}

/// A copy of an object that has a finalizer, or that lacks it.
fn with_finalizer(object: &Object, finalizer: &str, is_present: bool) -> Object {
    match (finalizers::has_finalizer(object, finalizer), is_present) {
        (false, true) => finalizers::with_finalizer(object, finalizer),
        (true, false) => finalizers::without_finalizer(object, finalizer),
        _ => object.clone(),
    }
}

/// The update of an object, if it has changed.
fn update_work(old: &Object, new: Object) -> Option<CsiWork> {
    let mut plan = Plan::empty();
    plan.update(old, new);
    (!plan.is_empty()).then_some(CsiWork::Writes(plan))
}
