//! Connects the standard streams of this program to a process in a container. `exec`, `attach` and `run`
//! share it.

use anyhow::{Result, bail};
use bytes::Bytes;
use clap::Args;
use tokio::io::AsyncReadExt as _;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::Streaming;
use xebec_ctl_core::containers::ProcessInput;
use xebec_rpc::v1::{ExecResponse, exec_response};
use xebec_transport::error::from_status;

use crate::output::{Output, terminal};
use crate::signals;

const CHUNK_BYTES: usize = 16 << 10;

/// Arguments that select the container and its streams.
#[derive(Args)]
pub(crate) struct ProcessArgs {
    /// POD or TYPE/NAME, such as deployment/web
    pub(crate) pod: String,
    /// The container's name (default: the first container)
    #[arg(short, long, default_value = "")]
    pub(crate) container: String,
    /// Pass standard input to the container
    #[arg(short = 'i', long)]
    pub(crate) stdin: bool,
    /// Connect the container to this terminal
    #[arg(short, long)]
    pub(crate) tty: bool,
}

/// The local streams that the process gets.
#[derive(Clone, Copy)]
pub(crate) struct StreamOptions {
    /// Forward standard input.
    pub(crate) stdin: bool,
    /// Use the local terminal.
    pub(crate) tty: bool,
}

impl StreamOptions {
    /// Creates the options from the flags. Prints a warning if `--tty` is given and standard input is not a
    /// terminal.
    pub(crate) fn from_flags(stdin: bool, tty: bool, out: &mut Output) -> Result<Self> {
        if tty && stdin && !terminal::stdin_is_terminal() {
            out.note("Unable to use a TTY - input is not a terminal or the right kind of file")?;
        }
        Ok(Self { stdin, tty })
    }
}

/// Relays input and output until the process exits. Returns the exit code, or `None` if the connection ended
/// without one.
///
/// # Errors
/// An error of the server, or a signal that terminates this program. The terminal's mode is restored in any
/// case.
pub(crate) async fn relay_until_exit<T: Send + 'static>(
    mut responses: Streaming<ExecResponse>,
    sender: mpsc::Sender<T>,
    request: fn(ProcessInput) -> T,
    streams: StreamOptions,
    out: &mut Output,
) -> Result<Option<i32>> {
    let _raw = if streams.tty && streams.stdin { terminal::RawMode::enter() } else { None };
    // Dropping the set stops its tasks.
    let mut forwarding = JoinSet::new();
    if streams.tty {
        forwarding.spawn(forward_terminal_size(sender.clone(), request));
    }
    if streams.stdin {
        forwarding.spawn(forward_stdin(sender, request));
    } else {
        drop(sender);
    }
    let mut terminated = signals::terminate()?;
    let mut hung_up = signals::hangup()?;
    let mut code = None;
    loop {
        let message = tokio::select! {
            message = responses.message() => message.map_err(|status| from_status(&status))?,
            _ = terminated.recv() => bail!("terminated"),
            _ = hung_up.recv() => bail!("the terminal was closed"),
        };
        let Some(message) = message else { return Ok(code) };
        match message.message {
            Some(exec_response::Message::Stdout(bytes)) => out.write_bytes(&bytes)?,
            Some(exec_response::Message::Stderr(bytes)) => out.write_error_bytes(&bytes)?,
            Some(exec_response::Message::ExitCode(exit)) => code = Some(exit),
            None => bail!("the server sent an unknown message: upgrade xctl"),
        }
    }
}

async fn forward_stdin<T>(sender: mpsc::Sender<T>, request: fn(ProcessInput) -> T) {
    let mut input = tokio::io::stdin();
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let message = match input.read(&mut chunk).await {
            Ok(0) | Err(_) => ProcessInput::Closed,
            Ok(length) => ProcessInput::Stdin(Bytes::copy_from_slice(&chunk[..length])),
        };
        let last = matches!(message, ProcessInput::Closed);
        if sender.send(request(message)).await.is_err() || last {
            return;
        }
    }
}

/// Sends the terminal's size now and after each change.
async fn forward_terminal_size<T>(sender: mpsc::Sender<T>, request: fn(ProcessInput) -> T) {
    let Ok(mut changes) = terminal::SizeChanges::listen() else { return };
    loop {
        if let Some(size) = terminal::size()
            && sender.send(request(ProcessInput::Resize(size))).await.is_err()
        {
            return;
        }
        changes.next().await;
    }
}
