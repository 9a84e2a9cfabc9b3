//! The node tests its own data path: a Service, another node, and DNS. It does so at its start, after the host's network
//! has changed, and twice a minute. A failure is only reported: the node stays ready, and keeps its pods.
//!
//! The Service and DNS are called from the network of a DNS server on this node, so the packets meet the same rules as
//! any pod's. No NetworkPolicy is in the way, because that pod needs the API, and may always reach itself. A node
//! without one calls from its own network.

mod finding;

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType};
use ipnet::IpNet;
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::proxy_pod::is_proxy_pod;
use xebec_model::taint::{NOT_READY, UNREACHABLE, taints};
use xebec_model::{node, pod, service};
use xebec_netlink::NetworkWatch;
use xebec_runtime::Runtime;

use self::finding::FailedStep;
pub(crate) use self::finding::NetworkFinding;
use super::dns::is_dns_server;
use crate::config::network::ROUTING_ANNOTATION;
use crate::events::EventRecorder;

/// Enough for one repeated SYN.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// The least time between two tests.
const PAUSE: Duration = Duration::from_secs(3);
/// How long tests must fail before that is reported. Until then, a proxy may start, or a dead node get its taint.
const TOLERATED_TIME: Duration = Duration::from_secs(15);
/// How many other nodes are called. One answer is enough, because a node that nobody reaches says so itself.
const CALLED_NODES: usize = 3;
/// Nobody needs to listen there: a refusal is an answer too.
const DISCARD_PORT: u16 = 9;

pub(crate) struct NetworkTest {
    pub(crate) node_name: String,
    pub(crate) nodes: Arc<Cache>,
    pub(crate) own_node: Arc<Cache>,
    pub(crate) services: Arc<Cache>,
    pub(crate) pods: Arc<Cache>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) cluster_cidr: watch::Receiver<String>,
    pub(crate) events: EventRecorder,
    pub(crate) finding: watch::Sender<Option<NetworkFinding>>,
}

impl NetworkTest {
    /// Never returns.
    pub(crate) async fn run(self) {
        join_all([&self.nodes, &self.services, &self.pods].map(|cache| cache.synced())).await;
        let mut host = NetworkWatch::start();
        let mut failing_since = None;
        loop {
            sleep(PAUSE).await;
            let Some(api) = self.cluster_ip("default", "kubernetes") else { continue };
            let Err(step) = self.try_all(api).await else {
                failing_since = None;
                self.report(NetworkFinding::passed());
                host.check_due().await;
                continue;
            };
            tracing::debug!(?step, "the test of the network has failed");
            if failing_since.get_or_insert_with(Instant::now).elapsed() >= TOLERATED_TIME {
                let obstacles = xebec_runtime::find_obstacles().await.unwrap_or_default();
                self.report(NetworkFinding::failed(&step, &obstacles, &self.cluster_cidr.borrow()));
            }
        }
    }

    fn report(&self, finding: NetworkFinding) {
        if self.finding.borrow().as_ref() == Some(&finding) {
            return;
        }
        if finding.has_failed {
            tracing::warn!("{}", finding.message);
            if let Some(node) = self.own_node.get("", &self.node_name) {
                self.events.warning(&node, "", finding.reason, finding.message.clone());
            }
        }
        self.finding.send_replace(Some(finding));
    }

    async fn try_all(&self, api: IpAddr) -> Result<(), FailedStep> {
        let pods = self.pods.list();
        let is_running =
            |pod: &Object| self.runtime.sandbox(pod.uid()).is_some_and(|it| it.alive && !it.stopped);
        let dns_server =
            pods.iter().find(|pod| is_dns_server(pod) && !pod.is_terminating() && is_running(pod));
        let no_service = |error: io::Error| {
            tracing::debug!(%error, "cannot connect to the Service kubernetes");
            FailedStep::Service { has_proxy: pods.iter().any(|pod| is_proxy_pod(pod) && pod::is_ready(pod)) }
        };
        let (tcp, udp) =
            self.open_sockets(dns_server.map(Arc::as_ref), IpFamily::of(api)).await.map_err(no_service)?;
        in_time(tcp.connect(SocketAddr::new(api, 443))).await.map_err(no_service)?;
        self.try_other_nodes().await?;
        let Some(dns) = self.cluster_ip("kube-system", "kube-dns") else { return Ok(()) };
        match in_time(ask_for_own_name(&udp, dns)).await {
            // A cluster without DNS servers is no fault of this node.
            Err(error) if error.kind() == ErrorKind::ConnectionRefused && dns_server.is_none() => Ok(()),
            outcome => outcome.map_err(|_| FailedStep::Dns),
        }
    }

    fn cluster_ip(&self, namespace: &str, name: &str) -> Option<IpAddr> {
        service::spec::CLUSTER_IP.get(self.services.get(namespace, name)?.as_ref()).parse().ok()
    }

    async fn open_sockets(
        &self,
        pod: Option<&Object>,
        family: IpFamily,
    ) -> io::Result<(TcpSocket, UdpSocket)> {
        if let Some(pod) = pod {
            return self.runtime.open_sockets(pod.uid(), family).await.map_err(io::Error::other);
        }
        let tcp = if family == IpFamily::V4 { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
        Ok((tcp?, UdpSocket::bind((family.unspecified(), 0)).await?))
    }

    /// Calls the nodes whose names follow this one's, so that each is called equally often.
    async fn try_other_nodes(&self) -> Result<(), FailedStep> {
        let mut nodes = self.nodes.list();
        nodes.retain(|node| node.name() != self.node_name);
        nodes.sort_by_cached_key(|node| (node.name() < self.node_name.as_str(), node.name().to_owned()));
        let mut silent = Vec::new();
        for (node, address) in
            nodes.iter().filter_map(|node| Some((node, tunnel_address(node)?))).take(CALLED_NODES)
        {
            if timeout(ANSWER_TIMEOUT, TcpStream::connect((address, DISCARD_PORT))).await.is_ok() {
                return Ok(());
            }
            silent.push(node.name().to_owned());
        }
        if silent.is_empty() { Ok(()) } else { Err(FailedStep::OtherNodes(silent)) }
    }
}

/// The address in the pod network for which a node answers itself. `None` unless it has an agent that is well.
fn tunnel_address(node: &Object) -> Option<IpAddr> {
    node.annotation(ROUTING_ANNOTATION)?;
    let is_down = |key: &str| matches!(key, UNREACHABLE | NOT_READY);
    if taints(node).iter().any(|taint| is_down(&taint.key)) {
        return None;
    }
    Some(node::spec::POD_CIDRS.get(node).next()?.parse::<IpNet>().ok()?.network())
}

/// Asks a DNS server for the name of its address, which it knows without any other resolver.
async fn ask_for_own_name(socket: &UdpSocket, server: IpAddr) -> io::Result<()> {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from(server), RecordType::PTR));
    socket.connect((server, 53)).await?;
    socket.send(&query.to_vec().map_err(io::Error::other)?).await?;
    socket.recv(&mut [0]).await.map(drop)
}

async fn in_time<T>(call: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(ANSWER_TIMEOUT, call).await?
}
