//! Client affinity for Services with `sessionAffinity: ClientIP`.
//!
//! A client that returns within the Service's timeout gets the same endpoint, and its timeout
//! starts again. The table is bounded: when it is full, the namespace with the most clients loses the one
//! that connected least recently.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use xebec_shares::TenantCache;

/// The maximum number of clients in the table. An entry takes about 100 bytes.
const MAX_CLIENTS: usize = 1 << 16;

/// A client's address and the name of the Service port.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct AffinityKey {
    pub(crate) client: IpAddr,
    pub(crate) service_port: Arc<str>,
}

impl AffinityKey {
    fn namespace(&self) -> &str {
        self.service_port.split_once('/').map_or("", |(namespace, _)| namespace)
    }
}

/// A client with the endpoint that it used last, and when.
pub(crate) struct AffinityEntry {
    pub(crate) key: AffinityKey,
    pub(crate) endpoint: SocketAddr,
    pub(crate) at_ms: u64,
}

/// The endpoint of each client, with LRU eviction.
pub(crate) struct AffinityTable {
    assignments: TenantCache<AffinityKey, Assignment>,
}

struct Assignment {
    endpoint: SocketAddr,
    at_ms: u64,
}

impl Default for AffinityTable {
    fn default() -> Self {
        Self { assignments: TenantCache::new(MAX_CLIENTS) }
    }
}

impl AffinityTable {
    /// The endpoint that the client used less than `timeout` ago.
    pub(crate) fn endpoint_for(
        &mut self,
        client: &AffinityKey,
        timeout: Duration,
        now_ms: u64,
    ) -> Option<SocketAddr> {
        let assignment = self.assignments.get_mut(client.namespace(), client)?;
        let elapsed = u128::from(now_ms.saturating_sub(assignment.at_ms));
        (elapsed < timeout.as_millis()).then_some(assignment.endpoint)
    }

    /// Each client with its endpoint and its time, the least recent of each namespace first.
    pub(crate) fn entries(&self) -> impl Iterator<Item = AffinityEntry> {
        self.assignments.iter().map(|(key, it)| AffinityEntry {
            key: key.clone(),
            endpoint: it.endpoint,
            at_ms: it.at_ms,
        })
    }

    /// Records that the client uses this endpoint now.
    pub(crate) fn assign(&mut self, client: AffinityKey, endpoint: SocketAddr, now_ms: u64) {
        self.assignments.insert(client.namespace(), client.clone(), Assignment { endpoint, at_ms: now_ms });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(number: u32) -> AffinityKey {
        AffinityKey { client: number.to_be_bytes().into(), service_port: "default/web:".into() }
    }

    #[test]
    fn a_client_keeps_its_endpoint_until_the_timeout() {
        let endpoint = "10.42.0.2:80".parse().expect("an address");
        let mut affinities = AffinityTable::default();
        let timeout = Duration::from_secs(3);
        assert_eq!(affinities.endpoint_for(&client(1), timeout, 0), None);
        affinities.assign(client(1), endpoint, 1000);
        assert_eq!(affinities.endpoint_for(&client(1), timeout, 3999), Some(endpoint));
        assert_eq!(affinities.endpoint_for(&client(1), timeout, 4000), None, "three seconds have passed");
        affinities.assign(client(1), endpoint, 3999);
        assert_eq!(
            affinities.endpoint_for(&client(1), timeout, 6998),
            Some(endpoint),
            "the timeout restarted"
        );
        let other_service = AffinityKey { service_port: "default/other:".into(), ..client(1) };
        assert_eq!(affinities.endpoint_for(&other_service, timeout, 3999), None, "affinity is per Service");
    }

    #[test]
    fn the_table_is_bounded_and_evicts_the_oldest() {
        let endpoint = "10.42.0.2:80".parse().expect("an address");
        let mut affinities = AffinityTable::default();
        let clients = u32::try_from(MAX_CLIENTS).expect("the value fits");
        let modest = AffinityKey { service_port: "modest/web:".into(), ..client(0) };
        affinities.assign(modest.clone(), endpoint, 0);
        (0..clients).for_each(|number| affinities.assign(client(number), endpoint, 0));
        assert_eq!(affinities.entries().count(), MAX_CLIENTS);
        let hour = Duration::from_secs(3600);
        assert_eq!(affinities.endpoint_for(&modest, hour, 0), Some(endpoint));
        assert_eq!(affinities.endpoint_for(&client(0), hour, 0), None);
        assert_eq!(affinities.endpoint_for(&client(1), hour, 0), Some(endpoint));
    }
}
