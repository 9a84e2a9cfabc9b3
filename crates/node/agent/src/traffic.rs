//! Keeps the node's 24 hours of connections, requests, failed look-ups and usage.
//!
//! The proxy, the ingress and DNS count by address. The agent takes their counts twice a minute, names the workloads
//! behind the addresses, and measures the containers. It does the same before it answers a master, so an answer
//! includes the last moment. Nothing is written to the disk or the API: a new agent begins with no counts.

mod address_book;
mod system_servers;
mod usage_meter;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use tokio::sync::Mutex;
use xebec_client::Cache;
use xebec_host::wakeups::next_tick;
use xebec_runtime::{Runtime, Sandbox};
use xebec_service_routes::Protocol;
use xebec_traffic::{
    COLLECT_SECONDS, ConnectionKey, ListeningSocket, LookupKey, NodeCoverage, PodSockets, ServerCounts,
    TrafficHistory, TrafficQuery, TrafficReport,
};

use self::address_book::AddressBook;
use self::usage_meter::UsageMeter;
use crate::clock::Clock;
use crate::node::dns;
use crate::static_uid::api_uid;

const COLLECT_INTERVAL: Duration = Duration::from_secs(COLLECT_SECONDS as u64);
/// How many pods have their sockets listed at a time. Each takes a thread.
const CONCURRENT_LISTINGS: usize = 4;
/// A pod with more counts as one whose sockets are not known. A part of the list would mislead.
const MAX_SOCKETS_OF_POD: usize = 256;

pub(crate) struct TrafficRecorder {
    node_name: String,
    runtime: Arc<dyn Runtime>,
    pods: Arc<Cache>,
    clock: Clock,
    started_at: u32,
    state: Mutex<RecorderState>,
}

#[derive(Default)]
struct RecorderState {
    history: TrafficHistory,
    addresses: AddressBook,
    meter: UsageMeter,
}

impl TrafficRecorder {
    pub(crate) fn new(
        node_name: &str,
        runtime: &Arc<dyn Runtime>,
        pods: &Arc<Cache>,
        clock: &Clock,
    ) -> Arc<Self> {
        Arc::new(Self {
            node_name: node_name.to_owned(),
            runtime: runtime.clone(),
            pods: pods.clone(),
            clock: clock.clone(),
            started_at: unix_seconds(clock),
            state: Mutex::default(),
        })
    }

    /// Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        self.pods.synced().await;
        loop {
            self.collect(&mut *self.state.lock().await).await;
            next_tick(COLLECT_INTERVAL).await;
        }
    }

    /// Answers a query with all that was counted up to now.
    pub(crate) async fn report(&self, query: &TrafficQuery, lists_sockets: bool) -> TrafficReport {
        // The lock is held to the end, so that many queries at once do not multiply the threads.
        let mut state = self.state.lock().await;
        let coverage = self.collect(&mut state).await;
        let mut report = state.history.report(query, unix_seconds(&self.clock));
        report.nodes.push(coverage);
        if lists_sockets {
            report.sockets = self.list_sockets(&query.namespace).await;
        }
        report
    }

    async fn collect(&self, state: &mut RecorderState) -> NodeCoverage {
        let sandboxes = self.runtime.list().await.unwrap_or_default();
        state.addresses.update(&sandboxes, &self.pods);
        let mut coverage = NodeCoverage {
            name: self.node_name.clone(),
            counts_since: self.started_at,
            ..NodeCoverage::default()
        };
        let servers = system_servers::find(&sandboxes, &self.pods);
        let answers = system_servers::take_counts(&servers, self.runtime.as_ref()).await;
        let now = unix_seconds(&self.clock);
        for (server, answer) in servers.iter().zip(answers) {
            coverage.running.insert(server.kind);
            match answer {
                Ok(mut counts) => {
                    coverage.counting.insert(server.kind);
                    coverage.announced_addresses.append(&mut counts.announced_addresses);
                    self.record(state, counts, now);
                }
                Err(error) => tracing::debug!(server = ?server.kind, %error, "cannot take the counts"),
            }
        }
        if state.meter.is_due() {
            let containers = self.runtime.usage().await.unwrap_or_default();
            let measured =
                state.meter.measure(&self.node_name, &sandboxes, &containers, &self.pods, self.clock.now());
            measured.into_iter().for_each(|(key, usage)| state.history.add_usage(key, now, usage));
        }
        state.history.trim(now);
        coverage
    }

    fn record(&self, state: &mut RecorderState, counts: ServerCounts, now: u32) {
        for counted in counts.connections {
            let key = ConnectionKey {
                namespace: counted.namespace,
                service: counted.service,
                port: counted.port,
                protocol: counted.protocol,
                caller: state.addresses.caller(counted.client),
                outcome: counted.outcome,
            };
            state.history.add_connections(key, now, counted.count);
        }
        for counted in counts.requests {
            state.history.add_requests(counted.key, now, counted.tally);
        }
        let mut lookups = counts.failed_lookups;
        lookups.sort_by_key(|counted| counted.client);
        for of_client in lookups.chunk_by(|one, other| one.client == other.client) {
            // A client on another node is not known here. It asks this server only while its own is down.
            let Some(pod) = state.addresses.find(of_client[0].client) else { continue };
            let resolver = dns::parse(&self.runtime.resolv_conf(&pod.sandbox_uid));
            for counted in of_client.iter().filter(|counted| !resolver.may_have_extended(&counted.name)) {
                let key = LookupKey { workload: pod.workload.clone(), name: counted.name.clone() };
                state.history.add_failed_lookups(key, now, counted.count);
            }
        }
    }

    async fn list_sockets(&self, namespace: &str) -> Vec<PodSockets> {
        let mut sandboxes = self.runtime.list().await.unwrap_or_default();
        // A pod without addresses is in the host's network, whose sockets are not its own.
        sandboxes.retain(|sandbox| {
            sandbox.alive
                && !sandbox.ips.is_empty()
                && (namespace.is_empty() || sandbox.namespace == namespace)
        });
        let listings = futures::stream::iter(sandboxes).map(|sandbox| self.list_sockets_of(sandbox));
        listings.buffered(CONCURRENT_LISTINGS).filter_map(std::future::ready).collect().await
    }

    async fn list_sockets_of(&self, sandbox: Sandbox) -> Option<PodSockets> {
        let uid = api_uid(&sandbox, Some(&self.pods))?;
        let listed = self.runtime.waiting_sockets(&sandbox.pod_uid).await;
        let waiting =
            listed.inspect_err(|error| tracing::debug!(%error, "cannot list a pod's sockets")).ok()?;
        let tcp = waiting.tcp.into_iter().map(|address| ListeningSocket { protocol: Protocol::Tcp, address });
        let udp = waiting.udp.into_iter().map(|address| ListeningSocket { protocol: Protocol::Udp, address });
        let listening = Vec::from_iter(BTreeSet::from_iter(tcp.chain(udp)));
        (listening.len() <= MAX_SOCKETS_OF_POD).then_some(PodSockets {
            namespace: sandbox.namespace,
            uid,
            listening,
        })
    }
}

fn unix_seconds(clock: &Clock) -> u32 {
    clock.now().as_second().try_into().unwrap_or_default()
}
