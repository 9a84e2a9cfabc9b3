//! Relays one forwarded connection. Each direction is closed separately.

use anyhow::{Context as _, Result};
use bytes::BytesMut;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;
use tonic::Streaming;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, Client};
use xebec_ctl_core::containers::request_stream;
use xebec_rpc::v1::pods_client::PodsClient;
use xebec_rpc::v1::port_forward_request::{Message as Outgoing, Start};
use xebec_rpc::v1::port_forward_response::Message as Incoming;
use xebec_rpc::v1::{PortForwardRequest, PortForwardResponse};
use xebec_transport::error::from_status;

use crate::session::Session;

/// Read size for local connections.
const CHUNK_BYTES: usize = 64 << 10;

/// The target pod. The uid excludes a later pod of the same name.
#[derive(Clone)]
pub(super) struct ForwardTarget {
    namespace: String,
    pod: String,
    uid: String,
}

impl ForwardTarget {
    pub(super) fn new(session: &Session, pod: &Object) -> Self {
        let [pod, uid] = [pod.name(), pod.uid()].map(str::to_owned);
        Self { namespace: session.namespace.clone(), pod, uid }
    }
}

/// Relays one connection until both directions are closed.
///
/// # Errors
/// The pod is not reachable, or the connection to it breaks.
pub(super) async fn relay(client: Client, target: ForwardTarget, port: u16, stream: TcpStream) -> Result<()> {
    let context = || format!("forwarding to port {port} of pod {}", target.pod);
    let start = Start {
        namespace: target.namespace.clone(),
        pod: target.pod.clone(),
        port: port.into(),
        pod_uid: target.uid.clone(),
        ip: String::new(),
    };
    let (sender, requests) = request_stream(request(Outgoing::Start(start)));
    let mut pods = PodsClient::new(client.channel().await?);
    let responses = pods.port_forward(requests).await.map_err(|status| from_status(&status));
    let responses = responses.with_context(context)?.into_inner();
    let (reader, writer) = stream.into_split();
    let sending = forward_to_pod(reader, sender);
    let receiving = forward_to_client(responses, writer);
    tokio::pin!(sending, receiving);
    tokio::select! {
        // The pod has closed the whole connection, so further local data has no receiver.
        received = &mut receiving => received.with_context(context),
        () = &mut sending => receiving.await.with_context(context),
    }
}

fn request(message: Outgoing) -> PortForwardRequest {
    PortForwardRequest { message: Some(message) }
}

async fn forward_to_pod(mut reader: OwnedReadHalf, sender: mpsc::Sender<PortForwardRequest>) {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(CHUNK_BYTES);
        let read = reader.read_buf(&mut buffer).await;
        let last = !matches!(read, Ok(1..));
        let message = if last { Outgoing::Closed(true) } else { Outgoing::Data(buffer.split().freeze()) };
        if sender.send(request(message)).await.is_err() || last {
            return;
        }
    }
}

async fn forward_to_client(
    mut responses: Streaming<PortForwardResponse>,
    mut writer: OwnedWriteHalf,
) -> Result<(), ApiError> {
    while let Some(response) = responses.message().await.map_err(|status| from_status(&status))? {
        let written = match response.message {
            Some(Incoming::Data(data)) => writer.write_all(&data).await,
            Some(Incoming::Closed(_)) => writer.shutdown().await,
            Some(Incoming::Connected(_)) | None => Ok(()),
        };
        // The local side is closed. Dropping the call closes the pod's side.
        if written.is_err() {
            return Ok(());
        }
    }
    Ok(())
}
