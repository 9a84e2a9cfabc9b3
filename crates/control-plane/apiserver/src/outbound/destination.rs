//! [`Destination`]: where a connection leads, and how to open it.

use std::future::ready;
use std::io;
use std::net::{IpAddr, SocketAddr};

use futures::{StreamExt, stream};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::io::{ReaderStream, StreamReader};
use xebec_apimachinery::object::Object;
use xebec_model::{node, node_address, pod};
use xebec_rpc::v1::PortForwardRequest;
use xebec_rpc::v1::port_forward_request::{Message as PortRequest, Start};
use xebec_rpc::v1::port_forward_response::Message as PortResponse;
use xebec_transport::error::from_status;

use super::{Outbound, OutboundError};
use crate::pod_streams::RequestStream;

/// The buffer for data on its way into a tunnel.
const SEND_BUFFER_BYTES: usize = 32 << 10;

/// An open connection.
pub(super) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// The other end of a connection.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Destination {
    /// A host on the master's own network.
    Direct { host: String, port: u16 },
    /// A port of a pod or a node, which the node's agent connects to.
    Tunneled { node: String, start: Start, is_host_network: bool },
}

impl Destination {
    /// A port at the address of a pod. `None` while the pod has no usable address.
    pub(crate) fn from_pod(pod: &Object, port: u16) -> Option<Self> {
        let ip = routable(pod::status::POD_IP.get(pod))?;
        let node = pod::node_name(pod)?.to_owned();
        let is_host_network = pod::is_host_network(pod);
        let [namespace, pod, pod_uid] = [pod.namespace(), pod.name(), pod.uid()].map(str::to_owned);
        let start = Start { namespace, pod, pod_uid, ip, port: port.into() };
        Some(Self::Tunneled { node, start, is_host_network })
    }

    /// A port at the address of a node. `None` while the node has no usable address.
    pub(crate) fn from_node(node: &Object, port: u16) -> Option<Self> {
        let mut addresses = node::status::ADDRESSES.get(node);
        let ip = addresses.find_map(|address| routable(node_address::ADDRESS.get(address)))?;
        let start = Start { ip, port: port.into(), ..Start::default() };
        Some(Self::Tunneled { node: node.name().to_owned(), start, is_host_network: true })
    }

    /// The `host:port` that the server knows itself by.
    pub(crate) fn authority(&self) -> String {
        let (host, port) = match self {
            Self::Direct { host, port } => (host, *port),
            Self::Tunneled { start, .. } => (&start.ip, u16::try_from(start.port).unwrap_or_default()),
        };
        host.parse().map_or_else(|_| format!("{host}:{port}"), |ip| SocketAddr::new(ip, port).to_string())
    }

    pub(super) async fn connect(
        &self,
        outbound: Option<&Outbound>,
    ) -> Result<Box<dyn ByteStream>, OutboundError> {
        let connected = match self {
            Self::Direct { host, port } => {
                connect_directly(host, *port).await.map_err(OutboundError::from_cause)
            }
            Self::Tunneled { node, start, .. } => {
                connect_through(super::require_cluster(outbound)?, node, start.clone()).await
            }
        };
        connected.map_err(|error| OutboundError(format!("dial tcp {}: {error}", self.authority())))
    }
}

/// Whoever may write a status must not point requests at servers that are private to a host.
pub(super) fn routable(address: &str) -> Option<String> {
    let ip = address.parse::<IpAddr>().ok()?.to_canonical();
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    (!is_link_local && !ip.is_loopback() && !ip.is_unspecified()).then(|| ip.to_string())
}

async fn connect_directly(host: &str, port: u16) -> io::Result<Box<dyn ByteStream>> {
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// Dropping the returned stream closes the connection and its tunnel.
async fn connect_through(
    outbound: &Outbound,
    node: &str,
    start: Start,
) -> Result<Box<dyn ByteStream>, OutboundError> {
    let (writer, written) = tokio::io::duplex(SEND_BUFFER_BYTES);
    let input = ReaderStream::with_capacity(written, SEND_BUFFER_BYTES)
        .filter_map(|data| ready(data.ok().map(PortRequest::Data)))
        .chain(stream::iter([PortRequest::Closed(true)]));
    let message = |message| PortForwardRequest { message: Some(message) };
    let requests = RequestStream::new(PortRequest::Start(start), input.boxed(), message);
    let responses = outbound.node_client(node).await?.port_forward(requests).await;
    let output = responses.map_err(|status| from_status(&status))?.into_inner().scan((), |(), response| {
        ready(match response.map(|response| response.message) {
            Ok(Some(PortResponse::Data(data))) => Some(Ok(data)),
            Ok(Some(PortResponse::Connected(_)) | None) => Some(Ok(bytes::Bytes::new())),
            Ok(Some(PortResponse::Closed(_))) => None,
            Err(status) => Some(Err(io::Error::other(from_status(&status).message))),
        })
    });
    Ok(Box::new(tokio::io::join(StreamReader::new(output.fuse().boxed()), writer)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_that_are_private_to_a_host_are_not_routable() {
        for address in
            ["", "node-1", "0.0.0.0", "127.0.0.2", "::1", "::ffff:127.0.0.1", "169.254.0.9", "fe80::9"]
        {
            assert_eq!(routable(address), None, "{address}");
        }
        assert_eq!(routable("192.0.2.7").as_deref(), Some("192.0.2.7"));
    }
}
