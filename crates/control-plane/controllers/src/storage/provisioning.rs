//! Gets a new volume for a claim that no volume fits: from a built-in provisioner, or by the annotations
//! that an external one watches for.

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::storage::{EXTERNAL_PROVISIONER, NO_PROVISIONER, SELECTED_NODE, class_name};
use xebec_model::{persistent_volume_claim as pvc, storage_class};
use xebec_volume_records::local_disk::LOCAL_DISK_PROVISIONER;
use xebec_volume_records::local_path::{LOCAL_PATH_PROVISIONER, RANCHER_PROVISIONER, default_class};
use xebec_volume_records::replicated::REPLICATED_PROVISIONER;

use super::claim_binder::waits_for_consumer;
use super::claim_events::{inform, warn};
use super::{csi, local_path};
use crate::plan::Plan;
use crate::resources::{CSI_DRIVERS, STORAGE_CLASSES};
use crate::view::ClusterView;

/// Older provisioners know only the second.
pub(super) const PROVISIONER_ANNOTATIONS: [&str; 2] =
    [EXTERNAL_PROVISIONER, "volume.beta.kubernetes.io/storage-provisioner"];

/// `class` is the claim's StorageClass, if that exists.
pub(super) fn request_volume(
    view: &dyn ClusterView,
    claim: &Object,
    class: Option<&Object>,
    plan: &mut Plan,
) {
    let Some(class) = class else { return wait_for_class(view, claim, plan) };
    match storage_class::PROVISIONER.get(class) {
        LOCAL_PATH_PROVISIONER | LOCAL_DISK_PROVISIONER | REPLICATED_PROVISIONER => {
            local_path::provision(view, claim, class, plan)
        }
        RANCHER_PROVISIONER if local_path::stands_in_for_rancher(view) => {
            local_path::provision(view, claim, class, plan)
        }
        _ if waits_for_consumer(class) && claim.annotation(SELECTED_NODE).is_none() => {
            wait_for_consumer(view, claim, plan);
        }
        NO_PROVISIONER => {
            let message = format!("no volume fits, and the class {:?} creates none", class.name());
            warn(view, claim, "ProvisioningFailed", message, plan);
        }
        provisioner => ask_external(view, claim, provisioner, plan),
    }
}

pub(super) fn wait_for_consumer(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) {
    let message = "waiting for first consumer to be created before binding";
    inform(view, claim, "WaitForFirstConsumer", message.to_owned(), plan);
}

/// A claim that was created while there was no default class gets the one that there is now.
fn wait_for_class(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) {
    let named = class_name(claim);
    if let Some(name) = named.filter(|name| !name.is_empty()) {
        let message = format!("storageclass.storage.k8s.io {name:?} not found");
        warn(view, claim, "ProvisioningFailed", message, plan);
    } else if named.is_none()
        && let Some(default) = default_class(view.list(STORAGE_CLASSES, None))
    {
        let mut classified = claim.clone();
        pvc::spec::STORAGE_CLASS_NAME.set(&mut classified, default.name());
        plan.update(claim, classified);
    } else {
        let message = "no persistent volumes available for this claim and no storage class is set";
        inform(view, claim, "FailedBinding", message.to_owned(), plan);
    }
}

fn ask_external(view: &dyn ClusterView, claim: &Object, provisioner: &str, plan: &mut Plan) {
    let mut annotated = claim.clone();
    for key in PROVISIONER_ANNOTATIONS {
        metadata::ANNOTATIONS.insert(&mut annotated, key, provisioner);
    }
    plan.update(claim, annotated);
    if view.get(CSI_DRIVERS, "", provisioner).as_ref().is_some_and(csi::wants_calls) {
        return;
    }
    let message = format!(
        "Waiting for a volume to be created either by the external provisioner '{provisioner}' or manually by \
         the system administrator. If this takes long, check that the provisioner is running."
    );
    inform(view, claim, "ExternalProvisioning", message, plan);
}
