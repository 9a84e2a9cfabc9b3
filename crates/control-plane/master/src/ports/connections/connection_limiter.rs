//! Limits the number of connections, in total, per address and per tenant.
//!
//! A client authenticates by a certificate, or by the token of a request. Unauthenticated clients have
//! a smaller share. When a new connection needs a place, the oldest unauthenticated one is evicted. So
//! a flood of anonymous connections locks nobody out, and an authenticated connection is never evicted.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use tokio_util::sync::CancellationToken;
use xebec_apiserver::User;
use xebec_shares::{ShareExceeded, SharePermit, SharedLimit, TenantShare};

/// One address may hold all permits except one in this many. Many clients share an address behind a
/// load balancer or NAT.
const RESERVED_FROM_ADDRESS: usize = 4;
/// Unauthenticated clients may hold one in this many of all permits.
const ANONYMOUS_SHARE: usize = 4;
/// One address may hold one in this many of the unauthenticated permits.
const ANONYMOUS_SHARE_OF_ADDRESS: usize = 4;
/// The host part of an IPv6 address, in bits. A host can choose it freely.
const HOST_BITS: u32 = 64;

/// The connection permits of a port.
#[derive(Debug)]
pub(super) struct ConnectionLimiter {
    capacity: usize,
    tenants: SharedLimit,
    table: Mutex<PermitTable>,
}

#[derive(Debug, Default)]
struct PermitTable {
    /// The number of the next connection. Older connections have smaller numbers.
    next: u64,
    held: usize,
    sources: HashMap<IpAddr, SourcePermits>,
    /// The unauthenticated connections by their numbers, with their source addresses.
    evictable: BTreeMap<u64, EvictableConnection>,
}

/// The permits of one address.
#[derive(Debug, Default)]
struct SourcePermits {
    held: usize,
    anonymous: BTreeSet<u64>,
}

/// The permit of a connection, released on drop.
#[derive(Debug)]
pub(super) struct ConnectionPermit {
    limiter: Arc<ConnectionLimiter>,
    number: u64,
    source: IpAddr,
    authenticated: AtomicBool,
    share: OnceLock<SharePermit>,
    eviction: CancellationToken,
}

#[derive(Debug)]
struct EvictableConnection {
    source: IpAddr,
    eviction: CancellationToken,
}

impl ConnectionLimiter {
    /// A limiter for this many connections.
    pub(super) fn new(capacity: usize) -> Arc<Self> {
        let tenants = SharedLimit::new("connections", capacity, TenantShare::Half);
        Arc::new(Self { capacity, tenants, table: Mutex::default() })
    }

    /// Acquires a permit. `authenticated` means that the client presented a certificate. Evicts an
    /// unauthenticated connection if necessary. Returns `None` if there is none to evict.
    pub(super) fn acquire(
        self: &Arc<Self>,
        address: IpAddr,
        authenticated: bool,
    ) -> Option<ConnectionPermit> {
        let source = host(address);
        let table = &mut *self.table();
        let max_per_address = self.capacity - self.capacity / RESERVED_FROM_ADDRESS;
        let max_anonymous = (self.capacity / ANONYMOUS_SHARE).max(1);
        let max_anonymous_per_address = (max_anonymous / ANONYMOUS_SHARE_OF_ADDRESS).max(1);
        let permits = table.sources.get(&source);
        let (held_by_source, anonymous_of_source) =
            permits.map_or((0, 0), |permits| (permits.held, permits.anonymous.len()));
        if held_by_source >= max_per_address
            || !authenticated && anonymous_of_source >= max_anonymous_per_address
        {
            let oldest = permits.and_then(|permits| permits.anonymous.first().copied());
            table.evict(oldest?);
        } else if table.held >= self.capacity || !authenticated && table.evictable.len() >= max_anonymous {
            let oldest = table.evictable.keys().next().copied();
            table.evict(oldest?);
        }
        let number = table.next;
        let eviction = CancellationToken::new();
        table.next += 1;
        table.held += 1;
        let permits = table.sources.entry(source).or_default();
        permits.held += 1;
        if !authenticated {
            permits.anonymous.insert(number);
            table.evictable.insert(number, EvictableConnection { source, eviction: eviction.clone() });
        }
        let authenticated = AtomicBool::new(authenticated);
        Some(ConnectionPermit {
            limiter: self.clone(),
            number,
            source,
            authenticated,
            share: OnceLock::new(),
            eviction,
        })
    }

    fn table(&self) -> MutexGuard<'_, PermitTable> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PermitTable {
    /// Evicts an unauthenticated connection.
    fn evict(&mut self, number: u64) {
        if let Some(EvictableConnection { source, eviction }) = self.evictable.remove(&number) {
            eviction.cancel();
            self.release(source, number);
        }
    }

    fn release(&mut self, source: IpAddr, number: u64) {
        self.held -= 1;
        if let Some(permits) = self.sources.get_mut(&source) {
            permits.held -= 1;
            permits.anonymous.remove(&number);
            if permits.held == 0 {
                self.sources.remove(&source);
            }
        }
    }
}

