//! One forwarded connection to a port of the pod: copies bytes both ways and reports an error on
//! the error stream.

use bytes::Bytes;
use futures::StreamExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use xebec_apimachinery::error::ApiError;
use xebec_rpc::v1::port_forward_request::Message as Outgoing;
use xebec_rpc::v1::port_forward_response::Message as PortResponse;

use super::super::socket::PIECE_BYTES;
use super::super::spdy;
use crate::pod_streams::PodPorts;

/// Serves a connection until it ends, and closes both of its streams.
pub(super) async fn serve(
    ports: PodPorts,
    port: u16,
    [data, errors]: [u32; 2],
    input: mpsc::Receiver<Outgoing>,
    outgoing: mpsc::Sender<Bytes>,
) -> [u32; 2] {
    let relayed = relay(&ports, port, input, &outgoing, |bytes| spdy::data(data, bytes, false)).await;
    let detail = relayed.err().unwrap_or_default();
    // If the client has disconnected, there is nobody to notify.
    let _ = outgoing.send(spdy::data(errors, detail.as_bytes(), true)).await;
    let _ = outgoing.send(spdy::data(data, &[], true)).await;
    [data, errors]
}

/// Connects, and sends the pod's data as `encode` frames it. The error is a message for the client.
pub(super) async fn relay(
    ports: &PodPorts,
    port: u16,
    input: mpsc::Receiver<Outgoing>,
    outgoing: &mpsc::Sender<Bytes>,
    encode: impl Fn(&[u8]) -> Bytes,
) -> Result<(), String> {
    let failure =
        |error: ApiError| format!("error forwarding port {port} to {}: {}", ports.pod(), error.message);
    let mut responses =
        ports.connect(port.into(), ReceiverStream::new(input).boxed()).await.map_err(failure)?;
    while let Some(response) = responses.next().await {
        let data = match response.map_err(failure)? {
            PortResponse::Data(bytes) => bytes,
            // Clients treat the end of the data as the end of the connection.
            PortResponse::Closed(_) => return Ok(()),
            PortResponse::Connected(_) => continue,
        };
        for piece in data.chunks(PIECE_BYTES) {
            if outgoing.send(encode(piece)).await.is_err() {
                return Ok(());
            }
        }
    }
    Ok(())
}
