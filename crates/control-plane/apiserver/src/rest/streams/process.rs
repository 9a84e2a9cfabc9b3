//! `exec` and `attach`, with one channel for each standard stream.

use std::sync::Arc;
use std::time::Duration;

use axum::response::Response;
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_rpc::v1::{attach_request, exec_request, exec_response};

use super::channels::{self, ChannelVersion, ClientInput, PROTOCOLS, STDERR, STDOUT};
use super::socket::{self, FINISH_TIMEOUT, INPUT_CAPACITY, LAST_INPUT_TIMEOUT, PIECE_BYTES, SocketReader};
use super::{StreamRequest, spdy_channels};
use crate::pod_streams::{self, ProcessOutputStream};
use crate::rest::{Query, reply};
use crate::{ApiServer, RequestContext, Target};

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

    /// How long the process runs on after the client has left. Before version 5, a WebSocket can end a command's
    /// input only by closing. On a terminal, closing means to hang up.
    fn time_to_finish(self, is_exec_by_websocket: bool) -> Duration {
        if !self.stdin {
            Duration::ZERO
        } else if is_exec_by_websocket && !self.tty {
            FINISH_TIMEOUT
        } else {
            LAST_INPUT_TIMEOUT
        }
    }

    /// The number of streams that a SPDY client opens. One is for errors.
    fn spdy_streams(self, version: ChannelVersion) -> usize {
        let optional = [self.stdin, self.stdout, self.stderr, self.tty && version.has_resize_stream()];
        1 + optional.into_iter().map(usize::from).sum::<usize>()
    }
}

pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    let selection = StreamSelection::from_query(&stream.query)?;
    let ctx = &stream.context;
    let target = &stream.target;
    // The pod's status explains a failure better than the agent or a missing header does.
    let container = stream.query.get("container");
    let explained = |error| async move {
        pod_streams::check_stream(server, ctx, target, container).await.err().unwrap_or(error)
    };
    let buffers = server.open_requests().begin_buffer(&ctx.user);
    let upgrade = match socket::upgrade(stream.request, &PROTOCOLS, buffers) {
        Ok(upgrade) => upgrade,
        Err(error) => return Err(explained(error).await),
    };
    let (sender, input) = mpsc::channel(INPUT_CAPACITY);
    let outputs = match start(server, ctx, target, &stream.query, selection, input).await {
        // Clients try SPDY last, and show that error.
        Err(error) if upgrade.is_spdy() && error.reason == Reason::BadRequest => {
            return Err(explained(error).await);
        }
        outputs => outputs?,
    };
    let version = ChannelVersion::from_protocol(&upgrade.protocol);
    let is_exec = target.subresource == "exec";
    let time_to_finish = selection.time_to_finish(is_exec && !upgrade.is_spdy());
    let session = move |incoming, outgoing| {
        let client_left = async move {
            forward_input(selection, incoming, sender).await;
            tokio::time::sleep(time_to_finish).await;
        };
        let forwarding = async move {
            tokio::select! {
                () = client_left => {}
                () = forward_output(selection, version, is_exec, outputs, outgoing) => {}
            }
        };
        forwarding.boxed()
    };
    if !upgrade.is_spdy() {
        return Ok(upgrade.open(session));
    }
    let expected = selection.spdy_streams(version);
    Ok(upgrade.open(|incoming, outgoing| {
        spdy_channels::run(expected, incoming, outgoing, Box::new(session)).boxed()
    }))
}

async fn start(
    server: &ApiServer,
    ctx: &RequestContext,
    target: &Target,
    query: &Query,
    StreamSelection { stdin, tty, .. }: StreamSelection,
    input: mpsc::Receiver<ClientInput>,
) -> Result<ProcessOutputStream, ApiError> {
    let namespace = target.namespace.clone();
    let pod = target.name.clone();
    let container = query.get("container").to_owned();
    let input = ReceiverStream::new(input);
    if target.subresource == "attach" {
        let start = attach_request::Start { namespace, pod, container, stdin, ..Default::default() };
        return pod_streams::attach(server, ctx, start, input.map(attach_message).boxed()).await;
    }
    let command = query.all("command").map(str::to_owned).collect();
    let start = exec_request::Start { namespace, pod, container, command, stdin, tty, ..Default::default() };
    pod_streams::exec(server, ctx, start, input.map(exec_message).boxed()).await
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

/// Forwards the client's input until the client disconnects. That ends the process's stdin.
async fn forward_input(
    selection: StreamSelection,
    mut incoming: SocketReader,
    input: mpsc::Sender<ClientInput>,
) {
    while let Some(message) = incoming.recv().await {
        let Some(decoded) = channels::decode(message) else { continue };
        let is_enabled = selection.stdin || matches!(decoded, ClientInput::Resize(_));
        if is_enabled {
            // If the process is ending, its last output must still be sent.
            let _ = input.send(decoded).await;
        }
    }
}

/// Forwards the output until the process ends; its exit code comes last. For `attach`, clients read the
/// exit code from the pod's status and treat a code other than 0 as a failure to attach.
async fn forward_output(
    selection: StreamSelection,
    version: ChannelVersion,
    sends_exit_code: bool,
    mut outputs: ProcessOutputStream,
    outgoing: mpsc::Sender<Bytes>,
) {
    use exec_response::Message::{ExitCode, Stderr, Stdout};
    // Without a client the output is discarded, so that a full pipe does not keep the process from finishing.
    let send = |message| outgoing.send(message).map(drop);
    send(channels::opened(selection.stdout, selection.stderr)).await;
    let mut code = None;
    let status = loop {
        let (channel, data) = match outputs.next().await {
            Some(Ok(Stdout(data))) if selection.stdout => (STDOUT, data),
            Some(Ok(Stderr(data))) if selection.stderr => (STDERR, data),
            Some(Ok(ExitCode(exit))) if sends_exit_code => {
                code = Some(exit);
                continue;
            }
            Some(Ok(_)) => continue,
            Some(Err(error)) => break reply::status(&error),
            None => break channels::exit_status(code),
        };
        for piece in data.chunks(PIECE_BYTES) {
            send(channels::message(channel, piece)).await;
        }
    };
    if let Some(outcome) = version.outcome(&status) {
        send(outcome).await;
    }
}
