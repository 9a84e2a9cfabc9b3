//! One copy on this node, and the commands of the state machine for it. Each may be interrupted, and then be repeated.

mod attachment;
mod connection;
mod creation;
mod growth;
mod roles;

use std::io;

use xebec_apimachinery::object::Object;
use xebec_replication::CopyCommand;
use xebec_volume_records::replication::CopyMember;

pub(super) use self::attachment::{end_stall, is_stalled, remove_device};
use super::copy_folder::CopyFolder;
use super::drbd::{DrbdResource, KernelDevice, KernelStatus};
use super::{ReplicationContext, host_support};
use crate::pod::volumes::VolumeError;
use crate::replicated_devices::{CopyIdentity, ReplicatedDevice};

#[derive(Debug, thiserror::Error)]
pub(super) enum CopyError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Volume(#[from] VolumeError),
    #[error("the masters have not taken the commit: {0}")]
    Commit(#[from] xebec_client::ApiError),
    #[error("the volume has no valid record with this node: upgrade the node")]
    UnreadableRecord,
    #[error("the host cannot have replicated volumes: {0}")]
    Unsupported(&'static str),
    #[error("the copy or its device has just gone")]
    Gone,
    #[error("this node has not set up its routes and its firewall yet")]
    NoNetwork,
    #[error("node {0} has no address that this node can reach")]
    NoRoute(String),
    #[error(
        "the masters' record is older than this copy, whose peer was on node {0}: that node may have newer data, in the \
         image that `xctl volume list -o wide` shows"
    )]
    OtherPeer(String),
}

/// One volume's copy on this node, whether or not it exists.
pub(super) struct NodeCopy<'a> {
    pub(super) context: &'a ReplicationContext,
    pub(super) name: &'a str,
}

impl NodeCopy<'_> {
    pub(super) fn folder(&self) -> CopyFolder {
        CopyFolder { path: self.context.folders.root().join(self.name) }
    }

    fn device(&self) -> Result<ReplicatedDevice, CopyError> {
        self.context.devices.get(self.name).ok_or(CopyError::Gone)
    }

    pub(super) fn resource(&self) -> Result<DrbdResource, CopyError> {
        Ok(DrbdResource::new(&self.device()?.identity))
    }

    fn kernel_device(&self) -> Result<KernelDevice, CopyError> {
        KernelStatus::read_device(self.device()?.identity.number)?.ok_or(CopyError::Gone)
    }

    fn edit_device(&self, change: impl FnOnce(&mut ReplicatedDevice)) -> Result<(), CopyError> {
        let mut device = self.device()?;
        change(&mut device);
        Ok(self.context.devices.put(&device)?)
    }

    /// For a copy that has a device.
    pub(super) async fn edit_identity(
        &self,
        change: impl FnOnce(&mut CopyIdentity),
    ) -> Result<(), CopyError> {
        let earlier = self.device()?.identity;
        let mut identity = earlier.clone();
        change(&mut identity);
        if identity != earlier {
            self.folder().write_identity(&identity).await?;
        }
        self.edit_device(|device| device.identity = identity)
    }

    pub(super) async fn run(
        &self,
        command: CopyCommand,
        volume: &Object,
        peer: &CopyMember,
    ) -> Result<(), CopyError> {
        tracing::info!(volume = self.name, ?command, "changing the copy of a replicated volume");
        match command {
            CopyCommand::Create => Box::pin(self.create_blank(volume, peer)).await,
            CopyCommand::Remove => {
                Box::pin(self.detach()).await?;
                Ok(self.folder().remove_files().await?)
            }
            CopyCommand::Attach => Box::pin(self.attach()).await,
            CopyCommand::Detach => Box::pin(self.detach()).await,
            CopyCommand::Connect { discards_changes } => {
                Box::pin(self.connect(volume, peer, discards_changes)).await
            }
            CopyCommand::Disconnect => Ok(connection::disconnect(&self.device()?).await?),
            CopyCommand::Flush => Ok(self.folder().flush().await?),
            CopyCommand::Promote => Ok(self.resource()?.promote().await?),
            CopyCommand::GoOnAlone => Box::pin(self.go_on_alone()).await,
            CopyCommand::Open { epoch } => {
                self.edit_identity(|identity| identity.epoch = epoch).await?;
                self.edit_device(|device| device.is_open = true)
            }
            CopyCommand::Close => self.close().await,
            CopyCommand::EndStall => Ok(self.resource()?.resume().await?),
            CopyCommand::Demote => {
                self.unmount().await?;
                Ok(self.resource()?.demote().await?)
            }
        }
    }
}

fn check_host() -> Result<(), CopyError> {
    host_support::find().cure().map_or(Ok(()), |cure| Err(CopyError::Unsupported(cure)))
}
