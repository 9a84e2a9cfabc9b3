//! All that one node keeps: 24 hours in at most 4 MiB.

use crate::series_store::SeriesStore;
use crate::{
    ConnectionKey, ContainerKey, LookupKey, RequestKey, ResourceUsage, Tally, TrafficQuery, TrafficReport,
};

/// A series that is busy all day takes some 2.3 KB, so a MiB holds 450 of them.
const CONNECTION_BYTES: usize = 1280 << 10;
const REQUEST_BYTES: usize = 1280 << 10;
const LOOKUP_BYTES: usize = 256 << 10;
const USAGE_BYTES: usize = 1280 << 10;

/// The series of a node.
pub struct TrafficHistory {
    connections: SeriesStore<ConnectionKey, Tally>,
    requests: SeriesStore<RequestKey, Tally>,
    failed_lookups: SeriesStore<LookupKey, Tally>,
    usage: SeriesStore<ContainerKey, ResourceUsage>,
}

impl Default for TrafficHistory {
    fn default() -> Self {
        Self {
            connections: SeriesStore::new(CONNECTION_BYTES),
            requests: SeriesStore::new(REQUEST_BYTES),
            failed_lookups: SeriesStore::new(LOOKUP_BYTES),
            usage: SeriesStore::new(USAGE_BYTES),
        }
    }
}

impl TrafficHistory {
    /// Counts connections.
    pub fn add_connections(&mut self, key: ConnectionKey, now: u32, count: u32) {
        self.connections.add(key, now, Tally::from_count(count));
    }

    /// Counts requests.
    pub fn add_requests(&mut self, key: RequestKey, now: u32, tally: Tally) {
        self.requests.add(key, now, tally);
    }

    /// Counts failed look-ups.
    pub fn add_failed_lookups(&mut self, key: LookupKey, now: u32, count: u32) {
        self.failed_lookups.add(key, now, Tally::from_count(count));
    }

    /// Adds what a container or the node has used since its last measurement.
    pub fn add_usage(&mut self, key: ContainerKey, now: u32, usage: ResourceUsage) {
        self.usage.add(key, now, usage);
    }

    /// Brings the series back within their bounds. Call it after each round of additions.
    pub fn trim(&mut self, now: u32) {
        self.connections.trim(now);
        self.requests.trim(now);
        self.failed_lookups.trim(now);
        self.usage.trim(now);
    }

    /// The series that a query asks for. The caller adds what it knows of the node and its sockets.
    #[must_use]
    pub fn report(&self, query: &TrafficQuery, now: u32) -> TrafficReport {
        let since = now.saturating_sub(query.seconds);
        let namespace = query.namespace.as_str();
        TrafficReport {
            now,
            connections: self.connections.select(namespace, since),
            requests: self.requests.select(namespace, since),
            failed_lookups: self.failed_lookups.select(namespace, since),
            usage: self.usage.select(namespace, since),
            has_lost_counts: self.connections.has_lost(namespace, since)
                || self.requests.has_lost(namespace, since),
            ..TrafficReport::default()
        }
    }
}
