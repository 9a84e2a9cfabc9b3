//! How often agents send a heartbeat. In a large cluster they slow down, so that the masters get about as many in a
//! second as from [`NODES_PER_SECOND`] nodes.

use std::time::Duration;

use xebec_raft::RaftNode;

const NODES_PER_SECOND: usize = 500;
/// The interval of Kubernetes' node leases.
const MAX_SECONDS: u32 = 10;

/// The interval of the agents' heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct HeartbeatPace {
    pub(crate) seconds: u32,
}

impl HeartbeatPace {
    /// That of a small cluster.
    pub(crate) const FASTEST: Self = Self { seconds: 1 };

    /// The pace that this master asks for. Beside another release, a leader of release 0.4.0 allows only for the fastest.
    pub(crate) fn current(raft: &RaftNode) -> Self {
        if raft.has_mixed_releases() { Self::FASTEST } else { Self::for_nodes(raft.state().count("nodes")) }
    }

    pub(crate) fn for_nodes(nodes: usize) -> Self {
        let seconds = nodes.div_ceil(NODES_PER_SECOND).try_into().unwrap_or(MAX_SECONDS);
        Self { seconds: seconds.clamp(1, MAX_SECONDS) }
    }

    /// The interval of all clients' pings. Pings let a client move to another master in time, which a single host
    /// does not have.
    pub(crate) fn ping_seconds(self, masters: usize, nodes: usize) -> u32 {
        if masters == 1 && nodes <= 1 { MAX_SECONDS } else { self.seconds }
    }

    /// How much longer a node may be silent than at the fastest pace. It may need one interval to notice that its
    /// master is gone, and the next one to be heard.
    pub(crate) fn allowance(self) -> Duration {
        Duration::from_secs(2 * u64::from(self.seconds - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_cluster_slows_down() {
        let paces = [0, 500, 501, 5_000, usize::MAX].map(HeartbeatPace::for_nodes);
        assert_eq!(paces.map(|pace| pace.seconds), [1, 1, 2, 10, 10]);
        assert_eq!(paces.map(|pace| pace.allowance().as_secs()), [0, 0, 2, 18, 18]);
    }

    #[test]
    fn pings_are_as_quick_as_heartbeats_except_on_a_single_host() {
        let seconds = [(1, 1), (1, 2), (3, 1), (3, 1_500)]
            .map(|(masters, nodes)| HeartbeatPace::for_nodes(nodes).ping_seconds(masters, nodes));
        assert_eq!(seconds, [10, 1, 1, 3]);
    }
}
