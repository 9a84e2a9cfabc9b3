//! A cache of responses from upstream resolvers. Entries expire by their TTL. All tenants read all entries, but an
//! entry counts for the tenant that asked for it, and a tenant evicts only its own, the oldest first.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use super::{UpstreamQuery, UpstreamResponse};

const MAX_BYTES: usize = 4 << 20;
/// The memory of an entry beside its message.
const OVERHEAD_BYTES: usize = 384;
/// How often expired entries are removed, so that a tenant that has stopped asking holds nothing.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The cached responses.
pub(super) struct ResponseCache {
    responses: HashMap<UpstreamQuery, Arc<UpstreamResponse>>,
    /// Each tenant's entries in insertion order. A replaced entry stays listed until it expires or is evicted.
    by_tenant: HashMap<String, VecDeque<CacheEntry>>,
    bytes: SharedLimit,
    swept_at: Instant,
}

struct CacheEntry {
    question: UpstreamQuery,
    response: Arc<UpstreamResponse>,
    _permit: SharePermit,
}

impl Default for ResponseCache {
    fn default() -> Self {
        Self {
            responses: HashMap::new(),
            by_tenant: HashMap::new(),
            bytes: SharedLimit::new("bytes of cached DNS responses", MAX_BYTES, TenantShare::Half),
            swept_at: Instant::now(),
        }
    }
}

impl ResponseCache {
    pub(super) fn get(&self, question: &UpstreamQuery, now: Instant) -> Option<Arc<UpstreamResponse>> {
        self.responses.get(question).filter(|response| now < response.expires_at()).cloned()
    }

    /// Adds a response, unless its TTL is zero or other tenants leave no room.
    pub(super) fn insert(&mut self, question: UpstreamQuery, response: Arc<UpstreamResponse>, tenant: &str) {
        let now = response.received_at();
        if response.expires_at() <= now {
            return;
        }
        if now >= self.swept_at + SWEEP_INTERVAL {
            self.remove_expired(now);
        }
        let Some(_permit) = self.make_room(tenant, size(&response)) else { return };
        self.responses.insert(question.clone(), Arc::clone(&response));
        self.by_tenant.entry(tenant.to_owned()).or_default().push_back(CacheEntry {
            question,
            response,
            _permit,
        });
    }

    fn make_room(&mut self, tenant: &str, bytes: usize) -> Option<SharePermit> {
        while !self.bytes.has_room(tenant, bytes) {
            let oldest = self.by_tenant.get_mut(tenant)?.pop_front()?;
            if self.responses.get(&oldest.question).is_some_and(|it| Arc::ptr_eq(it, &oldest.response)) {
                self.responses.remove(&oldest.question);
            }
        }
        Some(self.bytes.adopt(tenant, bytes))
    }

    fn remove_expired(&mut self, now: Instant) {
        self.responses.retain(|_, response| now < response.expires_at());
        self.by_tenant.retain(|_, entries| {
            entries.retain(|entry| now < entry.response.expires_at());
            entries.shrink_to(2 * entries.len());
            !entries.is_empty()
        });
        self.swept_at = now;
    }
}

fn size(response: &UpstreamResponse) -> usize {
    response.bytes() + OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many responses of 100 bytes a single tenant keeps.
    const MAX_RESPONSES: usize = MAX_BYTES / 2 / (100 + OVERHEAD_BYTES);

    fn question(number: usize) -> UpstreamQuery {
        let name = format!("\u{4}{number:04}\0").into_bytes().into();
        UpstreamQuery { name, kind: 1, dnssec_ok: false, checking_disabled: false }
    }

    #[test]
    fn responses_expire_and_old_ones_are_evicted() {
        let mut cache = ResponseCache::default();
        let now = Instant::now();
        let response = |ttl, bytes| Arc::new(UpstreamResponse::for_test(now, ttl, bytes));
        cache.insert(question(0), response(10, 100), "a");
        assert!(cache.get(&question(0), now + Duration::from_secs(9)).is_some());
        assert!(cache.get(&question(0), now + Duration::from_secs(10)).is_none(), "the TTL has expired");
        cache.insert(question(1), response(0, 100), "a");
        assert!(cache.get(&question(1), now).is_none(), "a TTL of zero is not cached");

        for number in 2..MAX_RESPONSES + 2 {
            cache.insert(question(number), response(10, 100), "a");
        }
        assert_eq!(cache.responses.len(), MAX_RESPONSES);
        assert!(cache.get(&question(0), now).is_none(), "the oldest entry is evicted");
        for number in 0..100 {
            cache.insert(question(number), response(10, 60_000), "a");
        }
        assert!(cache.bytes.held() <= MAX_BYTES / 2, "{}", cache.bytes.held());
        assert_eq!(
            cache.bytes.held(),
            cache.responses.values().map(|response| size(response)).sum::<usize>()
        );
        assert!(cache.get(&question(99), now).is_some());
    }

    #[test]
    fn a_tenant_evicts_only_its_own_responses_and_holds_no_expired_ones() {
        let mut cache = ResponseCache::default();
        let now = Instant::now();
        let response = |time| Arc::new(UpstreamResponse::for_test(time, 10, 60_000));
        cache.insert(question(0), response(now), "modest");
        (1..200).for_each(|number| cache.insert(question(number), response(now), "greedy"));
        assert_eq!(
            [0, 1, 199].map(|number| cache.get(&question(number), now).is_some()),
            [true, false, true]
        );
        cache.insert(question(0), response(now + Duration::from_secs(10)), "modest");
        assert_eq!(cache.bytes.held(), size(&response(now)));
    }
}
