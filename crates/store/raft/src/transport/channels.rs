//! gRPC channels to the other masters: two per master, connected on first use and then kept.
//!
//! Heartbeats and votes have a connection of their own. They never queue behind large entries,
//! snapshots or pod streams.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
#[cfg(not(test))]
pub(crate) use tonic::transport::Channel;
use tonic::transport::{Endpoint, Error};
use xebec_transport::tls::Connector;

#[cfg(test)]
pub(crate) use crate::tests::simulation::network::Channel;

/// The number of cached channels. Only addresses that masters have left can fill the cache.
const MAX_CHANNELS: usize = 256;

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TrafficClass {
    /// Short messages with a waiting sender, such as heartbeats and votes.
    Control,
    /// Messages that may be large.
    Data,
}

impl TrafficClass {
    /// How long a ping may remain unanswered. It may queue behind up to 4 MiB of data.
    const fn ping_timeout(self) -> Duration {
        match self {
            Self::Control => Duration::from_secs(1),
            Self::Data => Duration::from_secs(3),
        }
    }
}

/// The channels to all masters, one per address and kind of traffic. Clones share them.
#[derive(Clone)]
pub(crate) struct PeerChannels {
    /// `None` only in tests, on loopback.
    tls: Option<Connector>,
    /// Raft's threads. They drive every connection, whoever asks for it first.
    threads: Handle,
    channels: Arc<Mutex<BTreeMap<(String, TrafficClass), tonic::transport::Channel>>>,
    #[cfg(test)]
    simulated_host: Option<Arc<crate::tests::simulation::host::Host>>,
}

impl PeerChannels {
    pub(crate) fn new(tls: Option<Connector>) -> Self {
        Self {
            tls,
            threads: Handle::current(),
            channels: Arc::default(),
            #[cfg(test)]
            simulated_host: crate::tests::simulation::host::current(),
        }
    }

    /// A channel that connects on first use, and reconnects when the connection breaks.
    ///
    /// # Errors
    /// If the address is invalid.
    #[cfg_attr(not(test), expect(clippy::useless_conversion, reason = "tests have a channel of their own"))]
    pub(crate) fn get(&self, address: &str, traffic: TrafficClass) -> Result<Channel, Error> {
        #[cfg(test)]
        if let Some(host) = &self.simulated_host {
            return Ok(Channel::simulated(host.clone(), address));
        }
        self.get_or_connect(address, traffic).map(Channel::from)
    }

    /// Makes later calls use new connections. Running calls keep theirs.
    pub(crate) fn clear(&self) {
        self.channels.lock().expect("lock is not poisoned").clear();
    }

    fn get_or_connect(
        &self,
        address: &str,
        traffic: TrafficClass,
    ) -> Result<tonic::transport::Channel, Error> {
        let mut channels = self.channels.lock().expect("lock is not poisoned");
        let key = (address.to_owned(), traffic);
        if let Some(channel) = channels.get(&key) {
            return Ok(channel.clone());
        }
        let channel = self.connect(address, traffic)?;
        if channels.len() >= MAX_CHANNELS {
            channels.clear();
        }
        channels.insert(key, channel.clone());
        Ok(channel)
    }

    fn connect(&self, address: &str, traffic: TrafficClass) -> Result<tonic::transport::Channel, Error> {
        let _on_raft_threads = self.threads.enter();
        let endpoint = Endpoint::from_shared(format!("http://{address}"))?
            .connect_timeout(Duration::from_millis(500))
            .tcp_nodelay(true)
            .http2_keep_alive_interval(Duration::from_secs(1))
            .keep_alive_timeout(traffic.ping_timeout())
            .initial_stream_window_size(1 << 20)
            .initial_connection_window_size(4 << 20);
        Ok(self.tls.as_ref().map_or_else(|| endpoint.connect_lazy(), |tls| tls.lazy(&endpoint)))
    }
}
