//! Runs a command in a container, or attaches to the container's streams. A task copies data
//! between the channels of the handle and the shim.

use bytes::Bytes;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::NodeRuntime;
use super::client::{ShimConnection, ShimReceiver, ShimSender};
use crate::shim::frame::{Frame, FrameKind};
use crate::shim::protocol::{Request, Response};
use crate::{ExecEvent, ExecHandle, ExecInput, ExecOptions, RuntimeError, TerminalSize};

/// The capacity of the channels. A slow reader slows the command down.
const CHANNEL_CAPACITY: usize = 16;

impl NodeRuntime {
    pub(super) async fn run_command(
        &self,
        uid: &str,
        id: &str,
        command: Vec<String>,
        options: ExecOptions,
    ) -> Result<ExecHandle, RuntimeError> {
        let ExecOptions { stdin, tty, size } = options;
        let request = Request::Exec { id: id.to_owned(), command, stdin, tty, size };
        match self.open_streams(uid, &request).await {
            // Like a shell: the message on stderr, and an exit code for the kind of error.
            Err(RuntimeError::Start { command, message, exit_code }) => {
                let text = format!("{command}: {message}\n");
                Ok(ExecHandle::finished(ExecEvent::Stderr(text.into()), exit_code))
            }
            opened => opened.map_err(|error| error.with_container(id)),
        }
    }

    pub(super) async fn attach_streams(
        &self,
        uid: &str,
        id: &str,
        stdin: bool,
    ) -> Result<ExecHandle, RuntimeError> {
        let request = Request::Attach { id: id.to_owned(), stdin };
        self.open_streams(uid, &request).await.map_err(|error| error.with_container(id))
    }

    async fn open_streams(&self, uid: &str, request: &Request) -> Result<ExecHandle, RuntimeError> {
        let mut channel = ShimConnection::open(uid, &self.run_dir(uid)).await?;
        channel.call(request).await?;
        let (input, inputs) = mpsc::channel(CHANNEL_CAPACITY);
        let (outputs, output) = mpsc::channel(CHANNEL_CAPACITY);
        self.shared.tasks.spawn(pump(channel, inputs, outputs, self.shared.stop.clone()));
        Ok(ExecHandle { input, output })
    }
}

/// Copies data in both directions until the command exits or the client disconnects. The shim then
/// kills the command.
async fn pump(
    channel: ShimConnection,
    inputs: mpsc::Receiver<ExecInput>,
    outputs: mpsc::Sender<ExecEvent>,
    stop: CancellationToken,
) {
    let ShimConnection { mut sender, mut receiver } = channel;
    let feed = async {
        feed(&mut sender, inputs).await;
        // The output continues after the end of the input.
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = stop.cancelled() => {}
        () = outputs.closed() => {}
        () = feed => {}
        () = drain(&mut receiver, &outputs) => {}
    }
}

async fn feed(sender: &mut ShimSender, mut inputs: mpsc::Receiver<ExecInput>) {
    loop {
        let input = inputs.recv().await;
        let last = input.is_none();
        if forward(sender, input.unwrap_or(ExecInput::CloseStdin)).await.is_err() || last {
            return;
        }
    }
}

async fn drain(receiver: &mut ShimReceiver, outputs: &mpsc::Sender<ExecEvent>) {
    while let Ok(Some(frame)) = receiver.receive().await {
        let Some(event) = event(receiver, frame) else { continue };
        let last = matches!(event, ExecEvent::Exit(_));
        if outputs.send(event).await.is_err() || last {
            return;
        }
    }
}

async fn forward(sender: &mut ShimSender, input: ExecInput) -> Result<(), RuntimeError> {
    match input {
        ExecInput::Stdin(bytes) => {
            for chunk in bytes.chunks(64 << 10) {
                sender.send_frame(FrameKind::Stdin, chunk).await?;
            }
            Ok(())
        }
        ExecInput::CloseStdin => sender.send(&Request::CloseStdin).await,
        ExecInput::Resize(TerminalSize { columns, rows }) => {
            sender.send(&Request::Resize { columns, rows }).await
        }
    }
}

fn event(receiver: &ShimReceiver, frame: Frame) -> Option<ExecEvent> {
    match frame.kind {
        FrameKind::Stdout => Some(ExecEvent::Stdout(Bytes::from(frame.payload))),
        FrameKind::Stderr => Some(ExecEvent::Stderr(Bytes::from(frame.payload))),
        FrameKind::Stdin => None,
        FrameKind::Json => match receiver.parse_response(&frame) {
            Ok(Response::Exit(code)) => Some(ExecEvent::Exit(code)),
            _ => None,
        },
    }
}
