//! Looks up the addresses behind Services of type `ExternalName`.
//!
//! A lookup holds a thread, so each namespace runs one at a time. While DNS fails, the last addresses stay in use.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::StatusCode;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};
use xebec_ingress_routes::{ErrorReason, ExternalServer};
use xebec_shares::{KeyedLocks, TenantCache};
use xebec_traffic::IngressFault;

const MAX_NAMES: usize = 4096;
const MAX_ADDRESSES: usize = 32;
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// For a name without an address, whose requests all fail meanwhile.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const MAX_WAIT: Duration = Duration::from_secs(5);
const NO_ADDRESS: ErrorReason = ErrorReason::new(
    StatusCode::BAD_GATEWAY,
    "the externalName of the Service has no address, or only loopback and link-local ones",
)
.with_fault(IngressFault::NoExternalAddress);

pub(crate) struct ExternalNames {
    known: Mutex<TenantCache<Arc<ExternalServer>, KnownAddresses>>,
    lanes: KeyedLocks,
}

struct KnownAddresses {
    addresses: Arc<[SocketAddr]>,
    refresh_at: Instant,
}

impl KnownAddresses {
    fn new(addresses: Arc<[SocketAddr]>, now: Instant) -> Self {
        let interval = if addresses.is_empty() { RETRY_INTERVAL } else { REFRESH_INTERVAL };
        Self { addresses, refresh_at: now + interval }
    }
}

impl ExternalNames {
    pub(crate) fn new() -> Self {
        Self { known: Mutex::new(TenantCache::new(MAX_NAMES)), lanes: KeyedLocks::default() }
    }

    pub(crate) async fn resolve(
        &self,
        namespace: &str,
        server: &Arc<ExternalServer>,
    ) -> Result<Arc<[SocketAddr]>, ErrorReason> {
        if self.claim_lookup(namespace, server)
            && timeout(MAX_WAIT, self.look_up(namespace, server)).await.is_err()
        {
            tracing::debug!(host = server.host, "the lookup of an external name timed out");
        }
        let addresses = self.known().get_mut(namespace, server).map(|known| Arc::clone(&known.addresses));
        addresses.filter(|addresses| !addresses.is_empty()).ok_or(NO_ADDRESS)
    }

    /// Whether this request must look the name up. Of those for a known name, one in each interval does.
    fn claim_lookup(&self, namespace: &str, server: &Arc<ExternalServer>) -> bool {
        let now = Instant::now();
        let mut cache = self.known();
        let Some(known) = cache.get_mut(namespace, server) else { return true };
        let is_due = known.refresh_at <= now;
        if is_due {
            *known = KnownAddresses::new(Arc::clone(&known.addresses), now);
        }
        is_due
    }

    async fn look_up(&self, namespace: &str, server: &Arc<ExternalServer>) {
        let is_known = || self.known().get_mut(namespace, server).is_some();
        let was_known = is_known();
        let lane = self.lanes.acquire(namespace).await;
        if !was_known && is_known() {
            return;
        }
        let target = (server.host.clone(), server.port);
        // The thread keeps the lane, also if the client leaves.
        let Ok((found, _lane)) = spawn_blocking(move || (target.to_socket_addrs(), lane)).await else {
            return;
        };
        tracing::debug!(host = server.host, ?found, "looked an external name up");
        if found.is_ok() || !was_known {
            let addresses = select_addresses(found.unwrap_or_default());
            let known = KnownAddresses::new(addresses, Instant::now());
            self.known().insert(namespace, Arc::clone(server), known);
        }
    }

    fn known(&self) -> MutexGuard<'_, TenantCache<Arc<ExternalServer>, KnownAddresses>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps the addresses that an endpoint may have too, of the family that the resolver prefers.
fn select_addresses(found: impl Iterator<Item = SocketAddr>) -> Arc<[SocketAddr]> {
    let is_local = |address: &SocketAddr| match address.ip().to_canonical() {
        IpAddr::V4(ip) => ip.is_unspecified() || ip.is_loopback() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unspecified() || ip.is_loopback() || ip.is_unicast_link_local(),
    };
    let mut allowed = found.filter(|address| !is_local(address)).peekable();
    let prefers_ipv4 = allowed.peek().is_some_and(SocketAddr::is_ipv4);
    allowed.filter(|address| address.is_ipv4() == prefers_ipv4).take(MAX_ADDRESSES).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_and_the_second_family_are_left_out() {
        let found = "0.0.0.0:1 [::ffff:127.0.0.1]:1 169.254.7.7:1 [fe80::1]:1 192.0.2.1:1 [2001:db8::1]:1 192.0.2.2:1";
        let selected = select_addresses(found.split(' ').map(|text| text.parse().expect("an address")));
        assert_eq!(format!("{selected:?}"), "[192.0.2.1:1, 192.0.2.2:1]");
    }
}
