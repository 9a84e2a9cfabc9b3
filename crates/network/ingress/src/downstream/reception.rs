//! Receives a new connection: finds out who the client is, and whether its requests are routed or its bytes relayed.
//!
//! Nothing here keeps the table while it waits for the client. Slow clients could otherwise keep many old ones in
//! memory.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::server::ClientHello;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::StartHandshake;
use xebec_ingress_routes::gateway::{
    Arrival, ClientValidation, ListenerProtocol, PortProtocol, is_shared_port,
};

use super::client_slots::ConnectionLoad;
use super::handshake::{HTTP_PROTOCOLS, read_hello};
use super::proxy_protocol::{ProxyHeader, read_header};
use super::transport::Transport;
use crate::access::client_certificates::PresentedChain;
use crate::acme_challenges::{ACME_PROTOCOL, certificate_for_hello};
use crate::downstream::client_info::ClientInfo;
use crate::guard::HEAD_TIMEOUT;
use crate::relay::streams::StreamRelay;
use crate::request_handler::RequestHandler;

pub(super) struct Reception<'a> {
    handler: &'a RequestHandler,
    arrival: Arrival,
    relay: Option<StreamRelay>,
}

/// A connection that is ready to be served.
pub(super) struct ReceivedConnection {
    pub(super) transport: Transport,
    pub(super) client: ClientInfo,
    /// Where its bytes go. `None` if its requests are routed.
    pub(super) relay: Option<StreamRelay>,
}

impl<'a> Reception<'a> {
    pub(super) fn new(handler: &'a RequestHandler, pod_port: u16) -> Self {
        Self { handler, arrival: Arrival { pod_port, ..Arrival::default() }, relay: None }
    }

    /// Reads what precedes the client's own data: a header of the PROXY protocol, and the TLS handshake. Only
    /// a trusted peer may send that header. A plain TCP port does not wait for it, because the server might
    /// be the first to speak.
    pub(super) async fn receive(
        mut self,
        mut stream: TcpStream,
        peer: IpAddr,
        load: ConnectionLoad,
    ) -> io::Result<ReceivedConnection> {
        let table = &self.handler.table;
        let protocol = table.load().protocol_at(self.arrival.pod_port).ok_or_else(no_route)?;
        let is_trusted = |address| table.load().trusted_proxies.contains(address);
        let mut sender = Some(peer);
        if protocol != PortProtocol::Tcp
            && is_trusted(peer)
            && let Some(ProxyHeader { client }) = timeout(HEAD_TIMEOUT, read_header(&mut stream)).await??
        {
            sender = client;
        }
        stream.set_nodelay(true)?;
        let transport = match protocol {
            PortProtocol::Http => Transport::Left(stream),
            PortProtocol::Tls => timeout(HEAD_TIMEOUT, self.shake_hands(stream)).await??,
            PortProtocol::Tcp | PortProtocol::Udp => {
                self.relay = Some(self.find_relay("", ListenerProtocol::Tcp).ok_or_else(no_route)?);
                Transport::Left(stream)
            }
        };
        let mut client = ClientInfo::new(sender.unwrap_or(peer), Arc::new(self.arrival), load);
        if let Transport::Right(tls) = &transport {
            let (_, session) = tls.get_ref();
            client.certificate = session.peer_certificates().and_then(PresentedChain::new).map(Arc::new);
        }
        client.load_balancer = sender.filter(|address| is_trusted(*address));
        Ok(ReceivedConnection { transport, client, relay: self.relay })
    }

    async fn shake_hands(&mut self, mut stream: TcpStream) -> io::Result<Transport> {
        let (hello, first_bytes) = read_hello(&mut stream).await?;
        let proof = certificate_for_hello(&self.handler.table.load().acme_challenges, &hello.client_hello());
        if let Some(certificate) = proof {
            let config = self.handler.tls_configs.for_connection(certificate, None, &[ACME_PROTOCOL])?;
            StartHandshake::from_parts(hello, stream).into_stream(config).await?.shutdown().await?;
            return Err(io::Error::other("an ACME challenge ends with its handshake"));
        }
        let name =
            hello.client_hello().server_name().unwrap_or_default().trim_end_matches('.').to_ascii_lowercase();
        self.arrival.server_name = Some(name.clone());
        if let Some(relay) = self.find_relay(&name, ListenerProtocol::TlsPassthrough) {
            self.relay = Some(StreamRelay { first_bytes, tls: None, ..relay });
            return Ok(Transport::Left(stream));
        }
        self.relay = self.find_relay(&name, ListenerProtocol::TlsTerminate);
        let config = self.choose_config(&name, &hello.client_hello())?;
        Ok(Transport::Right(Box::new(StartHandshake::from_parts(hello, stream).into_stream(config).await?)))
    }

    fn find_relay(&self, name: &str, protocol: ListenerProtocol) -> Option<StreamRelay> {
        let table = self.handler.table.load();
        let pod_port = self.arrival.pod_port;
        let backend = Arc::clone(match table.gateway_for(pod_port, name) {
            Some(port) => port
                .listener(name)
                .filter(|it| it.protocol == protocol)?
                .relay_backends(name)?
                .choose(rand::random())?,
            None if is_shared_port(pod_port) && protocol == ListenerProtocol::TlsPassthrough => {
                table.passthrough(name)?
            }
            None => return None,
        });
        let tls =
            backend.policy.protocol.has_tls.then(|| self.handler.endpoint_tls(&backend.policy, pod_port));
        Some(StreamRelay { backend, tls, first_bytes: Vec::new() })
    }

    fn choose_config(&mut self, name: &str, hello: &ClientHello<'_>) -> io::Result<Arc<ServerConfig>> {
        let RequestHandler { table, certificates, tls_configs, .. } = self.handler;
        let table = table.load();
        let is_http = self.relay.is_none();
        let certificate = match table.gateway_for(self.arrival.pod_port, name) {
            None => {
                self.arrival.validation =
                    table.asks_for_certificate(name).then_some(ClientValidation::Requested);
                is_shared_port(self.arrival.pod_port).then(|| certificates.find(&table, name))
            }
            Some(port) => {
                let listener = port
                    .listener(name)
                    .filter(|it| it.is_open && is_http == (it.protocol == ListenerProtocol::Https))
                    .ok_or_else(no_route)?;
                self.arrival.validation.clone_from(&listener.validation);
                certificates.choose(&listener.certificates, hello)
            }
        };
        tls_configs.for_connection(
            certificate.ok_or_else(no_route)?,
            self.arrival.validation.as_ref(),
            if is_http { HTTP_PROTOCOLS } else { &[] },
        )
    }
}

fn no_route() -> io::Error {
    io::Error::other("no working listener or route has this port and name")
}
