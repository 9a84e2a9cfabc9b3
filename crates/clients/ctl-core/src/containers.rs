//! The log of a container, and commands in it.

use anyhow::Result;
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use xebec_apimachinery::object::Object;
use xebec_client::ApiError;
use xebec_model::{container, pod};
use xebec_rpc::v1::pods_client::PodsClient;
use xebec_rpc::v1::{ExecRequest, ExecResponse, LogsRequest, LogsResponse, TerminalSize, exec_request};
use xebec_transport::error::from_status;

use crate::Session;

/// The annotation that names a pod's default container.
pub const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// Maximum number of queued outgoing messages.
const MAX_QUEUED_CHUNKS: usize = 16;

/// A message to the process.
pub enum ProcessInput {
    /// Data for standard input.
    Stdin(Bytes),
    /// The end of standard input.
    Closed,
    /// The terminal's new size.
    Resize(TerminalSize),
}

/// The container that the pod's annotation names, or else the first.
pub fn default_container(pod: &Object) -> &str {
    let annotated = pod.annotation(DEFAULT_CONTAINER).and_then(|name| pod::find_container(pod, name));
    annotated.or_else(|| pod::spec::CONTAINERS.get(pod).next()).map_or("", |it| container::NAME.get(it))
}

/// Opens the log stream of a container.
pub fn request_logs<'a>(
    session: &'a Session,
    request: &'a LogsRequest,
) -> BoxFuture<'a, Result<Streaming<LogsResponse>, ApiError>> {
    Box::pin(async move {
        let response = session.client.call_service(true, |channel| async move {
            Ok(PodsClient::new(channel).logs(request.clone()).await?.into_inner())
        });
        response.await
    })
}

/// Starts a command in a container. Returns the sender for its input and the stream of its output.
pub fn exec(
    session: &Session,
    start: exec_request::Start,
) -> BoxFuture<'_, Result<(mpsc::Sender<ExecRequest>, Streaming<ExecResponse>)>> {
    Box::pin(async move {
        let first = ExecRequest { message: Some(exec_request::Message::Start(start)) };
        let (sender, requests) = request_stream(first);
        let mut pods = PodsClient::new(session.client.channel().await?);
        let responses = pods.exec(requests).await.map_err(|status| from_status(&status))?.into_inner();
        Ok((sender, responses))
    })
}

/// Creates the request stream of a call, with its first message already queued.
pub fn request_stream<T: Send + 'static>(first: T) -> (mpsc::Sender<T>, ReceiverStream<T>) {
    let (sender, receiver) = mpsc::channel(MAX_QUEUED_CHUNKS);
    let _ = sender.try_send(first);
    (sender, ReceiverStream::new(receiver))
}

/// The message that passes input to the command.
pub fn to_request(input: ProcessInput) -> ExecRequest {
    let message = match input {
        ProcessInput::Stdin(bytes) => exec_request::Message::Stdin(bytes),
        ProcessInput::Closed => exec_request::Message::StdinClosed(true),
        ProcessInput::Resize(size) => exec_request::Message::Resize(size),
    };
    ExecRequest { message: Some(message) }
}
