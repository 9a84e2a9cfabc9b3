//! A cache of responses from upstream resolvers. Entries expire by their TTL. The cache is bounded
//! in number and bytes, and evicts the oldest entry first.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use tokio::time::Instant;

use super::{UpstreamQuery, UpstreamResponse};

const MAX_RESPONSES: usize = 4096;
const MAX_BYTES: usize = 2 << 20;
/// The memory of an entry beside its message.
const OVERHEAD_BYTES: usize = 256;

/// The cached responses.
#[derive(Default)]
pub(super) struct ResponseCache {
    responses: HashMap<UpstreamQuery, Arc<UpstreamResponse>>,
    /// Entries in insertion order. A replaced entry is listed twice.
    order: VecDeque<(UpstreamQuery, Instant)>,
    bytes: usize,
}

impl ResponseCache {
    pub(super) fn get(&self, question: &UpstreamQuery, now: Instant) -> Option<Arc<UpstreamResponse>> {
        self.responses.get(question).filter(|response| now < response.expires_at()).cloned()
    }

    /// Adds a response, unless its TTL is zero.
    pub(super) fn insert(&mut self, question: UpstreamQuery, response: Arc<UpstreamResponse>) {
        if response.expires_at() <= response.received_at() {
            return;
        }
        self.bytes += size(&response);
        self.order.push_back((question.clone(), response.received_at()));
        if let Some(old) = self.responses.insert(question, response) {
            self.bytes -= size(&old);
        }
        while self.order.len() > MAX_RESPONSES || self.bytes > MAX_BYTES {
            let Some((first, received_at)) = self.order.pop_front() else { return };
            if self.responses.get(&first).is_some_and(|response| response.received_at() == received_at)
                && let Some(response) = self.responses.remove(&first)
            {
                self.bytes -= size(&response);
            }
        }
    }
}

fn size(response: &UpstreamResponse) -> usize {
    response.bytes() + OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn question(number: usize) -> UpstreamQuery {
        let name = format!("\u{4}{number:04}\0").into_bytes().into();
        UpstreamQuery { name, kind: 1, dnssec_ok: false, checking_disabled: false }
    }

    #[test]
    fn responses_expire_and_old_ones_are_evicted() {
        let mut cache = ResponseCache::default();
        let now = Instant::now();
        let response = |ttl, bytes| Arc::new(UpstreamResponse::for_test(now, ttl, bytes));
        cache.insert(question(0), response(10, 100));
        assert!(cache.get(&question(0), now + Duration::from_secs(9)).is_some());
        assert!(cache.get(&question(0), now + Duration::from_secs(10)).is_none(), "the TTL has expired");
        cache.insert(question(1), response(0, 100));
        assert!(cache.get(&question(1), now).is_none(), "a TTL of zero is not cached");

        for number in 2..MAX_RESPONSES + 2 {
            cache.insert(question(number), response(10, 100));
        }
        assert_eq!(cache.responses.len(), MAX_RESPONSES);
        assert!(cache.get(&question(0), now).is_none(), "the oldest entry is evicted");
        for number in 0..100 {
            cache.insert(question(number), response(10, 60_000));
        }
        assert!(cache.bytes <= MAX_BYTES, "{}", cache.bytes);
        assert_eq!(cache.bytes, cache.responses.values().map(|response| size(response)).sum::<usize>());
        assert!(cache.get(&question(99), now).is_some());
    }
}
