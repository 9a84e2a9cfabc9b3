//! One call to a driver, with the objects as they were when it became due.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::storage::SELECTED_NODE;
use xebec_model::{persistent_volume as pv, storage_class};

use super::call::{CallFailure, CsiAnswer, CsiRequest, DriverCapabilities};
use super::placement::{candidates, class_affinity, nodes_for, volume_affinity};
use super::secrets::CallSecrets;
use super::{CsiView, CsiWork, attach, create, delete, expand};
use crate::plan::Plan;
use crate::resources::NODES;

/// A call that an object needs.
#[derive(Clone, Debug, PartialEq)]
pub struct CsiTask {
    /// The name of the driver.
    pub driver: String,
    /// The name of the PersistentVolume. A volume must get one call at a time.
    pub volume_name: String,
    operation: VolumeOperation,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum VolumeOperation {
    Create { claim: Object, class: Object },
    Delete { volume: Object },
    Attach { attachment: Object, volume: Object },
    Detach { attachment: Object, volume: Object },
    Expand { claim: Object, volume: Object },
}

/// What to write, and what to ask the driver after that.
pub struct PreparedCall {
    /// The call is made only if all of these succeed.
    pub writes: Plan,
    /// `None` if the driver has no part in this step, so that the writes complete it.
    pub call: Option<(CsiRequest, CallSecrets)>,
}

impl VolumeOperation {
    pub(super) fn into_work(self) -> CsiWork {
        let (driver, volume_name) = match &self {
            Self::Create { claim, class } => {
                (storage_class::PROVISIONER.get(class), create::volume_name(claim))
            }
            Self::Delete { volume }
            | Self::Attach { volume, .. }
            | Self::Detach { volume, .. }
            | Self::Expand { volume, .. } => (pv::spec::csi::DRIVER.get(volume), volume.name().to_owned()),
        };
        let driver = driver.to_owned();
        CsiWork::Task(Box::new(CsiTask { driver, volume_name, operation: self }))
    }
}

impl CsiTask {
    /// The nodes on which to look for the controller service, in this order.
    ///
    /// # Errors
    /// If there is none.
    pub fn nodes(&self, view: &dyn CsiView) -> Result<Vec<String>, CallFailure> {
        let driver = &self.driver;
        let (near, is_deletion) = match &self.operation {
            VolumeOperation::Create { claim, class } => (self.near_new_volume(view, claim, class), false),
            VolumeOperation::Delete { volume } => (self.matching_nodes(view, volume_affinity(volume)), true),
            VolumeOperation::Attach { volume, .. }
            | VolumeOperation::Detach { volume, .. }
            | VolumeOperation::Expand { volume, .. } => {
                (self.matching_nodes(view, volume_affinity(volume)), false)
            }
        };
        let mut near = near.peekable();
        let has_near = near.peek().is_some();
        let (nodes, which) = match candidates(view, driver, near) {
            // A plugin reports success for a volume that it does not know, and the data would stay.
            found if found.is_some() || (is_deletion && has_near) => (found, "that can use the volume "),
            _ => (candidates(view, driver, nodes_for(view, &self.volume_name)), ""),
        };
        nodes.filter(|nodes| !nodes.is_empty()).ok_or_else(|| {
            let advice = "check that its node plugin runs";
            CallFailure::uncertain(format!("no ready node {which}has the CSI driver {driver:?}: {advice}"))
        })
    }

    fn near_new_volume<'a>(&'a self, view: &'a dyn CsiView, claim: &Object, class: &Object) -> NodeIter<'a> {
        if let Some(selected) = claim.annotation(SELECTED_NODE) {
            return Box::new(view.find(NODES, "", selected).into_iter());
        }
        let source = create::source_volume(view, claim, &self.driver).ok().flatten();
        self.matching_nodes(view, source.as_ref().and_then(volume_affinity).or_else(|| class_affinity(class)))
    }

    fn matching_nodes<'a>(&'a self, view: &'a dyn CsiView, affinity: Option<NodeAffinity>) -> NodeIter<'a> {
        let Some(affinity) = affinity else { return Box::new(std::iter::empty()) };
        Box::new(nodes_for(view, &self.volume_name).filter(move |node| affinity.matches_node(node)))
    }

    /// Plans the call to the plugin on `node`.
    ///
    /// # Errors
    /// If the objects or the driver do not allow it.
    pub fn prepare(
        &self,
        view: &dyn CsiView,
        node: &str,
        capabilities: DriverCapabilities,
        now: Timestamp,
    ) -> Result<PreparedCall, CallFailure> {
        match &self.operation {
            VolumeOperation::Create { claim, class } => {
                create::prepare(view, claim, class, node, capabilities)
            }
            VolumeOperation::Delete { volume } => delete::prepare(view, volume, capabilities),
            VolumeOperation::Attach { attachment, volume } => {
                attach::prepare_attach(view, attachment, volume, capabilities)
            }
            VolumeOperation::Detach { attachment, volume } => {
                attach::prepare_detach(view, attachment, volume, capabilities)
            }
            VolumeOperation::Expand { claim, volume } => {
                expand::prepare(view, claim, volume, capabilities, now)
            }
        }
    }

    /// Plans the writes that follow from the driver's answer, or from a failure in any step.
    pub fn conclude(
        &self,
        view: &dyn CsiView,
        outcome: Result<CsiAnswer, CallFailure>,
        now: Timestamp,
    ) -> Plan {
        let mut plan = Plan::empty();
        match &self.operation {
            VolumeOperation::Create { claim, class } => {
                create::conclude(view, claim, class, outcome, &mut plan)
            }
            VolumeOperation::Delete { volume } => delete::conclude(view, volume, outcome, &mut plan),
            VolumeOperation::Attach { attachment, .. } => {
                attach::conclude_attach(view, attachment, outcome, now, &mut plan);
            }
            VolumeOperation::Detach { attachment, .. } => {
                attach::conclude_detach(view, attachment, outcome, now, &mut plan);
            }
            VolumeOperation::Expand { claim, volume } => {
                expand::conclude(view, claim, volume, outcome, now, &mut plan);
            }
        }
        plan
    }
}

type NodeIter<'a> = Box<dyn Iterator<Item = Object> + 'a>;
