//! Port-forward: one connection to a port of a pod or of the node. Each direction closes independently,
//! as in TCP.

use std::net::IpAddr;

use bytes::BytesMut;
use futures::StreamExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use xebec_rpc::v1::port_forward_request::{Message as Incoming, Start};
use xebec_rpc::v1::port_forward_response::Message as Outgoing;
use xebec_rpc::v1::{PortForwardRequest, PortForwardResponse};

use super::{NodeService, PodRef, ResponseStream, invalid_argument, runtime_status};

/// The size of a read from the pod.
const CHUNK_BYTES: usize = 64 << 10;
/// Few, because a namespace can have many connections whose readers stall.
const BUFFERED_CHUNKS: usize = 2;

type ForwardResult = Result<PortForwardResponse, Status>;

impl NodeService {
    pub(super) async fn forward(
        &self,
        mut requests: Streaming<PortForwardRequest>,
    ) -> Result<ResponseStream<PortForwardResponse>, Status> {
        let first = requests.message().await?.and_then(|request| request.message);
        let Some(Incoming::Start(start)) = first else {
            return Err(invalid_argument("the first port-forward message must be `start`".to_owned()));
        };
        let permit = self.quota.acquire_connection(&start.namespace)?;
        let (reader, writer) = self.connect(&start).await?.into_split();
        let (responses, receiver) = mpsc::channel(BUFFERED_CHUNKS);
        responses.try_send(Ok(response(Outgoing::Connected(true)))).expect("the channel is empty");
        tokio::spawn(copy_from_pod(reader, responses.clone()));
        tokio::spawn(copy_to_pod(requests, writer, responses));
        Ok(permit.attach_to(ReceiverStream::new(receiver).boxed()))
    }

    async fn connect(&self, start: &Start) -> Result<TcpStream, Status> {
        let port = u16::try_from(start.port).ok().filter(|port| *port > 0);
        let port = port
            .ok_or_else(|| invalid_argument(format!("port: {} must be between 1 and 65535", start.port)))?;
        let ip = (!start.ip.is_empty()).then(|| start.ip.parse::<IpAddr>()).transpose();
        let ip = ip.map_err(|_| invalid_argument(format!("ip: {:?} must be an IP address", start.ip)))?;
        if start.pod.is_empty()
            && let Some(ip) = ip
        {
            let stream = TcpStream::connect((ip, port)).await;
            return stream.map_err(|error| {
                invalid_argument(format!("connecting to port {port} of the node: {error}"))
            });
        }
        let pod = PodRef { namespace: &start.namespace, name: &start.pod, uid: &start.pod_uid };
        let sandbox = self.sandbox(pod).await?;
        // A pod on the host's network has no addresses of its own.
        if let Some(ip) = ip.filter(|ip| !sandbox.ips.is_empty() && !sandbox.ips.contains(ip)) {
            return Err(invalid_argument(format!("pod {:?} does not have the address {ip}", start.pod)));
        }
        self.runtime.connect(&sandbox.pod_uid, ip, port).await.map_err(|error| runtime_status(&error))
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
