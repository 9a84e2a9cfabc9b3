//! Lists the attached CSI volumes of each node in its `status.volumesAttached`.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod::node_name;
use xebec_model::storage::CSI_VOLUME_PREFIX;
use xebec_model::{AttachedVolume, attached_volume, node, volume_attachment as attachment};

use super::attach_detach::{COMPONENT, is_managed, unique_name};
use super::pods_of_volume;
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{NODES, VOLUME_ATTACHMENTS, VOLUMES};
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

/// The controller of the attached volumes of nodes.
pub(crate) struct AttachedVolumes;

impl Controller for AttachedVolumes {
    fn name(&self) -> &'static str {
        "attached-volumes"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            NODES => vec![ObjectKey::from_object(NODES, object)],
            VOLUME_ATTACHMENTS => vec![ObjectKey::new(NODES, "", attachment::spec::NODE_NAME.get(object))],
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(node) = view.get(NODES, "", &key.name) else { return plan };
        let listed = node::status::VOLUMES_ATTACHED.get(&node);
        let volumes = attached_volumes(view, &node);
        let entry = |volume: &Object| json!({"name": unique_name(volume), "devicePath": ""}).into();
        let is_foreign =
            |entry: &&AttachedVolume| !attached_volume::NAME.get(entry).starts_with(CSI_VOLUME_PREFIX);
        let entries = listed.clone().filter(is_foreign).cloned().chain(volumes.iter().map(entry));
        let mut updated = node.clone();
        node::status::VOLUMES_ATTACHED.set_or_omit(&mut updated, entries.collect::<Vec<_>>());
        plan.update_status(&node, updated);
        let is_listed =
            |volume: &&Object| listed.clone().any(|it| attached_volume::NAME.get(it) == unique_name(volume));
        for volume in volumes.iter().filter(|volume| !is_listed(volume)) {
            for pod in pods_of_volume(view, volume).iter().filter(|pod| node_name(pod) == Some(node.name())) {
                let message = format!("AttachVolume.Attach succeeded for volume {:?}", volume.name());
                plan.record(COMPONENT, pod, "SuccessfulAttachVolume", message);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(NODES)
    }
}

fn attached_volumes(view: &dyn ClusterView, node: &Object) -> Vec<Object> {
    let attachments = view.linked(&StorageLink::AttachmentsOnNode(node.name().into()));
    let attached =
        attachments.iter().filter(|it| attachment::status::ATTACHED.get(it) && !it.is_terminating());
    let volume = |attachment: &Object| {
        view.get(VOLUMES, "", attachment::spec::source::PERSISTENT_VOLUME_NAME.get(attachment))
            .filter(|volume| is_managed(attachment, volume))
    };
    attached.filter_map(volume).collect()
}
