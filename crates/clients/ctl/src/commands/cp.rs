//! `cp`: copies files and directories into and out of a container. It needs a `tar` program in the container.

mod archive;
mod location;

use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use bytes::{Buf as _, Bytes};
use clap::Args;
use tokio::sync::mpsc;
use tonic::Streaming;
use xebec_apimachinery::object::Object;
use xebec_ctl_core::containers::{ProcessInput, to_request};
use xebec_rpc::v1::{ExecRequest, ExecResponse, exec_response};
use xebec_transport::error::from_status;

use self::archive::{pack, unpack};
use self::location::{
    ContainerPath, CopyLocation, container_text, copied_name, normalize_path, split_target,
};
use super::exec;
use crate::output::Output;
use crate::selection::pod_lookup;
use crate::session::Session;
use crate::session::container_process::StreamOptions;

/// Maximum number of chunks that wait for the network or the disk.
const MAX_QUEUED_CHUNKS: usize = 16;
/// Maximum size of the kept error output of `tar`.
const MAX_STDERR_BYTES: usize = 4 << 10;
/// How long to wait for error output of `tar` after unpacking has failed.
const STDERR_TIMEOUT: Duration = Duration::from_secs(2);

/// Arguments of `cp`.
#[derive(Args)]
pub(crate) struct CpArgs {
    /// The source: a local path or [NAMESPACE/]POD:PATH
    pub(crate) from: String,
    /// The destination, in the same form; exactly one of the two must be in a pod
    pub(crate) to: String,
    /// The container's name (default: the first container)
    #[arg(short, long, default_value = "")]
    pub(crate) container: String,
    /// Do not preserve ownership and permissions in the container
    #[arg(long)]
    pub(crate) no_preserve: bool,
}

/// Copies into or out of a container.
pub(crate) async fn run(session: &Session, args: &CpArgs, out: &mut Output) -> Result<()> {
    match (CopyLocation::parse(&args.from)?, CopyLocation::parse(&args.to)?) {
        (CopyLocation::Local(from), CopyLocation::Remote(to)) => {
            let container = RemoteContainer::resolve(session, args, &to, out).await?;
            container.upload(&from, &to.path, args.no_preserve).await
        }
        (CopyLocation::Remote(from), CopyLocation::Local(to)) => {
            let container = RemoteContainer::resolve(session, args, &from, out).await?;
            for line in container.download(&from.path, to).await? {
                out.note(line)?;
            }
            Ok(())
        }
        _ => bail!("exactly one of source and destination must be in a pod: use [NAMESPACE/]POD:PATH"),
    }
}

/// The container at the remote end of the copy.
struct RemoteContainer {
    session: Session,
    pod: Object,
    name: String,
}

/// Exit code and error output of a command in the container.
struct CommandResult {
    code: i32,
    stderr: Vec<u8>,
}

impl RemoteContainer {
    async fn resolve(
        session: &Session,
        args: &CpArgs,
        remote: &ContainerPath,
        out: &mut Output,
    ) -> Result<Self> {
        let mut session = session.clone();
        if let Some(namespace) = &remote.namespace {
            session.namespace.clone_from(namespace);
        }
        let pod = pod_lookup::find_pod(&session, &remote.pod).await?;
        let name = pod_lookup::select_container(&pod, &args.container, out)?;
        Ok(Self { session, pod, name })
    }

    async fn upload(&self, from: &Path, to: &str, no_preserve: bool) -> Result<()> {
        let from = from.to_owned();
        std::fs::metadata(&from).with_context(|| format!("cannot copy {}", from.display()))?;
        let mut destination = normalize_path(to);
        if to.ends_with('/') || self.is_directory(to).await? {
            destination.push(copied_name(&from)?);
        }
        let (directory, name) =
            split_target(&destination).ok_or_else(|| anyhow!("{to:?} has no file name"))?;
        let directory = container_text(&directory);
        let flags: &[&str] = if no_preserve { &["--no-same-permissions", "--no-same-owner"] } else { &[] };
        let command = [&["tar"], flags, &["-xmf", "-", "-C", &directory]].concat();
        let (sender, responses) = self.start(&command, true).await?;
        let mut collecting = pin!(collect_output(responses, None));
        tokio::select! {
            sent = send_archive(from, name, sender) => sent?,
            // `tar` ended before it read the whole archive: it failed.
            result = &mut collecting => return self.check_result(&result?),
        }
        self.check_result(&collecting.await?)
    }

