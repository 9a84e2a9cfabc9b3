//! The relations by which the storage controllers find objects without a scan. The driver indexes them.

use xebec_apimachinery::object::Object;
use xebec_model::storage::{SELECTED_NODE, claim_names, class_name};
use xebec_model::{
    event, persistent_volume as pv, persistent_volume_claim as pvc, volume_attachment as attachment,
};
use xebec_volume_records::local_disk::disk_node_labels;

use crate::resources::{EVENTS, PODS, VOLUME_ATTACHMENTS, VOLUME_CLAIMS, VOLUMES};

/// A set of objects that refer to the same thing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StorageLink {
    /// The pods that use the claim with this namespace and name.
    PodsOfClaim(String, String),
    /// The Events about the claim with this uid.
    EventsOfClaim(String),
    /// The volumes whose `claimRef` has this namespace and name.
    VolumesOfClaim(String, String),
    /// The volumes of this class without a `claimRef`.
    FreeVolumes(String),
    /// The volumes that have an image on the node with this label.
    DisksOnNode(String),
    /// The claims that name this volume.
    ClaimsOfVolume(String),
    /// The claims of this class that name no volume.
    UnboundClaims(String),
    /// The claims that name no volume and wait for one on this node.
    UnboundClaimsOnNode(String),
    /// The claims of this namespace that are being deleted.
    TerminatingClaims(String),
    /// The VolumeAttachments of this volume.
    AttachmentsOfVolume(String),
    /// The VolumeAttachments to this node.
    AttachmentsOnNode(String),
    /// The claims and volumes that use this VolumeAttributesClass.
    UsersOfAttributesClass(String),
}

impl StorageLink {
    /// The sets that an object belongs to.
    #[must_use]
    pub fn from_object(resource: &str, object: &Object) -> Vec<Self> {
        match resource {
            PODS => {
                claim_names(object).map(|claim| Self::PodsOfClaim(object.namespace().into(), claim)).collect()
            }
            EVENTS if event::involved_object::KIND.get(object) == "PersistentVolumeClaim" => {
                vec![Self::EventsOfClaim(event::involved_object::UID.get(object).into())]
            }
            VOLUME_CLAIMS => claim_links(object),
            VOLUMES => volume_links(object),
            VOLUME_ATTACHMENTS => vec![
                Self::AttachmentsOfVolume(
                    attachment::spec::source::PERSISTENT_VOLUME_NAME.get(object).into(),
                ),
                Self::AttachmentsOnNode(attachment::spec::NODE_NAME.get(object).into()),
            ],
            _ => Vec::new(),
        }
    }
}

fn claim_links(claim: &Object) -> Vec<StorageLink> {
    let classes = [
        pvc::spec::VOLUME_ATTRIBUTES_CLASS_NAME,
        pvc::status::CURRENT_VOLUME_ATTRIBUTES_CLASS_NAME,
        pvc::status::modify_volume_status::TARGET_VOLUME_ATTRIBUTES_CLASS_NAME,
    ];
    let mut links: Vec<_> = classes.iter().filter_map(|field| attributes_link(field.get(claim))).collect();
    links.extend(claim.is_terminating().then(|| StorageLink::TerminatingClaims(claim.namespace().into())));
    match pvc::spec::VOLUME_NAME.get(claim) {
        "" => {
            links.push(StorageLink::UnboundClaims(class_name(claim).unwrap_or_default().into()));
            links.extend(
                claim.annotation(SELECTED_NODE).map(|node| StorageLink::UnboundClaimsOnNode(node.into())),
            );
        }
        volume => links.push(StorageLink::ClaimsOfVolume(volume.into())),
    }
    links
}

fn volume_links(volume: &Object) -> Vec<StorageLink> {
    let binding = match pv::spec::claim_ref::NAME.get(volume) {
        "" => StorageLink::FreeVolumes(class_name(volume).unwrap_or_default().into()),
        name => StorageLink::VolumesOfClaim(pv::spec::claim_ref::NAMESPACE.get(volume).into(), name.into()),
    };
    let mut links = vec![binding];
    links.extend(attributes_link(pv::spec::VOLUME_ATTRIBUTES_CLASS_NAME.get(volume)));
    links.extend(disk_node_labels(volume).into_iter().map(|label| StorageLink::DisksOnNode(label.into())));
    links
}

fn attributes_link(class: &str) -> Option<StorageLink> {
    (!class.is_empty()).then(|| StorageLink::UsersOfAttributesClass(class.into()))
}
