//! Port-forward: one connection to a port of a pod. Each direction closes independently, as in TCP.

use bytes::BytesMut;
use futures::StreamExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use xebec_rpc::v1::port_forward_request::Message as Incoming;
use xebec_rpc::v1::port_forward_response::Message as Outgoing;
use xebec_rpc::v1::{PortForwardRequest, PortForwardResponse};

use super::{NodeService, PodRef, ResponseStream, STREAM_BUFFER, bad_request, runtime_status};

/// The size of a read from the pod.
const CHUNK_BYTES: usize = 64 << 10;

type ForwardResult = Result<PortForwardResponse, Status>;

impl NodeService {
    pub(super) async fn forward(
        &self,
        mut requests: Streaming<PortForwardRequest>,
    ) -> Result<ResponseStream<PortForwardResponse>, Status> {
        let first = requests.message().await?.and_then(|request| request.message);
        let Some(Incoming::Start(start)) = first else {
            return Err(bad_request("the first port-forward message must be `start`".to_owned()));
        };
        let port = u16::try_from(start.port).ok().filter(|port| *port > 0);
        let port =
            port.ok_or_else(|| bad_request(format!("port: {} must be between 1 and 65535", start.port)))?;
        let pod = PodRef { namespace: &start.namespace, name: &start.pod, uid: &start.pod_uid };
        let sandbox = self.sandbox(pod).await?;
        let stream = self.runtime.connect(&sandbox.pod_uid, port).await;
        let (reader, writer) = stream.map_err(|error| runtime_status(&error))?.into_split();
        let (responses, receiver) = mpsc::channel(STREAM_BUFFER);
        responses.try_send(Ok(response(Outgoing::Connected(true)))).expect("the channel is empty");
        tokio::spawn(copy_from_pod(reader, responses.clone()));
        tokio::spawn(copy_to_pod(requests, writer, responses));
        Ok(ReceiverStream::new(receiver).boxed())
    }
}

fn response(message: Outgoing) -> PortForwardResponse {
    PortForwardResponse { message: Some(message) }
}

/// Copies data from the pod until the pod closes its side or the caller is gone.
async fn copy_from_pod(mut reader: OwnedReadHalf, responses: mpsc::Sender<ForwardResult>) {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(CHUNK_BYTES);
        let read = tokio::select! {
            read = reader.read_buf(&mut buffer) => read,
            () = responses.closed() => return,
        };
        let is_closed = !matches!(read, Ok(1..));
        let message =
            if is_closed { Outgoing::Closed(true) } else { Outgoing::Data(buffer.split().freeze()) };
        if responses.send(Ok(response(message))).await.is_err() || is_closed {
            return;
        }
    }
}

/// Copies data to the pod until the caller closes its side. Keeps the response stream open meanwhile, even
/// after the pod has closed its side.
async fn copy_to_pod(
    mut requests: Streaming<PortForwardRequest>,
    mut writer: OwnedWriteHalf,
    _responses: mpsc::Sender<ForwardResult>,
) {
    while let Ok(Some(request)) = requests.message().await {
        match request.message {
            Some(Incoming::Data(data)) => {
                if writer.write_all(&data).await.is_err() {
                    return;
                }
            }
            Some(Incoming::Closed(_)) => break,
            Some(Incoming::Start(_)) | None => {}
        }
    }
    // The pod may have closed the connection.
    let _ = writer.shutdown().await;
}
