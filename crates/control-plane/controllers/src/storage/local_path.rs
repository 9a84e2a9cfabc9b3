//! The leader's half of the built-in provisioners: the classes `local-path`, `local-disk` and `replicated`, and a
//! volume for each of their claims.
//!
//! Such a volume is a folder on one node. The node's agent creates it at the first mount. When the volume is
//! released, the agent sets the folder aside and deletes the volume.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::object::metadata;
use xebec_model::pod::{is_active, node_name};
use xebec_model::storage::{
    IS_DEFAULT_CLASS, PROVISIONED_BY, SELECTED_NODE, is_ephemeral_claim, requested_bytes,
};
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{
    container, persistent_volume as pv, persistent_volume_claim as pvc, storage_class, workload,
};
use xebec_volume_records::lineage::Lineage;
use xebec_volume_records::local_disk::{
    LOCAL_DISK_CLASS, LOCAL_DISK_PROVISIONER, is_local_disk, makes_local_disks,
};
use xebec_volume_records::local_path::{
    EARLIER_BACKUP, EARLIER_CLAIM, EarlierData, KEEP_AFTER_DELETION, LOCAL_PATH_CLASS,
    LOCAL_PATH_PROVISIONER, default_class,
};
use xebec_volume_records::replicated::{REPLICATED_CLASS, REPLICATED_PROVISIONER, is_replicated};
use xebec_volume_records::volume_move::place_on_node;
use xebec_volume_records::volume_restore::{BackupChoice, RestoreOrder, source_backup};
use xebec_volume_rules::disk_room::image_bytes;
use xebec_volume_rules::unmet_demand::find_unmet_demand;

use super::claim_binder::claim_reference;
use super::claim_events::{COMPONENT, warn};
use super::provisioning::wait_for_consumer;
use super::{local_disk, pods_of_claim, replicated, requested_size};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{DEPLOYMENTS, NODES, STORAGE_CLASSES, VOLUMES};
use crate::view::ClusterView;

/// The name and the provisioner of each built-in class.
const CLASSES: [(&str, &str); 3] = [
    (LOCAL_PATH_CLASS, LOCAL_PATH_PROVISIONER),
    (LOCAL_DISK_CLASS, LOCAL_DISK_PROVISIONER),
    (REPLICATED_CLASS, REPLICATED_PROVISIONER),
];

/// The controller that creates the classes. It never changes them, so users may.
pub(crate) struct LocalPathClass;

impl Controller for LocalPathClass {
    fn name(&self) -> &'static str {
        "local-path-class"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, _object: &Object) -> Vec<ObjectKey> {
        if resource == STORAGE_CLASSES { self.initial_keys(view) } else { Vec::new() }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some((name, provisioner)) = CLASSES.into_iter().find(|(name, _)| *name == key.name) else {
            return plan;
        };
        let stored = view.get(STORAGE_CLASSES, "", name);
        if view.settings().disables(BuiltInPart::LocalPath) {
            if let Some(own) = stored.filter(|class| storage_class::PROVISIONER.get(class) == provisioner) {
                plan.delete(STORAGE_CLASSES, &own);
            }
        } else if stored.is_none() {
            let is_default =
                name == LOCAL_PATH_CLASS && default_class(view.list(STORAGE_CLASSES, None)).is_none();
            plan.create(crate::ensure::object(json!({
                "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
                "metadata": {"name": name, "annotations": {IS_DEFAULT_CLASS: is_default.to_string()}},
                "provisioner": provisioner, "reclaimPolicy": "Delete",
                "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
            })));
        }
        plan
    }

    fn initial_keys(&self, _view: &dyn ClusterView) -> Vec<ObjectKey> {
        CLASSES.iter().map(|(name, _)| ObjectKey::new(STORAGE_CLASSES, "", *name)).collect()
    }
}

/// Whether the classes of k3s' provisioner are served here. An installed one keeps them, because it may be set to
/// use another disk.
pub(super) fn stands_in_for_rancher(view: &dyn ClusterView) -> bool {
    !view.settings().disables(BuiltInPart::LocalPath)
        && !view.scan(DEPLOYMENTS, None).any(|it| is_rancher_provisioner(&it))
}

pub(super) fn is_rancher_provisioner(deployment: &Object) -> bool {
    let mut containers = workload::spec::template::spec::CONTAINERS.get(deployment);
    containers.any(|it| container::IMAGE.get(it).contains("local-path-provisioner"))
}

/// Keeps an undone claim whose data is lost from any volume, and tells its user. Returns whether it does.
pub(super) fn hold_without_data(view: &dyn ClusterView, claim: &Object, plan: &mut Plan) -> bool {
    if EarlierData::find_awaited(claim) != Some(EarlierData::Lost) {
        return false;
    }
    let annotate = format!("xctl annotate -n {} pvc/{}", claim.namespace(), claim.name());
    let message = format!(
        "the data of the deleted claim is gone, and no backup of it is known: `{annotate} {EARLIER_CLAIM}-` starts \
         it empty, and `{annotate} --overwrite {EARLIER_BACKUP}=ID` fills it from a backup"
    );
    warn(view, claim, "ProvisioningFailed", message, plan);
    true
}

