//! Follows a pod's volume to its claim and PersistentVolume, and checks that the pod may use them. The objects
//! stay untyped, because their types would add much code for a few fields.

use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_client::Client;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::untyped::storage::{CLAIM_PROTECTION, claim_name};

use crate::pod::volumes::selinux_label::VolumeLabel;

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
    pub(super) async fn resolve(client: &Client, pod: &Arc<Object>, name: &str) -> Result<Self, String> {
        let source = list(pod, &["spec", "volumes"]).find(|volume| volume["name"] == name);
        let source = source.ok_or("it is not in the pod's volumes")?;
        let (volume, claim) = match claim_name(pod, source) {
            Some(claim) => {
                let claim = get(client, "persistentvolumeclaims", pod.namespace(), &claim).await?;
                let volume = bound_volume_name(pod, source, &claim)?;
                let volume = get(client, "persistentvolumes", "", volume).await?;
                check_binding(&claim, &volume)?;
                (volume, Some(claim))
            }
            None => (Object::from_map([("spec".to_owned(), source.clone())].into_iter().collect()), None),
        };
        let is_read_only = |kind: &&str| volume.get(&["spec", kind, "readOnly"]) == Some(&Value::Bool(true));
        let read_only =
            source["persistentVolumeClaim"]["readOnly"] == true || ["csi", "nfs"].iter().any(is_read_only);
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
    pub(super) async fn check_node(&self, client: &Client, node_name: &str) -> Result<(), String> {
        let Some(required) = self.volume.get(&["spec", "nodeAffinity", "required"]) else { return Ok(()) };
        if NodeAffinity::from_untyped(required).matches_node(&get(client, "nodes", "", node_name).await?) {
            return Ok(());
        }
        let name = self.volume.name();
        Err(format!(
            "the nodeAffinity of PersistentVolume {name:?} excludes node {node_name:?}: run the pod on the volume's node"
        ))
    }

    pub(crate) fn csi_driver(&self) -> Option<&str> {
        self.volume.get(&["spec", "csi", "driver"])?.as_str()
    }

    pub(crate) fn is_block(&self) -> bool {
        self.volume.text(&["spec", "volumeMode"]) == "Block"
    }

    /// A list of strings in the volume's spec, such as `mountOptions`.
    pub(crate) fn spec_list(&self, field: &str) -> Vec<String> {
        list(&self.volume, &["spec", field]).filter_map(Value::as_str).map(str::to_owned).collect()
    }
}

async fn get(client: &Client, plural: &'static str, namespace: &str, name: &str) -> Result<Object, String> {
    client.get(("", plural), namespace, name).await.map_err(|error| error.message)
}

fn bound_volume_name<'a>(pod: &Object, source: &Value, claim: &'a Object) -> Result<&'a str, String> {
    let name = claim.name();
    if source["ephemeral"].is_object() && claim.controller_uid() != Some(pod.uid()) {
        return Err(format!(
            "claim {name:?} was not created for this pod: delete the claim, or rename the pod or its volume"
        ));
    }
    // With its finalizer, a terminating claim stays for as long as the pod.
    if claim.is_terminating()
        && !list(claim, &["metadata", "finalizers"]).any(|name| name == CLAIM_PROTECTION)
    {
        return Err(format!("claim {name:?} is being deleted"));
    }
    match (claim.text(&["status", "phase"]), claim.text(&["spec", "volumeName"])) {
        ("Bound", volume) if !volume.is_empty() => Ok(volume),
        _ => Err(format!("claim {name:?} is not bound to a volume: `xctl why pvc {name}` tells why")),
    }
}

fn check_binding(claim: &Object, volume: &Object) -> Result<(), String> {
    if volume.text(&["spec", "claimRef", "uid"]) == claim.uid() {
        return Ok(());
    }
    Err(format!("PersistentVolume {:?} is not bound to claim {:?}", volume.name(), claim.name()))
}
