//! `xebec.node.v1.CsiRelay`: passes the leader's calls on to a CSI driver, without decoding them.
//!
//! The leader names a driver and never a socket, so it reaches only what is registered on this node.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use hyper::http::uri::PathAndQuery;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Request, Response, Status};
use xebec_node_rpc::v1::csi_relay_server::CsiRelay;
use xebec_node_rpc::v1::{RelayRequest, RelayResponse};

use super::unavailable;
use crate::plugins::PluginConnection;
use crate::pod::volumes::CsiDrivers;

/// The leader gives up before this.
const CALL_TIMEOUT: Duration = Duration::from_secs(180);
/// Mounting is the agent's own job, so of the other services the leader gets only these.
const QUERIES: [&str; 2] = ["/csi.v1.Identity/GetPluginCapabilities", "/csi.v1.Node/NodeGetCapabilities"];

/// Serves the controller services of this node's drivers.
#[derive(Clone)]
pub(crate) struct CsiRelayService(pub(crate) Arc<CsiDrivers>);

#[tonic::async_trait]
impl CsiRelay for CsiRelayService {
    async fn relay(&self, request: Request<RelayRequest>) -> Result<Response<RelayResponse>, Status> {
        let RelayRequest { driver, method, message } = request.into_inner();
        let path = relayed_path(&method)?;
        let socket = self.0.socket(&driver).map_err(unavailable)?;
        let connection = PluginConnection::open(&socket).await.map_err(unavailable)?;
        let mut client = Grpc::new(connection.channel());
        client.ready().await.map_err(unavailable)?;
        let call = client.unary(Request::new(message), path, EncodedMessages);
        let response = match tokio::time::timeout(CALL_TIMEOUT, call).await {
            Ok(Ok(answer)) => RelayResponse { message: answer.into_inner(), ..Default::default() },
            // A status with a source is a broken connection, and says nothing about the volume.
            Ok(Err(status)) if status.source().is_some() => {
                return Err(Status::unavailable(status.message()));
            }
            Ok(Err(status)) => RelayResponse {
                code: status.code().into(),
                error: status.message().into(),
                message: Bytes::new(),
            },
            Err(_) => return Err(Status::deadline_exceeded("the driver has not answered")),
        };
        Ok(Response::new(response))
    }
}

fn relayed_path(method: &str) -> Result<PathAndQuery, Status> {
    let is_name = |name: &str| name.bytes().all(|letter| letter.is_ascii_alphanumeric());
    let is_relayed =
        method.strip_prefix("/csi.v1.Controller/").is_some_and(is_name) || QUERIES.contains(&method);
    match method.parse() {
        Ok(path) if is_relayed => Ok(path),
        _ => Err(Status::invalid_argument(format!("{method:?} is no method of a CSI controller"))),
    }
}

/// The codec of messages that stay encoded.
#[derive(Clone, Copy)]
struct EncodedMessages;

impl Codec for EncodedMessages {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for EncodedMessages {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for EncodedMessages {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_controller_calls_to_registered_drivers_are_relayed() {
        for (method, refusal) in [
            ("/csi.v1.Controller/CreateVolume", "is not registered on this node"),
            ("/csi.v1.Node/NodePublishVolume", "is no method of a CSI controller"),
            ("/csi.v1.Controller/a/b", "is no method of a CSI controller"),
        ] {
            let request =
                RelayRequest { driver: "disks".into(), method: method.into(), message: Bytes::new() };
            let answer = CsiRelayService(Arc::default()).relay(Request::new(request)).await;
            assert!(answer.is_err_and(|status| status.message().contains(refusal)), "{method}");
        }
    }
}
