//! Lends the Raft node and the sealing key to [`xebec_volume_operations`].

use std::sync::{Arc, Weak};

use anyhow::{Context as _, Result, anyhow, ensure};
use futures::StreamExt as _;
use xebec_volume_operations::{MasterHost, ObjectParts};

use crate::master::MasterContext;
use crate::pki::SealingKey;
use crate::services::cluster::backup::open_stream;

/// The master owns the operations, and so this.
pub(crate) struct VolumeHost(pub(crate) Weak<MasterContext>);

impl VolumeHost {
    fn master(&self) -> Result<Arc<MasterContext>> {
        self.0.upgrade().context("the master is stopping")
    }
}

#[tonic::async_trait]
impl MasterHost for VolumeHost {
    async fn confirm_term(&self, number: u64) -> Result<()> {
        let node = self.master()?.node.clone();
        node.barrier().await?;
        ensure!(node.leadership().borrow().leading == Some(number), "this master no longer leads");
        Ok(())
    }

    async fn export_objects(&self) -> Result<ObjectParts> {
        let responses = open_stream(&*self.master()?).await?;
        let parts = responses.map(|response| {
            response.map_err(|status| anyhow!("{}", status.message()))?.part.context("a part is empty")
        });
        Ok(parts.boxed())
    }

    fn seal(&self, name: &str, text: &str) -> Result<String> {
        Ok(SealingKey::new(&self.master()?.sealing_key)?.encrypt(name, text)?)
    }

    fn unseal(&self, name: &str, sealed: &str) -> Result<String> {
        Ok(SealingKey::new(&self.master()?.sealing_key)?.decrypt(name, sealed)?)
    }
}
