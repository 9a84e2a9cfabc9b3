//! Passes the masters' addresses and CAs on to the agents and to the admin's kubeconfig on this host.

use std::sync::Arc;
use std::time::Duration;

use xebec_apiserver::authentication::certificate_revocation::REVOCATIONS;
use xebec_host::wakeups::next_tick_at;

use crate::master::MasterContext;
use crate::{admin, bootstrap};

/// How often to check whether the masters' addresses have changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How often to check the expiry of the admin's certificate, in wall-clock time.
const EXPIRY_CHECK_SECONDS: i64 = 3600;
/// How long the cluster usually takes at most to record this master's new address.
const RECORD_TIMEOUT: Duration = Duration::from_secs(15);

/// Publishes every change of the masters' addresses and of the CAs, and replaces a certificate that was revoked
/// or expires soon.
pub(super) async fn publish_changes(shared: Arc<MasterContext>) {
    let mut published = None;
    let mut key_changes = shared.keys.subscribe();
    loop {
        key_changes.mark_unchanged();
        let current = (
            shared.master_addresses(),
            shared.describe_cluster(),
            shared.node.state().changed_at(REVOCATIONS),
            shared.now().as_second() / EXPIRY_CHECK_SECONDS,
        );
        if published.as_ref() != Some(&current) {
            refresh_kubeconfig(&shared, &current.0);
            shared.sessions.announce_masters(&current.1);
            published = Some(current);
        }
        let _ = tokio::time::timeout_at(next_tick_at(CHECK_INTERVAL), key_changes.changed()).await;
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

/// Updates the admin's kubeconfig, if a master of this cluster wrote it.
fn refresh_kubeconfig(shared: &MasterContext, addresses: &[String]) {
    if let Err(error) = admin::refresh_kubeconfig(
        &shared.config,
        addresses,
        &shared.keys(),
        &shared.node.state(),
        shared.now(),
    ) {
        tracing::warn!(%error, "failed to update the admin kubeconfig");
    }
}