    /// Downloads a path. Returns a warning for each skipped entry.
    async fn download(&self, from: &str, to: PathBuf) -> Result<Vec<String>> {
        let path = normalize_path(from);
        let text = container_text(&path);
        let (sender, responses) = self.start(&["tar", "cf", "-", &text], false).await?;
        let (bytes, received) = mpsc::channel(MAX_QUEUED_CHUNKS);
        let mut unpacking = tokio::task::spawn_blocking(move || {
            unpack(ChunkReader { received, rest: Bytes::new() }, &path, &to).map(|skipped| skipped.lines())
        });
        let mut collecting = pin!(collect_output(responses, Some(bytes)));
        let (unpacked, result) = tokio::select! {
            unpacked = &mut unpacking => match unpacked? {
                Ok(lines) => (Ok(lines), collecting.await?),
                // Error output of `tar` explains more than the local error, but may never come.
                Err(error) => match tokio::time::timeout(STDERR_TIMEOUT, collecting).await {
                    Ok(result) => (Err(error), result?),
                    Err(_) => return Err(error),
                },
            },
            result = &mut collecting => (unpacking.await?, result?),
        };
        drop(sender);
        self.check_result(&result).and(unpacked)
    }

    async fn is_directory(&self, path: &str) -> Result<bool> {
        let (_sender, responses) = self.start(&["test", "-d", path], false).await?;
        Ok(collect_output(responses, None).await?.code == 0)
    }

    async fn start(
        &self,
        command: &[&str],
        stdin: bool,
    ) -> Result<(mpsc::Sender<ExecRequest>, Streaming<ExecResponse>)> {
        let command = command.iter().map(|word| (*word).to_owned()).collect();
        let streams = StreamOptions { stdin, tty: false };
        exec::start_command(&self.session, &self.pod, &self.name, command, streams).await
    }

    fn check_result(&self, result: &CommandResult) -> Result<()> {
        let output = String::from_utf8_lossy(&result.stderr);
        match result.code {
            0 => Ok(()),
            127 => {
                bail!("container {:?} of pod {} has no tar, which cp requires", self.name, self.pod.name())
            }
            code => bail!("tar in pod {} exited with code {code}: {}", self.pod.name(), output.trim()),
        }
    }
}

/// Packs a path and sends it to the standard input of `tar`.
async fn send_archive(from: PathBuf, name: PathBuf, sender: mpsc::Sender<ExecRequest>) -> Result<()> {
    let (chunks, mut packed) = mpsc::channel(MAX_QUEUED_CHUNKS);
    // Ends with the archive, or when the receiver is dropped.
    let packing = tokio::task::spawn_blocking(move || pack(&from, &name, ChunkWriter(chunks)));
    while let Some(bytes) = packed.recv().await {
        if sender.send(to_request(ProcessInput::Stdin(bytes))).await.is_err() {
            // `tar` no longer reads: its exit code and error output give the reason.
            return Ok(());
        }
    }
    packing.await??;
    let _ = sender.send(to_request(ProcessInput::Closed)).await;
    Ok(())
}

/// Reads the output of a command until it exits. Standard output is forwarded to `bytes`.
async fn collect_output(
    mut responses: Streaming<ExecResponse>,
    bytes: Option<mpsc::Sender<Bytes>>,
) -> Result<CommandResult> {
    let mut code = None;
    let mut stderr = Vec::new();
    while let Some(response) = responses.message().await.map_err(|status| from_status(&status))? {
        match response.message {
            Some(exec_response::Message::Stdout(printed)) => {
                if let Some(bytes) = &bytes {
                    // The unpacker may end before the last padding of the archive.
                    let _ = bytes.send(printed).await;
                }
            }
            Some(exec_response::Message::Stderr(output)) => {
                stderr.extend_from_slice(&output);
                stderr.truncate(MAX_STDERR_BYTES);
            }
            Some(exec_response::Message::ExitCode(exit)) => code = Some(exit),
            None => bail!("the server sent an unknown message: upgrade xctl"),
        }
    }
    let code = code.ok_or_else(|| anyhow!("the connection closed before the copy finished: try again"))?;
    Ok(CommandResult { code, stderr })
}

/// Sends the packed archive to the upload task.
struct ChunkWriter(mpsc::Sender<Bytes>);

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(Bytes::copy_from_slice(bytes));
        sent.map_err(|_| io::Error::from(io::ErrorKind::BrokenPipe))?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads the archive that the download task receives.
struct ChunkReader {
    received: mpsc::Receiver<Bytes>,
    rest: Bytes,
}

impl Read for ChunkReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            match self.received.blocking_recv() {
                Some(bytes) => self.rest = bytes,
                None => return Ok(0),
            }
        }
        let length = into.len().min(self.rest.len());
        self.rest.copy_to_slice(&mut into[..length]);
        Ok(length)
    }
}
