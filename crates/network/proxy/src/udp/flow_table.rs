//! The bounded table of UDP flows, with their idle timeouts. It knows nothing of sockets and takes
//! the time as an argument.
//!
//! There are two kinds of flows: short exchanges of one request and one reply, such as DNS, and
//! long-lived ones. A tenant that has used up its share loses its own flow that was idle longest. Each kind
//! keeps at least half of that share, so that neither can evict the other.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;

use lru::LruCache;
use serde::{Deserialize, Serialize};
use slab::Slab;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

/// The idle timeout of a flow with one request and its reply, such as a DNS query.
pub(super) const SHORT_IDLE_MS: u64 = 30_000;
/// The idle timeout of a flow that continued after the first reply.
pub(super) const LONG_LIVED_IDLE_MS: u64 = 120_000;

/// A client and its original destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FlowKey {
    pub(crate) client: SocketAddr,
    pub(crate) destination: SocketAddr,
}

/// Flows by key, and by a number that is valid while the flow exists.
pub(super) struct FlowTable<T> {
    entries: Slab<FlowEntry<T>>,
    numbers: HashMap<FlowKey, usize>,
    /// Only tenants that have a flow.
    tenants: HashMap<Arc<str>, TenantFlows>,
    limit: SharedLimit,
}

/// The numbers of a tenant's flows, in the order of their last use.
struct TenantFlows {
    short: LruCache<usize, ()>,
    long_lived: LruCache<usize, ()>,
}

impl TenantFlows {
    fn new() -> Self {
        Self { short: LruCache::unbounded(), long_lived: LruCache::unbounded() }
    }

    fn count(&self) -> usize {
        self.short.len() + self.long_lived.len()
    }

    fn of_kind(&mut self, is_long_lived: bool) -> &mut LruCache<usize, ()> {
        if is_long_lived { &mut self.long_lived } else { &mut self.short }
    }

    fn next_to_evict(&self) -> Option<usize> {
        let larger = if self.short.len() > self.long_lived.len() { &self.short } else { &self.long_lived };
        larger.peek_lru().map(|(number, ())| *number)
    }
}

struct FlowEntry<T> {
    key: FlowKey,
    tenant: Arc<str>,
    _permit: SharePermit,
    last_ms: u64,
    answered: bool,
    long_lived: bool,
    flow: T,
}

impl<T> FlowEntry<T> {
    fn is_expired(&self, now_ms: u64) -> bool {
        let idle = if self.long_lived { LONG_LIVED_IDLE_MS } else { SHORT_IDLE_MS };
        now_ms.saturating_sub(self.last_ms) >= idle
    }
}

impl<T> FlowTable<T> {
    /// An empty table for at most `limit` flows.
    pub(super) fn new(limit: usize) -> Self {
        let limit = SharedLimit::new("proxy's UDP flows", limit, TenantShare::ThreeQuarters);
        Self { entries: Slab::new(), numbers: HashMap::new(), tenants: HashMap::new(), limit }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Finds the flow of a client's datagram and restarts its idle timeout.
    pub(super) fn find_by_client(&mut self, key: FlowKey, now_ms: u64) -> Option<(usize, &T)> {
        let number = *self.numbers.get(&key)?;
        let entry = &mut self.entries[number];
        entry.last_ms = now_ms;
        let flows = self.tenants.get_mut(&entry.tenant)?;
        if entry.answered && !entry.long_lived {
            entry.long_lived = true;
            flows.short.pop(&number);
        }
        flows.of_kind(entry.long_lived).put(number, ());
        Some((number, &entry.flow))
    }

    /// Finds the flow of an endpoint's datagram and restarts its idle timeout.
    pub(super) fn find_by_endpoint(&mut self, number: usize, now_ms: u64) -> Option<(FlowKey, &T)> {
        let entry = self.entries.get_mut(number)?;
        entry.last_ms = now_ms;
        entry.answered = true;
        self.tenants.get_mut(&entry.tenant)?.of_kind(entry.long_lived).promote(&number);
        Some((entry.key, &entry.flow))
    }

    pub(super) fn get(&self, number: usize) -> Option<&T> {
        self.entries.get(number).map(|entry| &entry.flow)
    }

    /// Adds a new flow, and evicts others until it fits. No client is refused, because most flows have ended long
    /// before they expire.
    pub(super) fn add(&mut self, key: FlowKey, tenant: Arc<str>, flow: T, now_ms: u64) -> usize {
        while self.limit.check_room(&tenant, 1).is_err() {
            // A tenant without a flow finds no room only if the whole table is full.
            let largest = || self.tenants.values().max_by_key(|flows| flows.count());
            let Some(number) =
                self.tenants.get(&tenant).or_else(largest).and_then(TenantFlows::next_to_evict)
            else {
                break;
            };
            self.remove(number);
        }
        self.adopt(key, tenant, flow, now_ms)
    }

    /// Adds a flow even beyond its tenant's share.
    pub(super) fn adopt(&mut self, key: FlowKey, tenant: Arc<str>, flow: T, now_ms: u64) -> usize {
        let _permit = self.limit.adopt(&tenant, 1);
        let flows = self.tenants.entry(tenant.clone()).or_insert_with(TenantFlows::new);
        let entry =
            FlowEntry { key, tenant, _permit, last_ms: now_ms, answered: false, long_lived: false, flow };
        let number = self.entries.insert(entry);
        flows.short.put(number, ());
        self.numbers.insert(key, number);
        number
    }

    pub(super) fn remove(&mut self, number: usize) {
        let Some(entry) = self.entries.try_remove(number) else { return };
        self.numbers.remove(&entry.key);
        let flows = self.tenants.get_mut(&entry.tenant).expect("a tenant is listed while it has a flow");
        flows.of_kind(entry.long_lived).pop(&number);
        if flows.count() == 0 {
            self.tenants.remove(&entry.tenant);
        }
    }

    /// Each flow, and whether it is long-lived.
    pub(super) fn into_flows(self) -> impl Iterator<Item = (FlowKey, T, bool)> {
        self.entries.into_iter().map(|(_, entry)| (entry.key, entry.flow, entry.long_lived))
    }

    /// Removes flows that were idle for too long.
    pub(super) fn expire(&mut self, now_ms: u64) {
        self.drop_if(|entry| entry.is_expired(now_ms));
    }

    /// Removes flows that `keep` rejects.
    pub(super) fn retain(&mut self, keep: impl Fn(FlowKey, &T) -> bool) {
        self.drop_if(|entry| !keep(entry.key, &entry.flow));
    }

    fn drop_if(&mut self, expired: impl Fn(&FlowEntry<T>) -> bool) {
        let numbers = self.entries.iter().filter(|(_, entry)| expired(entry)).map(|(number, _)| number);
        for number in Vec::from_iter(numbers) {
            self.remove(number);
        }
    }
}

#[cfg(test)]
mod tests;