impl ConnectionPermit {
    /// Records a user of the connection, which counts for the tenant of its first ordinary user. A refusal leaves an
    /// unauthenticated connection open to eviction.
    pub(super) fn admit_user(&self, user: &User) -> Result<(), ShareExceeded> {
        if self.share.get().is_none() && user.is_ordinary() {
            let share = self.limiter.tenants.try_take(user.tenant(), 1)?;
            self.share.get_or_init(|| share);
        }
        self.mark_authenticated();
        Ok(())
    }

    /// Marks the client as authenticated. Its connection is not evicted from now on.
    fn mark_authenticated(&self) {
        if self.authenticated.swap(true, Ordering::Relaxed) {
            return;
        }
        let table = &mut *self.limiter.table();
        if table.evictable.remove(&self.number).is_some()
            && let Some(permits) = table.sources.get_mut(&self.source)
        {
            permits.anonymous.remove(&self.number);
        }
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.authenticated.load(Ordering::Relaxed)
    }

    /// Evicts the connection, unless its client is authenticated.
    pub(super) fn evict_if_anonymous(&self) {
        self.limiter.table().evict(self.number);
    }

    /// Canceled when the connection is evicted.
    pub(super) fn eviction(&self) -> &CancellationToken {
        &self.eviction
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let table = &mut *self.limiter.table();
        // An evicted connection has already released its permit.
        if !self.eviction.is_cancelled() {
            table.evictable.remove(&self.number);
            table.release(self.source, self.number);
        }
    }
}

/// The address that identifies a host: an IPv4 address or an IPv6 /64.
fn host(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let network = address.to_bits() >> HOST_BITS << HOST_BITS;
            Ipv6Addr::from_bits(network).into()
        }
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    fn evicted_indices(permits: &[ConnectionPermit]) -> Vec<usize> {
        let numbered = permits.iter().enumerate();
        numbered.filter(|(_, permit)| permit.eviction().is_cancelled()).map(|(index, _)| index).collect()
    }

    #[test]
    fn anonymous_connections_do_not_block_others() {
        let limiter = ConnectionLimiter::new(64);
        // More anonymous clients than permits, each from its own address.
        let anonymous: Vec<_> = (0..100)
            .map(|index| limiter.acquire(address(index), false).expect("permit is granted"))
            .collect();
        assert_eq!(
            evicted_indices(&anonymous),
            (0..84).collect::<Vec<_>>(),
            "the newest keep a quarter of the permits"
        );
        let authenticated: Vec<_> = (0..64)
            .map(|index| limiter.acquire(address(index % 4), true).expect("permit is granted"))
            .collect();
        assert_eq!(evicted_indices(&anonymous).len(), 100, "all anonymous connections are evicted");
        assert!(evicted_indices(&authenticated).is_empty());
        assert!(limiter.acquire(address(9), true).is_none(), "authenticated clients hold all permits");
        assert!(limiter.acquire(address(9), false).is_none());
        drop(authenticated);
        assert!(limiter.acquire(address(9), false).is_some());
        drop(anonymous);
        let table = limiter.table();
        assert_eq!(
            (table.held, table.sources.len(), table.evictable.len()),
            (0, 0, 0),
            "all permits are released"
        );
    }

    #[test]
    fn request_token_authenticates_the_connection() {
        let limiter = ConnectionLimiter::new(64);
        let client = limiter.acquire(address(1), false).expect("permit is granted");
        assert!(!client.is_authenticated());
        client.mark_authenticated();
        client.evict_if_anonymous();
        let anonymous: Vec<_> =
            (0..20).map(|_| limiter.acquire(address(1), false).expect("permit is granted")).collect();
        assert_eq!(
            evicted_indices(&anonymous),
            (0..16).collect::<Vec<_>>(),
            "an address keeps four anonymous permits"
        );
        assert!(client.is_authenticated() && !client.eviction().is_cancelled());
    }

    #[test]
    fn one_address_cannot_hold_every_permit() {
        let limiter = ConnectionLimiter::new(64);
        let balancer: Vec<_> =
            (0..48).map(|_| limiter.acquire(address(1), true).expect("permit is granted")).collect();
        assert!(limiter.acquire(address(1), true).is_none());
        assert!(limiter.acquire(address(2), true).is_some());
        assert!(evicted_indices(&balancer).is_empty());
        let network = ["2001:db8::1", "2001:db8::ffff:1", "2001:db8:0:1::1", "::ffff:192.0.2.1"];
        let hosts = network.map(|text| host(text.parse().expect("an address")).to_string());
        assert_eq!(hosts, ["2001:db8::", "2001:db8::", "2001:db8:0:1::", "192.0.2.1"]);
    }

    #[test]
    fn one_namespace_cannot_hold_every_permit_from_many_addresses() {
        let limiter = ConnectionLimiter::new(64);
        let connect = |namespace: &str, number: u8| {
            let permit = limiter.acquire(address(number), false).expect("permit is granted");
            let user =
                User { name: format!("system:serviceaccount:{namespace}:{number}"), ..User::default() };
            assert_eq!(permit.admit_user(&user).is_ok(), permit.is_authenticated());
            permit
        };
        let greedy: Vec<_> = (0..100).map(|number| connect("greedy", number)).collect();
        assert_eq!(greedy.iter().filter(|permit| permit.is_authenticated()).count(), 32);
        assert!(connect("modest", 1).is_authenticated());
    }
}
