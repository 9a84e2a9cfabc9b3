//! Gives the node of `xebec up` a join token whenever it needs one.
//!
//! The master's own files prove the right to that. The admin's kubeconfig may have expired, or name another cluster.

use std::convert::Infallible;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::time::{Instant, sleep};
use xebec_agent::{AgentConfig, NodeMembership, check_membership, needs_token};
use xebec_client::{Channel, Client, Credentials, Identity, Trust};
use xebec_host::wakeups::next_tick;
use xebec_master::{AdminCredentials, MasterConfig, MasterError};
use xebec_rpc::v1;
use xebec_rpc::v1::cluster_client::ClusterClient;

use super::POLL_INTERVAL;
use crate::node_name;
use crate::private_file::write_private;

/// The lifetime of the node's join token, in seconds.
const TOKEN_SECONDS: u32 = 600;
/// How long the master may take to answer.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(30);
const EXPIRY_CHECK_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct NodeTokenSupplier<'a> {
    pub(super) master: &'a MasterConfig,
    pub(super) node: &'a AgentConfig,
    /// Used only after the master was removed from the cluster, or replaced.
    pub(super) kubeconfig: &'a Path,
}

impl NodeTokenSupplier<'_> {
    /// Returns when the master answers, so that a user can run xctl as soon as the service has started.
    pub(super) async fn prepare_start(&self) -> Result<()> {
        let deadline = Instant::now() + STARTUP_TIMEOUT;
        while Instant::now() < deadline {
            match check_membership(self.node).await? {
                NodeMembership::Accepted => return Ok(()),
                NodeMembership::Unknown => sleep(POLL_INTERVAL).await,
                NodeMembership::NeedsToken(why) => {
                    tracing::info!(why, "the node needs a join token");
                    return match self.prepare_join().await {
                        // The agent starts with a refused certificate too, and the admin needs the master for the cure.
                        Err(error) if !needs_token(self.node)? => {
                            log_failure(&error);
                            Ok(())
                        }
                        outcome => outcome,
                    };
                }
            }
        }
        tracing::warn!("no master answers yet; starting the node anyway");
        Ok(())
    }

    /// A certificate also expires while the process runs: on a suspended host, or when the clock is set after a boot.
    pub(super) async fn supply_after_expiry(&self) -> Infallible {
        loop {
            next_tick(EXPIRY_CHECK_INTERVAL).await;
            if matches!(needs_token(self.node), Ok(true))
                && let Err(error) = self.prepare_join().await
            {
                log_failure(&error);
            }
        }
    }

    async fn prepare_join(&self) -> Result<()> {
        let admin = self.connect_as_admin().await?;
        // Only a node with a new key needs this. A webhook whose pod waits for this very node may refuse it.
        if let Err(error) = node_name::release(&admin, &self.node.name).await {
            tracing::warn!("cannot free the node's name: {error:#}");
        }
        let create = |channel: Channel| async move {
            let request = v1::CreateTokenRequest { ttl_seconds: TOKEN_SECONDS, ..Default::default() };
            ClusterClient::new(channel).create_token(request).await
        };
        let token = admin.call_service(true, create).await?.into_inner().token;
        write_private(self.node.token_file.as_deref().expect("`xebec up` sets token_file"), &token)
    }

    async fn connect_as_admin(&self) -> Result<Client> {
        let deadline = Instant::now() + STARTUP_TIMEOUT;
        let AdminCredentials { ca, certificate, key, .. } = loop {
            match xebec_master::request_admin_credentials(self.master).await {
                Ok(credentials) => break credentials,
                Err(MasterError::Removed { .. } | MasterError::Replaced { .. }) => {
                    return Ok(Client::from_kubeconfig(self.kubeconfig)?);
                }
                Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
                Err(error) => {
                    return Err(error)
                        .context(format!("the master did not come up within {STARTUP_TIMEOUT:?}"));
                }
            }
        };
        let identity = Identity::Certificate { certificate: certificate.into(), key: key.into() };
        let credentials = Credentials { trust: Trust::Ca(ca.into()), identity };
        Ok(Client::new(vec![self.master.client_address.parse()?], &credentials)?)
    }
}

fn log_failure(error: &anyhow::Error) {
    tracing::error!("cannot create a join token for the node: {error:#}");
}
