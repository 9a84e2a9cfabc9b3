//! Keeps a VolumeAttachment for each node whose pods use a CSI volume. The driver's attacher acts on them.
//!
//! A volume is detached only after its node has unmounted it, was deleted or is out of service. Silence is not
//! enough, because the node may still write. Until then, a volume for one node is not attached to another.

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::fencing::is_of_stateful_set;
use xebec_model::pod::{is_terminal, node_name};
use xebec_model::{
    AccessMode, csi_driver, node, persistent_volume as pv, persistent_volume_claim as pvc, storage,
    volume_attachment as attachment,
};

use super::{attached_volume_key, claim_keys, pods_of_volume, volume_key};
use crate::controller::{Controller, ObjectKey};
use crate::nodes::node_health::{is_fenced, is_out_of_service};
use crate::plan::Plan;
use crate::resources::{CSI_DRIVERS, NODES, PODS, VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

pub(super) const COMPONENT: &str = "attachdetach-controller";

/// The controller of VolumeAttachments. Its keys are volumes.
pub(crate) struct AttachDetach;

impl Controller for AttachDetach {
    fn name(&self) -> &'static str {
        "attach-detach"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            VOLUMES => vec![ObjectKey::from_object(resource, object)],
            VOLUME_CLAIMS => volume_key(pvc::spec::VOLUME_NAME.get(object)).into_iter().collect(),
            VOLUME_ATTACHMENTS => attached_volume_key(object).into_iter().collect(),
            PODS if node_name(object).is_some() => volume_keys(view, object),
            NODES => {
                let attached = view.linked(&StorageLink::AttachmentsOnNode(object.name().into()));
                let wanted = view.pods_on(object.name()).into_iter().flat_map(|pod| volume_keys(view, &pod));
                attached.iter().filter_map(attached_volume_key).chain(wanted).collect()
            }
            CSI_DRIVERS => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(volume) = view.get(VOLUMES, "", &key.name) else { return plan };
        let existing = attachments(view, &volume);
        let pods = if needs_attachment(view, &volume) { running_pods(view, &volume) } else { Vec::new() };
        for attachment in &existing {
            let node = attachment::spec::NODE_NAME.get(attachment);
            let is_wanted = pods.iter().any(|pod| node_name(pod) == Some(node));
            if !is_wanted && (!is_mounted(view, &volume, node) || is_freed_by_fencing(view, &pods, node)) {
                plan.delete(VOLUME_ATTACHMENTS, attachment);
            }
        }
        let mut nodes: BTreeSet<&str> =
            existing.iter().map(|it| attachment::spec::NODE_NAME.get(it)).collect();
        for (pod, node) in pods.iter().filter_map(|pod| Some((pod, node_name(pod)?))) {
            match nodes.first() {
                _ if nodes.contains(node) => {}
                Some(holder) if !allows_many_nodes(&volume) => {
                    let name = volume.name();
                    let message = format!(
                        "Multi-Attach error for volume {name:?}: it is still attached to node {holder}"
                    );
                    plan.warn_once(view, COMPONENT, pod, "FailedAttachVolume", message);
                }
                _ => {
                    plan.create(new_attachment(&volume, node));
                    nodes.insert(node);
                }
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(VOLUMES)
    }
}

fn volume_keys(view: &dyn ClusterView, pod: &Object) -> Vec<ObjectKey> {
    let claims = claim_keys(pod).filter_map(|key| view.get(VOLUME_CLAIMS, &key.namespace, &key.name));
    claims.filter_map(|claim| volume_key(pvc::spec::VOLUME_NAME.get(&claim))).collect()
}

/// The VolumeAttachments of a volume that this controller manages. It knows them by their names.
pub(super) fn attachments(view: &dyn ClusterView, volume: &Object) -> Vec<Object> {
    let mut attachments = view.linked(&StorageLink::AttachmentsOfVolume(volume.name().into()));
    attachments.retain(|attachment| is_managed(attachment, volume));
    attachments
}

pub(super) fn is_managed(attachment: &Object, volume: &Object) -> bool {
    attachment.name() == attachment_name(volume, attachment::spec::NODE_NAME.get(attachment))
}

/// The name of a volume in a Node's `volumesInUse` and `volumesAttached`.
pub(super) fn unique_name(volume: &Object) -> String {
    storage::csi_volume_name(pv::spec::csi::DRIVER.get(volume), pv::spec::csi::VOLUME_HANDLE.get(volume))
}

/// A driver without a CSIDriver object attaches its volumes.
fn needs_attachment(view: &dyn ClusterView, volume: &Object) -> bool {
    let driver = pv::spec::csi::DRIVER.get(volume);
    !driver.is_empty()
        && view
            .get(CSI_DRIVERS, "", driver)
            .is_none_or(|driver| csi_driver::spec::ATTACH_REQUIRED.get(&driver))
}

fn running_pods(view: &dyn ClusterView, volume: &Object) -> Vec<Object> {
    let mut pods = pods_of_volume(view, volume);
    pods.retain(|pod| {
        !is_terminal(pod) && node_name(pod).and_then(|name| node_in_service(view, name)).is_some()
    });
    pods
}

fn is_mounted(view: &dyn ClusterView, volume: &Object, node: &str) -> bool {
    node_in_service(view, node)
        .is_some_and(|node| node::status::VOLUMES_IN_USE.get(&node).contains(&unique_name(volume)))
}

/// A node that has fenced itself has unmounted the volumes of StatefulSets, and no others.
fn is_freed_by_fencing(view: &dyn ClusterView, users: &[Object], node: &str) -> bool {
    users.iter().any(is_of_stateful_set) && view.get(NODES, "", node).is_some_and(|node| is_fenced(&node))
}

fn node_in_service(view: &dyn ClusterView, name: &str) -> Option<Object> {
    view.get(NODES, "", name).filter(|node| !is_out_of_service(node))
}

fn allows_many_nodes(volume: &Object) -> bool {
    pv::spec::ACCESS_MODES
        .get(volume)
        .any(|mode| matches!(mode, AccessMode::ReadWriteMany | AccessMode::ReadOnlyMany))
}

fn attachment_name(volume: &Object, node: &str) -> String {
    storage::attachment_name(
        pv::spec::csi::DRIVER.get(volume),
        pv::spec::csi::VOLUME_HANDLE.get(volume),
        node,
    )
}

fn new_attachment(volume: &Object, node: &str) -> Object {
    crate::ensure::object(json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment",
        "metadata": {"name": attachment_name(volume, node)},
        "spec": {"attacher": pv::spec::csi::DRIVER.get(volume), "nodeName": node,
            "source": {"persistentVolumeName": volume.name()}},
    }))
}
