//! Shares `[cluster]` between the masters through the store. A master reads the settings once, at its
//! start, and then stores what its own configuration changes.

mod record;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use xebec_apiserver::store::decode_entry;
use xebec_host::wakeups::next_tick;
use xebec_model::{container, env_var, workload};
use xebec_raft::RaftNode;
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};

use self::record::{SettingsRecord, unreadable_error};
use crate::config::{ClusterConfig, MasterConfig};
use crate::error::MasterError;
use crate::master::MasterContext;
use xebec_apiserver::store::put_json;

/// The pause between two attempts to store the settings, and between two checks for changes.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The operation that stores the settings of a new cluster.
pub(crate) fn initial_record(own_id: u64, founder: &MasterConfig) -> Result<Operation, MasterError> {
    let configured = founder.founding_settings().map_err(MasterError::Refused)?;
    let mut record = SettingsRecord::new(&configured, [].into());
    // Whoever chooses loopback wants no other host to connect.
    if founder.envtest.is_none()
        && founder.client_address.parse().is_ok_and(|own: SocketAddr| !own.ip().is_loopback())
    {
        record.listen_on_all_addresses();
    }
    Ok(put(&record.merge(own_id, &configured).map_err(MasterError::Refused)?))
}

/// The settings that this master runs with: its own, and the cluster's for the rest.
///
/// # Errors
/// [`MasterError::Refused`] if the configuration contradicts the cluster's networks.
pub(crate) fn resolve(
    node: &RaftNode,
    own_id: u64,
    configured: &ClusterConfig,
) -> Result<ClusterConfig, MasterError> {
    let settings = load(node, &node.state()).and_then(|record| record.merge(own_id, configured)?.to_config());
    settings.map_err(MasterError::Refused)
}

/// Stores this master's configuration once there is a leader. Then warns when the cluster's settings
/// differ from those that this master runs with.
pub(crate) async fn publish(shared: Arc<MasterContext>, own_id: u64, configured: ClusterConfig) {
    let node = &shared.node;
    while let Err(error) = store(node, own_id, &configured).await {
        tracing::debug!(%error, "failed to store the cluster's settings; will retry");
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    while stored(node).as_ref() == Ok(&shared.config.cluster) {
        next_tick(CHECK_INTERVAL).await;
    }
    tracing::warn!(
        "another master has changed the cluster's settings: remove differing keys from this master's \
         [cluster], and restart it"
    );
}

/// The settings as they are now, which may be newer than those that this master runs with.
pub(crate) fn stored(node: &RaftNode) -> Result<ClusterConfig, String> {
    load(node, &node.state())?.to_config()
}

async fn store(node: &RaftNode, own_id: u64, configured: &ClusterConfig) -> Result<(), MasterError> {
    node.barrier().await?;
    let state = node.state();
    let old = load(node, &state).map_err(MasterError::Refused)?;
    // Another master has recorded other networks since this one started. The caller warns of that.
    let Ok(new) = old.clone().merge(own_id, configured) else { return Ok(()) };
    let precondition = match state.get(&key()) {
        Some(_) if new == old => return Ok(()),
        Some(entry) => Precondition::AtRevision(key(), entry.revision),
        None => Precondition::Absent(key()),
    };
    let transaction = Transaction {
        preconditions: vec![precondition],
        operations: vec![put(&new)],
        ..Transaction::default()
    };
    match node.propose(&transaction).await? {
        TransactionReply::Applied { .. } => Ok(()),
        TransactionReply::Refused(_) => Err(MasterError::Refused("they changed meanwhile".to_owned())),
    }
}

fn load(node: &RaftNode, state: &State) -> Result<SettingsRecord, String> {
    if let Some(entry) = state.get(&key()) {
        return serde_json::from_slice(&entry.value).map_err(|error| unreadable_error(&error));
    }
    let voters = node.members().into_iter().filter(|member| member.voter).map(|member| member.raft_id);
    Ok(SettingsRecord::new(&proxy_networks(state).unwrap_or_default(), voters.collect()))
}

/// The networks in the proxy's DaemonSet. Release 0.1.0 stored no record.
fn proxy_networks(state: &State) -> Option<ClusterConfig> {
    let entry = state.get(&Key::new("apps/daemonsets", "kube-system", "kube-proxy"))?;
    let daemon_set = decode_entry(entry)?;
    let proxy = workload::spec::template::spec::CONTAINERS.get(&daemon_set).next()?;
    let [pod_cidr, service_cidr] = ["XEBEC_POD_CIDR", "XEBEC_SERVICE_CIDR"].map(|name| {
        let variable = container::ENV.find(proxy)?.find(|variable| env_var::NAME.get(variable) == name)?;
        env_var::VALUE.find(variable).map(str::to_owned)
    });
    let networks = ClusterConfig { pod_cidr, service_cidr, ..ClusterConfig::default() };
    networks.check().is_ok().then_some(networks)
}

fn put(record: &SettingsRecord) -> Operation {
    put_json(key(), record)
}

fn key() -> Key {
    Key::new("xebec/cluster", "", "settings")
}
