//! The bounded table of UDP flows, with their idle timeouts. It knows nothing of sockets and takes
//! the time as an argument.
//!
//! There are two kinds of flows: short exchanges of one request and one reply, such as DNS, and
//! long-lived ones. When the table is full, each kind keeps at least half of it, so that neither can
//! evict the other.

use std::net::SocketAddr;
use std::num::NonZeroUsize;

use lru::LruCache;
use serde::{Deserialize, Serialize};
use slab::Slab;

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
    /// When the table is full, the flow that was idle longest goes first, per kind.
    short: LruCache<FlowKey, usize>,
    long_lived: LruCache<FlowKey, usize>,
    limit: usize,
}

struct FlowEntry<T> {
    key: FlowKey,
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
    pub(super) fn new(limit: NonZeroUsize) -> Self {
        let short = LruCache::unbounded();
        let long_lived = LruCache::unbounded();
        Self { entries: Slab::new(), short, long_lived, limit: limit.get() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Finds the flow of a client's datagram and restarts its idle timeout.
    pub(super) fn find_by_client(&mut self, key: FlowKey, now_ms: u64) -> Option<(usize, &T)> {
        let known = self.long_lived.get(&key).or_else(|| self.short.get(&key));
        let number = *known?;
        let entry = &mut self.entries[number];
        entry.last_ms = now_ms;
        if entry.answered && !entry.long_lived {
            entry.long_lived = true;
            self.short.pop(&key);
            self.long_lived.put(key, number);
        }
        Some((number, &entry.flow))
    }

    /// Finds the flow of an endpoint's datagram and restarts its idle timeout.
    pub(super) fn find_by_endpoint(&mut self, number: usize, now_ms: u64) -> Option<(FlowKey, &T)> {
        let entry = self.entries.get_mut(number)?;
        entry.last_ms = now_ms;
        entry.answered = true;
        let same_kind = if entry.long_lived { &mut self.long_lived } else { &mut self.short };
        same_kind.promote(&entry.key);
        Some((entry.key, &entry.flow))
    }

    pub(super) fn get(&self, number: usize) -> Option<&T> {
        self.entries.get(number).map(|entry| &entry.flow)
    }

    /// Adds a new flow. If the table is full, this removes the flow that was idle longest.
    pub(super) fn add(&mut self, key: FlowKey, flow: T, now_ms: u64) -> usize {
        if self.entries.len() >= self.limit {
            self.evict_one();
        }
        let entry = FlowEntry { key, last_ms: now_ms, answered: false, long_lived: false, flow };
        let number = self.entries.insert(entry);
        self.short.put(key, number);
        number
    }

    fn evict_one(&mut self) {
        let short = self.short.len() > self.limit / 2 || self.long_lived.is_empty();
        let evicted = if short { self.short.pop_lru() } else { self.long_lived.pop_lru() };
        if let Some((_, number)) = evicted {
            self.entries.remove(number);
        }
    }

    pub(super) fn remove(&mut self, number: usize) {
        if let Some(entry) = self.entries.try_remove(number) {
            let same_kind = if entry.long_lived { &mut self.long_lived } else { &mut self.short };
            same_kind.pop(&entry.key);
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
        let short = &mut self.short;
        let long_lived = &mut self.long_lived;
        self.entries.retain(|_, entry| {
            let expired = expired(entry);
            if expired {
                let same_kind = if entry.long_lived { &mut *long_lived } else { &mut *short };
                same_kind.pop(&entry.key);
            }
            !expired
        });
    }
}

#[cfg(test)]
mod tests;
