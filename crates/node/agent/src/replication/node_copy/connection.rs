//! Connects a copy to its peer, once the firewall guards its port.

use std::io;
use std::time::Duration;

use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_replication::LinkState;
use xebec_runtime::VolumeLink;
use xebec_volume_records::replication::CopyMember;

use super::{CopyError, NodeCopy};
use crate::replicated_devices::{CopyIdentity, ReplicatedDevice};
use crate::replication::drbd::{DrbdResource, KernelStatus};
use crate::replication::links;

const FIREWALL_TIMEOUT: Duration = Duration::from_secs(5);

impl NodeCopy<'_> {
    /// The addresses that the copy should use now.
    pub(in crate::replication) fn plan_link(
        &self,
        identity: &CopyIdentity,
        peer: &CopyMember,
    ) -> Result<VolumeLink, CopyError> {
        let node = self.context.nodes.get("", &peer.node);
        let network = self.context.network.borrow();
        let network = network.as_ref().ok_or(CopyError::NoNetwork)?;
        let link = node.and_then(|node| links::plan_link(network, identity.number, &node, peer.port));
        link.ok_or_else(|| CopyError::NoRoute(peer.node.clone()))
    }

    pub(super) async fn connect(
        &self,
        volume: &Object,
        peer: &CopyMember,
        discards_changes: bool,
    ) -> Result<(), CopyError> {
        // DRBD refuses a disk that is smaller than the volume has become meanwhile.
        let grow = async {
            self.reserve_growth(volume).await?;
            self.finish_growth(false).await
        };
        if self.lacks_room(volume)?
            && let Err(error) = grow.await
        {
            tracing::warn!(volume = self.name, %error, "failed to grow the copy of a replicated volume");
        }
        let identity = self.device()?.identity;
        let link = self.plan_link(&identity, peer)?;
        let secret = links::derive_secret(&identity, peer).ok_or(CopyError::UnreadableRecord)?;
        self.edit_device(|device| device.link = Some(link))?;
        let mut network = self.context.network.clone();
        let is_guarded = network.wait_for(|it| it.as_ref().is_some_and(|it| it.volume_links.contains(&link)));
        if timeout(FIREWALL_TIMEOUT, is_guarded).await.is_err() {
            return Err(io::Error::other("the firewall has no rule for the volume's port yet").into());
        }
        Ok(self.resource()?.connect(link, &secret, discards_changes).await?)
    }
}

pub(super) async fn disconnect(device: &ReplicatedDevice) -> io::Result<()> {
    let status = KernelStatus::read_device(device.identity.number)?;
    match device.link {
        Some(link) if status.is_some_and(|it| it.status.link != LinkState::StandAlone) => {
            DrbdResource::new(&device.identity).disconnect(link).await
        }
        _ => Ok(()),
    }
}
