//! `exec` and `attach`, with one channel for each standard stream.

use std::sync::Arc;

use axum::response::Response;
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use xebec_api::error::{ApiError, Reason, bad_request};
use xebec_rpc::v1::{attach_request, exec_request, exec_response};

use super::channels::{self, ChannelVersion, ClientInput, PROTOCOLS, STDERR, STDOUT};
use super::socket::{self, INPUT_CAPACITY, SocketReader};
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
    let upgrade = match socket::upgrade(stream.request, &PROTOCOLS).await {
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
    let version = ChannelVersion::from_protocol(upgrade.protocol);
    let sends_exit_code = target.subresource == "exec";
    let session = move |incoming, outgoing| {
        let forwarding = async move {
            tokio::select! {
                () = forward_input(selection, incoming, sender) => {}
                _ = forward_output(selection, version, sends_exit_code, outputs, outgoing) => {}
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

/// Forwards the client's input until the client disconnects, which also ends the process.
async fn forward_input(
    selection: StreamSelection,
    mut incoming: SocketReader,
    input: mpsc::Sender<ClientInput>,
) {
    while let Some(message) = incoming.recv().await {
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
    version: ChannelVersion,
    sends_exit_code: bool,
    mut outputs: ProcessOutputStream,
    outgoing: mpsc::Sender<Bytes>,
) -> Option<()> {
    use exec_response::Message::{ExitCode, Stderr, Stdout};
    outgoing.send(channels::opened(selection.stdout, selection.stderr)).await.ok()?;
    let mut code = None;
    let status = loop {
        match outputs.next().await {
            Some(Ok(Stdout(bytes))) if selection.stdout => {
                outgoing.send(channels::message(STDOUT, &bytes)).await.ok()?
            }
            Some(Ok(Stderr(bytes))) if selection.stderr => {
                outgoing.send(channels::message(STDERR, &bytes)).await.ok()?
            }
            Some(Ok(ExitCode(exit))) if sends_exit_code => code = Some(exit),
            Some(Ok(_)) => {}
            Some(Err(error)) => break reply::status(&error),
            None => break channels::exit_status(code),
        }
    };
    outgoing.send(version.outcome(&status)?).await.ok()
}
