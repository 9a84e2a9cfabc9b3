//! Follows a pod's volume to its claim and PersistentVolume, and checks that the pod may use them.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::persistent_volume::{self, spec};
use xebec_model::storage::{CLAIM_PROTECTION, claim_name};
use xebec_model::{ClaimPhase, Volume, VolumeMode, node, object, persistent_volume_claim, pod, volume};

use super::records::VolumeLabel;
use crate::pod::volumes::error::VolumeError;

/// An external volume that a pod asks for.
pub(crate) struct VolumeRequest {
    pub(crate) pod: Arc<Object>,
    /// The volume's name in the pod.
    pub(crate) name: String,
    /// The PersistentVolume. Without a claim, a nameless one with the pod's volume as its spec.
    pub(crate) volume: Object,
    pub(crate) claim: Option<Object>,
    pub(crate) read_only: bool,
    pub(crate) label: VolumeLabel,
}

impl VolumeRequest {
    pub(super) async fn resolve(client: &Client, pod: &Arc<Object>, name: &str) -> Result<Self, VolumeError> {
        let source = pod::spec::VOLUMES.get(pod).find(|volume| volume::NAME.get(volume) == name);
        let source = source.ok_or(VolumeError::NotInPod)?;
        let (volume, claim) = match claim_name(pod, source) {
            Some(claim) => {
                let claim = client.get(persistent_volume_claim::KIND, pod.namespace(), &claim).await?;
                let volume = bound_volume_name(pod, source, &claim)?;
                let volume = client.get(persistent_volume::KIND, "", volume).await?;
                check_binding(&claim, &volume)?;
                (volume, Some(claim))
            }
            None => {
                let mut volume = Object::default();
                persistent_volume::SPEC.set(&mut volume, source.json().clone());
                (volume, None)
            }
        };
        let read_only = volume::persistent_volume_claim::READ_ONLY.get(source)
            || spec::csi::READ_ONLY.get(&volume)
            || spec::nfs::READ_ONLY.get(&volume);
        Ok(Self {
            pod: pod.clone(),
            name: name.to_owned(),
            volume,
            claim,
            read_only,
            label: VolumeLabel::Unchanged,
        })
    }

    /// A pod that names its node has not passed the scheduler, and the same path on another node has other data.
    pub(super) async fn check_node(&self, client: &Client, node_name: &str) -> Result<(), VolumeError> {
        let Some(required) = spec::node_affinity::REQUIRED.find(&self.volume) else { return Ok(()) };
        if NodeAffinity::from_node_selector(required)
            .matches_node(&client.get(node::KIND, "", node_name).await?)
        {
            return Ok(());
        }
        Err(VolumeError::WrongNode { volume: self.volume.name().to_owned(), node: node_name.to_owned() })
    }

    pub(crate) fn csi_driver(&self) -> Option<&str> {
        spec::csi::DRIVER.find(&self.volume)
    }

    pub(crate) fn is_block(&self) -> bool {
        spec::VOLUME_MODE.is(&self.volume, VolumeMode::Block)
    }

    pub(crate) fn mount_options(&self) -> Vec<String> {
        spec::MOUNT_OPTIONS.get(&self.volume).map(str::to_owned).collect()
    }
}

fn bound_volume_name<'a>(pod: &Object, source: &Volume, claim: &'a Object) -> Result<&'a str, VolumeError> {
    let name = claim.name();
    if volume::EPHEMERAL.is_set(source) && claim.controller_uid() != Some(pod.uid()) {
        return Err(VolumeError::ForeignClaim(name.to_owned()));
    }
    // With its finalizer, a terminating claim stays for as long as the pod.
    if claim.is_terminating() && !object::metadata::FINALIZERS.get(claim).contains(CLAIM_PROTECTION) {
        return Err(VolumeError::TerminatingClaim(name.to_owned()));
    }
    match persistent_volume_claim::spec::VOLUME_NAME.non_empty(claim) {
        Some(volume) if persistent_volume_claim::status::PHASE.is(claim, ClaimPhase::Bound) => Ok(volume),
        _ => Err(VolumeError::UnboundClaim(name.to_owned())),
    }
}

fn check_binding(claim: &Object, volume: &Object) -> Result<(), VolumeError> {
    if spec::claim_ref::UID.get(volume) == claim.uid() {
        return Ok(());
    }
    Err(VolumeError::BoundToOtherClaim { volume: volume.name().to_owned(), claim: claim.name().to_owned() })
}
