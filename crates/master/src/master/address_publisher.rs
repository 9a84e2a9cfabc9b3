//! Passes the masters' addresses on to the agents and to the admin's kubeconfig on this host.

use std::sync::Arc;
use std::time::Duration;

use crate::master::MasterContext;
use crate::pki::write_private;
use crate::{admin, bootstrap};

/// How often to check whether the masters' addresses have changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long the cluster usually takes at most to record this master's new address.
const RECORD_TIMEOUT: Duration = Duration::from_secs(15);

/// Publishes every change of the masters' addresses.
pub(super) async fn publish_changes(shared: Arc<MasterContext>) {
    let mut interval = tokio::time::interval(CHECK_INTERVAL);
    let mut published = Vec::new();
    loop {
        interval.tick().await;
        let addresses = shared.master_addresses();
        if addresses != published {
            refresh_kubeconfig(&shared, &addresses);
            shared.sessions.announce_masters(&addresses);
            published = addresses;
        }
    }
}

/// Points the kubeconfig of a removed master to the others, because kubectl tries only the first server.
pub(super) fn publish_removal(shared: &MasterContext) {
    let mut others = shared.master_addresses();
    others.retain(|address| *address != shared.config.client_address);
    refresh_kubeconfig(shared, &others);
}

/// Says what to do if the cluster does not follow this master to a new address.
pub(super) async fn warn_if_unrecorded(shared: Arc<MasterContext>) {
    tokio::time::sleep(RECORD_TIMEOUT).await;
    let own = bootstrap::member_from_config(&shared.config);
    if shared.node.members().iter().all(|known| known.member != own) {
        tracing::warn!(
            "the cluster has not recorded this master's new name or addresses yet: the name must be free, \
             and a majority of the masters must run this release; if the others moved too, list a new \
             address of one master in join of all others, and restart them"
        );
    }
}

/// Updates the servers in the admin's kubeconfig, if a master of this cluster wrote it.
fn refresh_kubeconfig(shared: &MasterContext, addresses: &[String]) {
    let path = admin::kubeconfig_path(&shared.config);
    let old = std::fs::read_to_string(&path).unwrap_or_default();
    if let Some(new) = admin::kubeconfig::with_servers(&old, shared.keys.authority.certificate(), addresses)
        && let Err(error) = write_private(&path, new.as_bytes())
    {
        tracing::warn!(%error, "failed to update the admin kubeconfig");
    }
}
