//! Keeps a master's certificates and keys current: renews those of its ports at every start and once a day, and follows
//! a rotation of the cluster's keys.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::watch;
use xebec_host::wakeups::next_tick;
use xebec_state::State;

use crate::error::MasterError;
use crate::further_addresses::FurtherAddresses;
use crate::master::MasterContext;
use crate::pki::{ClusterKeys, KeyRotation, issue_front_proxy};

/// The interval of certificate renewals, in wall-clock time. The certificates are valid for a week.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// How often to look at the keys and at the clock. One long sleep would not do: it pauses while the host is suspended,
/// and ignores changes of the clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const ROTATION_CHECK_INTERVAL: Duration = Duration::from_millis(200);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The keys that a master uses and has saved.
#[derive(Clone)]
pub(super) struct SavedKeys {
    keys: Arc<ClusterKeys>,
    /// When it issued its certificates with them.
    issued: Timestamp,
    /// The last change of the stored keys, once they were compared with these.
    changed_at: Option<u64>,
}

impl SavedKeys {
    pub(super) fn new(keys: Arc<ClusterKeys>, issued: Timestamp) -> Self {
        Self { keys, issued, changed_at: None }
    }
}

/// Uses these keys for everything that this master signs and verifies, and saves what its next start needs.
pub(super) fn adopt(shared: &MasterContext, keys: Arc<ClusterKeys>) -> Result<SavedKeys, MasterError> {
    let now = shared.now();
    shared.api.set_token_keys(keys.token_keys()?);
    let [client, peer] =
        shared.ports.each_ref().map(|port| port.renew(&shared.config, &keys, &shared.files, now));
    if shared.keys() != keys {
        shared.api.aggregator().set_front_proxy(issue_front_proxy(&keys)?);
        shared.node.reconnect_peers();
        shared.keys.send_replace(keys.clone());
    }
    client.and(peer).map(|()| SavedKeys::new(keys, now))
}

/// A master must start on a full disk. Only its next start and the commands on its host read the files.
pub(super) fn unless_disk_is_full<T>(outcome: Result<T, MasterError>) -> Result<Option<T>, MasterError> {
    match outcome {
        Err(MasterError::Io { path, source })
            if matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
        {
            tracing::warn!(path = %path.display(), "cannot save a new certificate, because the disk is full");
            Ok(None)
        }
        outcome => outcome.map(Some),
    }
}

/// Never returns. The present certificate has the `addresses` that the receiver has seen last.
pub(super) async fn run(
    shared: Arc<MasterContext>,
    mut saved: Option<SavedKeys>,
    mut addresses: watch::Receiver<FurtherAddresses>,
) {
    loop {
        if addresses.borrow_and_update().has_changed() {
            tracing::debug!("renewing the certificates for the host's new addresses");
            saved = None;
        }
        let state = shared.node.state();
        let period = match keep_up(&shared, &state, &mut saved).await {
            Ok(()) if KeyRotation::read(&state).is_some() => ROTATION_CHECK_INTERVAL,
            Ok(()) | Err(MasterError::Propose(_)) => CHECK_INTERVAL,
            Err(error) => {
                tracing::error!(%error, "failed to renew the certificates; will retry");
                RETRY_INTERVAL
            }
        };
        drop(state);
        next_tick(period).await;
    }
}

async fn keep_up(
    shared: &MasterContext,
    state: &State,
    saved: &mut Option<SavedKeys>,
) -> Result<(), MasterError> {
    let changed_at = Some(ClusterKeys::changed_at(state));
    let fresh = saved.as_ref().filter(|saved| !is_renewal_due(saved.issued, shared.now()));
    if fresh.is_none_or(|fresh| fresh.changed_at != changed_at) {
        let Some(keys) = ClusterKeys::load(state, &shared.sealing_key)? else { return Ok(()) };
        let current = match fresh.filter(|fresh| *fresh.keys == keys) {
            Some(unchanged) => unchanged.clone(),
            None => adopt(shared, Arc::new(keys))?,
        };
        *saved = Some(SavedKeys { changed_at, ..current });
    }
    let Some(rotation) = KeyRotation::read(state) else { return Ok(()) };
    let transaction = if rotation.followers.contains(&shared.raft_id) {
        let members = shared.node.members().iter().map(|member| member.raft_id).collect();
        rotation.advance(state, &members, shared.now())?
    } else {
        // A start takes the keys from the state on disk, and needs them to hear of any later entry.
        shared.node.persist_state().await?;
        Some(rotation.follow(state, shared.raft_id, shared.now()))
    };
    if let Some(transaction) = transaction {
        // A refusal means that another master was faster.
        shared.node.propose(&transaction).await?;
    }
    Ok(())
}

/// Whether a day has passed. A clock that was set back counts too: the certificates may not be
/// valid yet.
fn is_renewal_due(issued: Timestamp, now: Timestamp) -> bool {
    (now.as_second() - issued.as_second()).unsigned_abs() >= RENEWAL_INTERVAL.as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_renewal_follows_clock_changes() {
        let issued: Timestamp = "2026-11-24T10:00:00Z".parse().expect("a time");
        let due =
            ["2026-11-25T09:59:59Z", "2026-11-25T10:00:00Z", "2026-12-24T10:00:00Z", "1970-01-01T00:00:20Z"]
                .map(|now| is_renewal_due(issued, now.parse().expect("a time")));
        assert_eq!(due, [false, true, true, true]);
    }
}
