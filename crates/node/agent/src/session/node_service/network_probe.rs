//! Resolves a name or tries an address from a pod's network, for `xctl net trace`. The image needs no tools, and the packets meet
//! every rule that the pod's own would.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use tokio::net::UdpSocket;
use tokio::time::timeout;
use tonic::Status;
use xebec_apimachinery::ip::IpFamily;
use xebec_rpc::v1::probe_response::Outcome;
use xebec_rpc::v1::{ProbeRequest, ProbeResponse};

use super::{NodeService, PodRef, invalid_argument, runtime_status};
use crate::node::dns::{self, ResolvConf};
use crate::pod::probe::speaks_tls;

/// Enough for one repeated SYN.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_NAME_BYTES: usize = 254;
const MAX_ANSWER_BYTES: usize = 4096;

impl NodeService {
    pub(super) async fn probe_network(&self, request: ProbeRequest) -> Result<ProbeResponse, Status> {
        let ProbeRequest { namespace, pod, pod_uid, host, port, udp: is_udp, tls } = &request;
        let _permit = self.quota.acquire_connection(namespace)?;
        let port = u16::try_from(*port)
            .map_err(|_| invalid_argument(format!("port: {port} must be at most 65535")))?;
        if host.len() > MAX_NAME_BYTES {
            return Err(invalid_argument(format!("host: must have at most {MAX_NAME_BYTES} bytes")));
        }
        let uid = self.sandbox(PodRef { namespace, name: pod, uid: pod_uid }).await?.pod_uid;
        let resolver = dns::parse(&self.runtime.resolv_conf(&uid));
        let address = host.parse::<IpAddr>().ok();
        let peer = address.or_else(|| resolver.nameservers.first()?.parse().ok());
        let peer = peer
            .ok_or_else(|| invalid_argument(format!("pod {pod:?} has no nameserver: check its dnsPolicy")))?;
        let (tcp, udp) = self
            .runtime
            .open_sockets(&uid, IpFamily::of(peer))
            .await
            .map_err(|error| runtime_status(&error))?;
        let attempt = async {
            match address {
                None => return resolve(&udp, peer, &resolver, host).await,
                Some(_) if *is_udp => drop(exchange(&udp, (peer, port).into(), &[]).await?),
                Some(address) if *tls => {
                    let speaks_tls = speaks_tls(tcp.connect((peer, port).into()).await?, address).await;
                    return Ok(ProbeResponse { speaks_tls, ..ProbeResponse::default() });
                }
                Some(_) => drop(tcp.connect((peer, port).into()).await?),
            }
            Ok(ProbeResponse::default())
        };
        let (outcome, response) = match timeout(PROBE_TIMEOUT, attempt).await {
            Ok(Ok(response)) => (Outcome::Answered, response),
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {
                (Outcome::Refused, ProbeResponse::default())
            }
            Ok(Err(error)) => {
                (Outcome::Failed, ProbeResponse { error: error.to_string(), ..ProbeResponse::default() })
            }
            Err(_) => (Outcome::Silent, ProbeResponse::default()),
        };
        let nameserver = address.map_or_else(|| peer.to_string(), |_| String::new());
        Ok(ProbeResponse { outcome: outcome.into(), nameserver, ..response })
    }
}

async fn exchange(socket: &UdpSocket, peer: SocketAddr, datagram: &[u8]) -> io::Result<Vec<u8>> {
    socket.connect(peer).await?;
    socket.send(datagram).await?;
    let mut answer = vec![0; MAX_ANSWER_BYTES];
    let length = socket.recv(&mut answer).await?;
    Ok(answer[..length].to_vec())
}

/// A server that has answered once is not the fault. If it then stalls on a name outside the cluster, that is said.
async fn resolve(
    socket: &UdpSocket,
    server: IpAddr,
    resolver: &ResolvConf,
    host: &str,
) -> io::Result<ProbeResponse> {
    let kinds =
        IpFamily::of(server).pick([RecordType::A, RecordType::AAAA], [RecordType::AAAA, RecordType::A]);
    let mut missing = ProbeResponse::default();
    for (index, (name, kind)) in
        resolver.candidates(host).iter().flat_map(|name| kinds.map(|kind| (name, kind))).enumerate()
    {
        let mut query = Message::query();
        query.metadata.recursion_desired = true;
        query.add_query(Query::query(Name::from_ascii(name).map_err(io::Error::other)?, kind));
        let query = query.to_vec().map_err(io::Error::other)?;
        let patience = if index == 0 { Duration::MAX } else { PROBE_TIMEOUT / 2 };
        let Ok(answer) = timeout(patience, exchange(socket, (server, 53).into(), &query)).await else {
            return Ok(ProbeResponse { error: format!("no answer for {name}"), ..missing });
        };
        let answer = Message::from_vec(&answer?).map_err(io::Error::other)?;
        let addresses: Vec<String> =
            answer.answers.iter().filter_map(|record| Some(record.data.ip_addr()?.to_string())).collect();
        match answer.metadata.response_code {
            _ if !addresses.is_empty() => {
                return Ok(ProbeResponse { name: name.clone(), addresses, ..ProbeResponse::default() });
            }
            ResponseCode::NoError | ResponseCode::NXDomain => {}
            code => missing.error = format!("{code} for {name}"),
        }
    }
    Ok(missing)
}
