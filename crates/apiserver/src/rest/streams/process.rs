//! `exec` and `attach` over a WebSocket, with one channel for each standard stream.

use std::sync::Arc;

use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use xebec_api::error::ApiError;
use xebec_rpc::v1::{attach_request, exec_request, exec_response};

use super::channels::{self, ClientInput, PROTOCOLS};
use super::socket::{self, CHANNEL_CAPACITY, SocketReader};
use super::{StreamRequest, bad_request};
use crate::ApiServer;
use crate::pod_streams::ProcessOutputStream;
use crate::rest::Query;

/// The standard streams that the client requests.
#[derive(Clone, Copy)]
struct StreamSelection {
    stdin: bool,
    stdout: bool,
    stderr: bool,
    tty: bool,
}

impl StreamSelection {
    fn from_query(query: &Query) -> Result<Self, ApiError> {
        let tty = query.flag("tty");
        // A terminal has a single output stream.
        let stderr = query.flag("stderr") && !tty;
        let selection = Self { stdin: query.flag("stdin"), stdout: query.flag("stdout"), stderr, tty };
        if !(selection.stdin || selection.stdout || selection.stderr) {
            return Err(bad_request("you must specify at least 1 of stdin, stdout, stderr"));
        }
        Ok(selection)
    }
}

pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    let selection = StreamSelection::from_query(&stream.query)?;
    let (ctx, target) = (&stream.context, &stream.target);
    let container = stream.query.get("container").to_owned();
    let upgrade = match socket::upgrade(stream.request, &PROTOCOLS).await {
        Ok(upgrade) => upgrade,
        // Problems with the pod are reported first. Otherwise the client would retry with another
        // protocol.
        Err(error) => {
            return Err(server.check_pod_stream(ctx, target, &container).await.err().unwrap_or(error));
        }
    };
    let (sender, input) = mpsc::channel(CHANNEL_CAPACITY);
    let (namespace, pod) = (target.namespace.clone(), target.name.clone());
    let outputs = if target.subresource == "exec" {
        let command = stream.query.all("command").map(str::to_owned).collect();
        let start = exec_request::Start {
            namespace,
            pod,
            container,
            command,
            stdin: selection.stdin,
            tty: selection.tty,
            ..exec_request::Start::default()
        };
        server.pod_exec(ctx, start, ReceiverStream::new(input).map(exec_message).boxed()).await?
    } else {
        let stdin = selection.stdin;
        let start = attach_request::Start { namespace, pod, container, stdin, ..Default::default() };
        server.pod_attach(ctx, start, ReceiverStream::new(input).map(attach_message).boxed()).await?
    };
    let sends_exit_code = target.subresource == "exec";
    Ok(socket::open(upgrade, move |incoming, outgoing| async move {
        tokio::select! {
            () = forward_input(selection, incoming, sender) => {}
            () = forward_output(selection, sends_exit_code, outputs, outgoing) => {}
        }
    }))
}

fn exec_message(input: ClientInput) -> exec_request::Message {
    match input {
        ClientInput::Stdin(bytes) => exec_request::Message::Stdin(bytes),
        ClientInput::StdinClosed => exec_request::Message::StdinClosed(true),
        ClientInput::Resize(size) => exec_request::Message::Resize(size),
    }
}

fn attach_message(input: ClientInput) -> attach_request::Message {
    match input {
        ClientInput::Stdin(bytes) => attach_request::Message::Stdin(bytes),
        ClientInput::StdinClosed => attach_request::Message::StdinClosed(true),
        ClientInput::Resize(size) => attach_request::Message::Resize(size),
    }
}

/// Forwards the client's input until the client disconnects, which also ends the process.
async fn forward_input(
    selection: StreamSelection,
    mut incoming: SocketReader,
    input: mpsc::Sender<ClientInput>,
) {
    while let Some(message) = incoming.next().await {
        let Some(decoded) = channels::decode(message) else { continue };
        let is_enabled = selection.stdin || matches!(decoded, ClientInput::Resize(_));
        if is_enabled && input.send(decoded).await.is_err() {
            // The process is ending, and its last output must still be sent.
            std::future::pending::<()>().await;
        }
    }
}

/// Forwards the output until the process ends; its exit code comes last. For `attach`, clients read the
/// exit code from the pod's status and treat a code other than 0 as a failure to attach.
async fn forward_output(
    selection: StreamSelection,
    sends_exit_code: bool,
    mut outputs: ProcessOutputStream,
    outgoing: mpsc::Sender<Bytes>,
) {
    let (mut code, mut message) = (None, Some(channels::opened(selection.stdout, selection.stderr)));
    loop {
        if let Some(message) = message.take()
            && outgoing.send(message).await.is_err()
        {
            return;
        }
        message = match outputs.next().await {
            Some(Ok(exec_response::Message::Stdout(bytes))) => {
                selection.stdout.then(|| channels::stdout(&bytes))
            }
            Some(Ok(exec_response::Message::Stderr(bytes))) => {
                selection.stderr.then(|| channels::stderr(&bytes))
            }
            Some(Ok(exec_response::Message::ExitCode(exit))) => {
                code = Some(exit).filter(|_| sends_exit_code);
                None
            }
            Some(Err(error)) => {
                // The client may have disconnected.
                let _ = outgoing.send(channels::failed(&error)).await;
                return;
            }
            None => break,
        };
    }
    // The client may have disconnected.
    let _ = outgoing.send(channels::ended(code)).await;
}
