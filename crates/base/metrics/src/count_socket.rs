//! Hands the counts of a system pod to the agent of its node.
//!
//! The counts say who calls whom, so they are not on the port of the metrics, which every pod may read. The server
//! listens at an abstract Unix socket, which belongs to its network namespace, and answers only root. Each connection
//! gets the counts since the previous one as JSON.

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixSocket, UnixStream};
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use xebec_traffic::ServerCounts;

const SOCKET_NAME: &str = "\0xebec-counts";
const ROOT: u32 = 0;
/// How long either side waits for the other.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause while the name is taken, as it is by a proxy that is being replaced.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Far more than the bounded counts of a server take.
const MAX_BYTES: u64 = 16 << 20;

/// Answers the agent until the handle is dropped. `take_counts` returns the counts and begins anew.
pub fn serve(take_counts: impl Fn() -> ServerCounts + Send + Sync + 'static) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(async move {
        loop {
            let Err(error) = answer_all(SOCKET_NAME, ROOT, &take_counts).await;
            tracing::debug!(%error, "cannot listen for the agent; retrying");
            sleep(RETRY_PAUSE).await;
        }
    }))
}

/// Takes the counts of a server. `socket` is of its network namespace, and `server_user` is the user that it runs as.
///
/// # Errors
/// Nobody listens, another user listens, or the answer is late or invalid.
pub async fn take(socket: UnixSocket, server_user: u32) -> io::Result<ServerCounts> {
    timeout(TRANSFER_TIMEOUT, ask(socket, SOCKET_NAME, server_user)).await?
}

async fn answer_all(
    name: &str,
    agent_user: u32,
    take_counts: &impl Fn() -> ServerCounts,
) -> io::Result<std::convert::Infallible> {
    let listener = UnixListener::bind(name)?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let answer = async {
            require_user(&stream, agent_user)?;
            stream.write_all(&serde_json::to_vec(&take_counts())?).await
        };
        if let Err(error) = timeout(TRANSFER_TIMEOUT, answer).await.unwrap_or_else(|late| Err(late.into())) {
            tracing::debug!(%error, "the counts were not handed over");
        }
    }
}

async fn ask(socket: UnixSocket, name: &str, server_user: u32) -> io::Result<ServerCounts> {
    let stream = socket.connect(name).await?;
    require_user(&stream, server_user)?;
    let mut json = Vec::new();
    stream.take(MAX_BYTES).read_to_end(&mut json).await?;
    Ok(serde_json::from_slice(&json)?)
}

fn require_user(stream: &UnixStream, user: u32) -> io::Result<()> {
    if stream.peer_cred()?.uid() == user { Ok(()) } else { Err(ErrorKind::PermissionDenied.into()) }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[tokio::test]
    async fn counts_pass_only_between_the_expected_users() {
        let own_user = UnixStream::pair().expect("a pair").0.peer_cred().expect("credentials").uid();
        let counts =
            || ServerCounts { announced_addresses: vec![[192, 0, 2, 1].into()], ..Default::default() };
        let takings = AtomicUsize::new(0);
        let take_counts = || {
            takings.fetch_add(1, Ordering::Relaxed);
            counts()
        };
        let exchange = async |agent_user: u32, server_user: u32| {
            let name = format!("\0xebec-counts-test-{}", std::process::id());
            tokio::select! {
                biased;
                Err(error) = answer_all(&name, agent_user, &take_counts) => panic!("{error}"),
                answer = ask(UnixSocket::new_stream().expect("a socket"), &name, server_user) => answer,
            }
        };
        exchange(own_user + 1, own_user).await.expect_err("the client is not the agent");
        assert_eq!(takings.load(Ordering::Relaxed), 0);
        exchange(own_user, own_user + 1).await.expect_err("the server is an impostor");
        assert_eq!(exchange(own_user, own_user).await.expect("answered"), counts());
    }
}
