//! The agent's session with a master: it sends heartbeats at the pace that the master asks for, and receives commands.

pub(crate) mod csi_relay;
pub(crate) mod folder_service;
pub(crate) mod image_service;
pub(crate) mod node_service;
pub(crate) mod stats_service;
pub(crate) mod tunnel;

use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use xebec_client::{Channel, Client};
use xebec_host::wakeups::next_tick_at;
use xebec_rpc::v1;
use xebec_rpc::v1::nodes_client::NodesClient;
use xebec_rpc::v1::session_down::Message;

use self::tunnel::TunnelServer;
use crate::join::external_masters::ExternalMasters;
use crate::join::masters::update_masters;
use crate::join::pki::NodePki;
use crate::join::{cluster_domain, revocations};

/// The bounds of the interval of heartbeats, whatever a master asks for.
const MIN_HEARTBEAT_SECONDS: u32 = 1;
const MAX_HEARTBEAT_SECONDS: u32 = 60;
/// The session ends if the master does not accept a heartbeat within this time.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The pause after a master has refused the node's certificate. That seldom changes without an administrator.
const REFUSED_RETRY_INTERVAL: Duration = Duration::from_secs(2);
const MOVED_ADVICE: &str = "if the masters have new addresses, set masters in the configuration and restart; if they are behind NAT, set their external_address";

/// The session of this node with any one master.
pub(crate) struct MasterSession {
    pub(crate) node_name: String,
    pub(crate) client: Client,
    pub(crate) pki: NodePki,
    pub(crate) tunnels: TunnelServer,
    pub(crate) configured_masters: Vec<String>,
    /// Publishes the masters' external addresses, once it is known whether this node needs them.
    pub(crate) external_masters: watch::Sender<Option<ExternalMasters>>,
    /// Publishes the range of all pod addresses when a master sends it.
    pub(crate) cluster_cidr: watch::Sender<String>,
    /// Publishes whether the cluster encrypts the traffic between nodes.
    pub(crate) encrypts_all: watch::Sender<Option<bool>>,
    /// Publishes the CAs that a master sends, and `None` between sessions.
    pub(crate) ca_certificate: watch::Sender<Option<String>>,
    pub(crate) stop: CancellationToken,
}

impl MasterSession {
    /// Completes with the first message of a master.
    pub(crate) fn opened(&self) -> impl Future<Output = ()> + use<> {
        let mut messages = self.encrypts_all.subscribe();
        async move { messages.changed().await.unwrap_or_default() }
    }

    /// Keeps a session open until the agent stops.
    pub(crate) async fn run(self) {
        let reconnect = async {
            loop {
                let pause = self.connect_once().await;
                self.ca_certificate.send_if_modified(|announced| announced.take().is_some());
                tokio::time::sleep(pause).await;
            }
        };
        self.stop.run_until_cancelled(reconnect).await;
    }

    /// Holds one session, logs why it ended, and returns the pause before the next.
    async fn connect_once(&self) -> Duration {
        let error = match self.client.hold_stream(|channel| self.run_session(channel)).await {
            Ok(status) => {
                if status.code() == Code::Unauthenticated {
                    tracing::error!("the masters refuse this node: {}", status.message());
                    return REFUSED_RETRY_INTERVAL;
                }
                status.message().to_owned()
            }
            Err(error) => format!("{error}; {MOVED_ADVICE}"),
        };
        tracing::warn!(error, "the session ended");
        RETRY_INTERVAL
    }

    async fn run_session(&self, channel: Channel) -> Result<Infallible, Status> {
        let mut client = NodesClient::new(channel.clone());
        let (outgoing, receiver) = mpsc::channel(4);
        let hello = v1::Hello {
            node_name: self.node_name.clone(),
            boot_id: rand::random::<u64>().to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            revocations: revocations::read(&self.pki).into(),
        };
        let ended = |_| Status::unavailable("the master closed the connection");
        outgoing.send(message(v1::session_up::Message::Hello(hello))).await.map_err(ended)?;
        let mut commands = client.session(ReceiverStream::new(receiver)).await?.into_inner();
        let mut heartbeat_due = Instant::now();
        let mut interval = heartbeat_interval(&v1::Masters::default());
        loop {
            tokio::select! {
                command = commands.message() => match command?.and_then(|command| command.message) {
                    Some(command) => {
                        if let Message::Masters(masters) = &command {
                            interval = heartbeat_interval(masters);
                            heartbeat_due = heartbeat_due.min(next_tick_at(interval));
                        }
                        self.handle_command(&channel, command).await;
                    }
                    None => return Err(Status::unavailable("the master ended the session")),
                },
                () = sleep_until(heartbeat_due) => {
                    heartbeat_due = next_tick_at(interval);
                    let beat = outgoing.send(message(v1::session_up::Message::Heartbeat(v1::Heartbeat {})));
                    let sent = tokio::time::timeout(HEARTBEAT_TIMEOUT, beat).await;
                    sent.map_err(|_| Status::unavailable("sending a heartbeat timed out"))?.map_err(ended)?;
                }
            }
        }
    }

    async fn follow_masters(&self, client_addresses: Vec<String>, external: &[v1::ExternalMaster]) {
        let Some(external) = ExternalMasters::select(external, &self.configured_masters).await else {
            return tracing::warn!("keeping the known masters, because no name in `masters` can be resolved");
        };
        let addresses = client_addresses.into_iter().map(|address| external.translate(address)).collect();
        if let Err(error) = update_masters(&self.client, &self.pki, addresses) {
            tracing::warn!(%error, "failed to update the list of masters");
        }
        self.external_masters.send_if_modified(|known| known.replace(external.clone()) != Some(external));
    }

    async fn handle_command(&self, channel: &Channel, command: Message) {
        match command {
            Message::Masters(masters) => {
                self.follow_masters(masters.client_addresses, &masters.external_masters).await;
                if let Err(error) = cluster_domain::record(&self.pki, &masters.cluster_domain) {
                    tracing::warn!(%error, "failed to record the cluster's domain");
                }
                if let Err(error) = revocations::record(&self.pki, &masters.revocations) {
                    tracing::warn!(%error, "failed to record the revoked certificates");
                }
                self.encrypts_all.send_replace(masters.encrypt_pod_traffic);
                self.cluster_cidr.send_replace(masters.pod_cidr);
                if self.ca_certificate.borrow().as_ref() != Some(&masters.ca_certificate) {
                    self.ca_certificate.send_replace(Some(masters.ca_certificate));
                }
            }
            Message::OpenTunnel(open) => {
                let tunnels = self.tunnels.clone();
                let channel = channel.clone();
                let stop = self.stop.clone();
                // Ends with the stream that the master opened the tunnel for, or with the agent.
                tokio::spawn(async move {
                    let tunnel = tunnels.serve(channel, open.tunnel_id);
                    if let Some(Err(status)) = stop.run_until_cancelled(tunnel).await {
                        tracing::debug!(%status, "a tunnel ended");
                    }
                });
            }
        }
    }
}

fn heartbeat_interval(masters: &v1::Masters) -> Duration {
    Duration::from_secs(masters.heartbeat_seconds.clamp(MIN_HEARTBEAT_SECONDS, MAX_HEARTBEAT_SECONDS).into())
}

fn unavailable(cause: impl ToString) -> Status {
    Status::unavailable(cause.to_string())
}

fn message(message: v1::session_up::Message) -> v1::SessionUp {
    v1::SessionUp { message: Some(message) }
}
