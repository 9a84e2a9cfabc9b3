//! `exec`: runs a command in a container and exits with its exit code.

use std::process::ExitCode;

use anyhow::{Result, anyhow};
use clap::Args;
use tokio::sync::mpsc;
use tonic::Streaming;
use xebec_apimachinery::object::Object;
use xebec_ctl_core::containers::{self, to_request};
use xebec_rpc::v1::{ExecRequest, ExecResponse, exec_request};

use crate::output::{Output, terminal};
use crate::selection::pod_lookup;
use crate::session::Session;
use crate::session::container_process::{self, ProcessArgs, StreamOptions};

/// Arguments of `exec`.
#[derive(Args)]
pub(crate) struct ExecArgs {
    #[command(flatten)]
    pub(crate) process: ProcessArgs,
    /// The command and its arguments
    #[arg(required = true, last = true)]
    pub(crate) command: Vec<String>,
}

/// Runs the command until it exits.
pub(crate) async fn run(session: &Session, args: &ExecArgs, out: &mut Output) -> Result<ExitCode> {
    let ProcessArgs { pod, container, stdin, tty } = &args.process;
    let pod = pod_lookup::find_pod(session, pod).await?;
    let streams = StreamOptions::from_flags(*stdin, *tty, out)?;
    let container = pod_lookup::select_container(&pod, container, out)?;
    let (sender, responses) = start_command(session, &pod, &container, args.command.clone(), streams).await?;
    let code = container_process::relay_until_exit(responses, sender, to_request, streams, out).await?;
    let code =
        code.ok_or_else(|| anyhow!("the connection closed before the command exited: see `xctl get pods`"))?;
    Ok(ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)))
}

/// Starts a command in a container. Returns the sender for its input and the stream of its output.
pub(crate) async fn start_command(
    session: &Session,
    pod: &Object,
    container: &str,
    command: Vec<String>,
    streams: StreamOptions,
) -> Result<(mpsc::Sender<ExecRequest>, Streaming<ExecResponse>)> {
    let start = exec_request::Start {
        namespace: session.namespace.clone(),
        pod: pod.name().to_owned(),
        container: container.to_owned(),
        command,
        stdin: streams.stdin,
        tty: streams.tty,
        size: if streams.tty { terminal::size() } else { None },
        pod_uid: pod.uid().to_owned(),
    };
    containers::exec(session, start).await
}
