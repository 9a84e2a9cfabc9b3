//! Both ends of the Unix socket between `xebec drain` and the agent. The client sends one byte, and the agent
//! answers with a `Result` in JSON when it is done. Only the owner of the node's private folder can connect.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;

use super::requests::DrainRequests;
use crate::error::AgentError;

const SOCKET_FILE: &str = "drain.sock";
const MAX_CLIENTS: usize = 16;
const MAX_ANSWER_BYTES: u64 = 16 << 10;
/// The pause after a failed accept, such as for lack of file descriptors.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What `xebec drain` asks of the agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum DrainCommand {
    /// Stop all pods, and start none until a reboot or [`DrainCommand::Resume`].
    Drain = b'd',
    /// Start the pods again.
    Resume = b'r',
}

/// Sends a command to the agent of a data folder and waits for the outcome. A drain goes on if the caller
/// stops waiting.
///
/// # Errors
/// [`AgentError::Drain`] if no agent runs there, or if the command fails.
pub async fn request_drain(data_dir: &Path, command: DrainCommand) -> Result<(), AgentError> {
    let connect = async {
        let folder = File::open(data_dir)?;
        UnixStream::connect(socket_path(&folder)).await
    };
    let stream = connect.await.map_err(|error| {
        let fix = match error.kind() {
            io::ErrorKind::PermissionDenied => "run the command as root",
            _ => "start the node's service, or name its folder with --data-dir or --config",
        };
        AgentError::Drain(format!("no agent answers in {}: {error}: {fix}", data_dir.display()))
    })?;
    let lost = |_| Err("the agent stopped before it answered: start it and repeat the command".to_owned());
    exchange(stream, command).await.unwrap_or_else(lost).map_err(AgentError::Drain)
}

async fn exchange(mut stream: UnixStream, command: DrainCommand) -> io::Result<Result<(), String>> {
    stream.write_u8(command as u8).await?;
    let mut answer = Vec::new();
    stream.take(MAX_ANSWER_BYTES).read_to_end(&mut answer).await?;
    Ok(serde_json::from_slice(&answer)?)
}

/// The path of a socket has at most 107 bytes. This one fits for any folder.
fn socket_path(folder: &File) -> String {
    format!("/proc/self/fd/{}/{SOCKET_FILE}", folder.as_raw_fd())
}

/// Answers commands. The caller holds the lock of the folder.
pub(crate) async fn serve(data_dir: PathBuf, requests: DrainRequests) {
    match listen(&data_dir) {
        Ok(listener) => accept_clients(listener, requests).await,
        // A full disk must not stop the pods.
        Err(error) => tracing::warn!(%error, "failed to create {SOCKET_FILE}: `xebec drain` will not work"),
    }
}

async fn accept_clients(listener: UnixListener, requests: DrainRequests) {
    let mut clients = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if clients.len() < MAX_CLIENTS => match accepted {
                Ok((stream, _)) => drop(clients.spawn(answer(stream, requests.clone()))),
                Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            },
            // The client reports a broken connection.
            Some(_) = clients.join_next() => {}
        }
    }
}

fn listen(data_dir: &Path) -> io::Result<UnixListener> {
    let folder = File::open(data_dir)?;
    // An earlier agent may have left its socket. If it stays, the bind reports that.
    let _ = std::fs::remove_file(socket_path(&folder));
    UnixListener::bind(socket_path(&folder))
}

async fn answer(mut stream: UnixStream, requests: DrainRequests) -> io::Result<()> {
    let outcome = match stream.read_u8().await? {
        byte if byte == DrainCommand::Drain as u8 => tokio::select! {
            biased;
            outcome = requests.drain() => outcome,
            // A client that has left frees its slot.
            _ = stream.read_u8() => return Ok(()),
        },
        byte if byte == DrainCommand::Resume as u8 => requests.resume(),
        _ => Err("the agent does not know this command: restart it after an upgrade".to_owned()),
    };
    stream.write_all(&serde_json::to_vec(&outcome)?).await
}