/// Creates the volume of a claim once its node is known.
pub(super) fn provision(view: &dyn ClusterView, claim: &Object, class: &Object, plan: &mut Plan) {
    if hold_without_data(view, claim, plan) {
        return;
    }
    if view.settings().disables(BuiltInPart::LocalPath) {
        let message = "local-path is switched off: use another class, or remove it from cluster.disable";
        return warn(view, claim, "ProvisioningFailed", message.to_owned(), plan);
    }
    if let Some(demand) = find_unmet_demand(claim, class) {
        return warn(view, claim, "ProvisioningFailed", format!("{}; {}", demand.cause, demand.fix), plan);
    }
    let Some(node) = choose_node(view, claim) else { return wait_for_consumer(view, claim, plan) };
    let stored = view.get(NODES, "", &node);
    let Some(root) = stored.as_ref().and_then(|node| node.annotation(LOCAL_PATH_ROOT)) else {
        let message = format!("node {node:?} is gone, or has reported no folder for local-path volumes");
        return give_node_up(view, claim, message, plan);
    };
    // An undone claim gets the data that it had last. Without a kept folder, it is like a new claim from a backup.
    let earlier_data = EarlierData::find_awaited(claim);
    let backup = match earlier_data {
        Some(EarlierData::Backup(backup)) => Some(backup),
        Some(EarlierData::Kept | EarlierData::Lost) => None,
        None => source_backup(claim),
    };
    let mut request = claim.clone();
    if backup.is_some() {
        metadata::ANNOTATIONS.remove_key(&mut request, EARLIER_CLAIM);
    }
    let mut volume = new_volume(&request, class, &node, root);
    if view.get(VOLUMES, "", volume.name()).is_some() {
        let message = format!("volume {:?} exists, but is no longer reserved for this claim", volume.name());
        return warn(view, claim, "ProvisioningFailed", message, plan);
    }
    if earlier_data.is_some() {
        Lineage::from_claim(claim).set(&mut volume);
    }
    if let Some(backup) = backup {
        let order = RestoreOrder::new("0".to_owned(), BackupChoice::Named(backup.to_owned()));
        RestoreOrder { is_empty: true, ..order }.set(&mut volume);
    }
    if is_local_disk(&volume) {
        if earlier_data == Some(EarlierData::Kept) {
            // Its data is on this node, and on no other.
            if let Err(lack) = local_disk::check_undone_size(view, &node, claim) {
                return warn(view, claim, "ProvisioningFailed", lack.to_string(), plan);
            }
        } else if let Err(lack) = local_disk::check_room(view, &node, image_bytes(requested_bytes(claim))) {
            return give_node_up(view, claim, lack.to_string(), plan);
        }
        local_disk::give_image(&mut volume, &request, class);
    }
    if is_replicated(&volume)
        && let Some(primary) = &stored
        && let Err(lack) = replicated::give_copies(view, &mut volume, primary, class)
    {
        // Only a change of the claim's own node brings a new plan.
        plan.requeue(replicated::RETRY_INTERVAL);
        return warn(view, claim, "ProvisioningFailed", lack.to_string(), plan);
    }
    let message = format!("Successfully provisioned volume {} on node {node}", volume.name());
    plan.create(volume);
    plan.record(COMPONENT, claim, "ProvisioningSucceeded", message);
}

/// The scheduler then chooses again.
fn give_node_up(view: &dyn ClusterView, claim: &Object, message: String, plan: &mut Plan) {
    warn(view, claim, "ProvisioningFailed", message, plan);
    let mut unselected = claim.clone();
    metadata::ANNOTATIONS.remove_key(&mut unselected, SELECTED_NODE);
    plan.update(claim, unselected);
}

/// The scheduler's choice, or the node of a pod that never met the scheduler or was placed by an earlier release.
fn choose_node(view: &dyn ClusterView, claim: &Object) -> Option<String> {
    claim.annotation(SELECTED_NODE).map(str::to_owned).or_else(|| {
        pods_of_claim(view, claim).iter().filter(|pod| is_active(pod)).find_map(node_name).map(str::to_owned)
    })
}

/// The name follows from the claim's uid, so no claim gets two volumes, and no folder is used twice.
fn new_volume(claim: &Object, class: &Object, node: &str, root: &str) -> Object {
    let name = format!("pvc-{}", claim.uid());
    let of_class = storage_class::PROVISIONER.get(class);
    let provisioner = if makes_local_disks(of_class) { of_class } else { LOCAL_PATH_PROVISIONER };
    let mut volume = crate::ensure::object(json!({
        "apiVersion": "v1", "kind": "PersistentVolume",
        "metadata": {"name": name, "annotations": {PROVISIONED_BY: provisioner}},
        "spec": {"storageClassName": class.name(), "claimRef": claim_reference(claim)},
    }));
    place_on_node(&mut volume, node, root);
    if let Some(uid) = claim.annotation(EARLIER_CLAIM) {
        metadata::ANNOTATIONS.insert(&mut volume, EARLIER_CLAIM, uid);
    }
    if is_ephemeral_claim(claim) {
        metadata::ANNOTATIONS.insert(&mut volume, KEEP_AFTER_DELETION, "false");
    }
    pvc::spec::ACCESS_MODES.copy_to(claim, pv::spec::ACCESS_MODES, &mut volume);
    pv::spec::CAPACITY.insert(&mut volume, "storage", requested_size(claim));
    storage_class::RECLAIM_POLICY.copy_to(class, pv::spec::PERSISTENT_VOLUME_RECLAIM_POLICY, &mut volume);
    volume
}
