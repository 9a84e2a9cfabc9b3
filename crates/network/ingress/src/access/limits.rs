//! Counts the requests of each address to each Ingress. The counts outlast tables.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use http::StatusCode;
use tokio::time::Instant;
use xebec_ingress_routes::access::{ClientLimits, RequestRate};
use xebec_ingress_routes::{ErrorReason, IngressBackend};
use xebec_shares::TenantCache;

/// Beyond these, a client that was quiet for long starts afresh.
const MAX_RATES: usize = 65_536;
const TOO_MANY: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "too many requests from this address");

/// A client of one Ingress.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ClientKey {
    ingress_hash: u64,
    client: IpAddr,
}

type RunningCounts = Arc<Mutex<HashMap<ClientKey, u32>>>;

pub(crate) struct ClientCounters {
    hasher: RandomState,
    /// Until when a client has used up its time.
    used_until: Mutex<TenantCache<(ClientKey, RequestRate), Instant>>,
    running: RunningCounts,
}

/// A request that counts as running until this is dropped.
pub(crate) struct ConcurrencySlot {
    running: RunningCounts,
    key: ClientKey,
}

impl ClientCounters {
    pub(crate) fn new() -> Self {
        Self {
            hasher: RandomState::new(),
            used_until: Mutex::new(TenantCache::new(MAX_RATES)),
            running: Arc::default(),
        }
    }

    pub(super) fn admit(
        &self,
        rule: &IngressBackend,
        client: IpAddr,
        limits: &ClientLimits,
        now: Instant,
    ) -> Result<Option<ConcurrencySlot>, ErrorReason> {
        let key = ClientKey { ingress_hash: self.hasher.hash_one((&rule.namespace, &rule.ingress)), client };
        let slot = limits.concurrency.map(|limit| self.start(key, limit)).transpose()?;
        limits.rates.iter().try_for_each(|rate| self.spend(&rule.namespace, key, *rate, now))?;
        Ok(slot)
    }

    fn start(&self, key: ClientKey, limit: u32) -> Result<ConcurrencySlot, ErrorReason> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let count = running.entry(key).or_default();
        if *count >= limit {
            return Err(TOO_MANY);
        }
        *count += 1;
        Ok(ConcurrencySlot { running: Arc::clone(&self.running), key })
    }

    fn spend(
        &self,
        namespace: &str,
        key: ClientKey,
        rate: RequestRate,
        now: Instant,
    ) -> Result<(), ErrorReason> {
        let mut all = self.used_until.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(until) = all.get_mut(namespace, &(key, rate)) else {
            all.insert(namespace, (key, rate), now + rate.interval);
            return Ok(());
        };
        if until.saturating_duration_since(now) > rate.credit {
            return Err(TOO_MANY);
        }
        *until = now.max(*until) + rate.interval;
        Ok(())
    }
}

impl Drop for ConcurrencySlot {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) =
            self.running.lock().unwrap_or_else(PoisonError::into_inner).entry(self.key)
        {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_burst_is_followed_by_the_rate() {
        let counters = ClientCounters::new();
        let start = Instant::now();
        let key = ClientKey { ingress_hash: 0, client: [192, 0, 2, 1].into() };
        let rate = RequestRate { interval: Duration::from_millis(500), credit: Duration::from_secs(5) };
        let admitted = |second| {
            (0..100)
                .map(|_| counters.spend("a", key, rate, start + Duration::from_secs(second)))
                .filter(Result::is_ok)
                .count()
        };
        assert_eq!([0, 1, 2, 60].map(admitted), [11, 2, 2, 11]);
    }
}
