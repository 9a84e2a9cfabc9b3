//! An HTTP server in front of a registry. A script decides the reply to each request.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use super::*;

pub(super) enum Reply {
    Forward,
    /// Forwards this request instead.
    Rewrite(String),
    /// Closes the connection after this many bytes of the response.
    CutAfter(u64),
    /// Sends nothing more after this many bytes of the response.
    StallAfter(u64),
    /// A status with one header line.
    Status(u16, String),
    /// Status 200 with this body.
    Body(String),
    /// Answers CONNECT, always with a tunnel to the registry.
    Tunnel,
}

pub(super) struct Front {
    pub(super) address: SocketAddr,
    requests: watch::Receiver<Vec<String>>,
    _server: AbortOnDropHandle<()>,
}

impl Front {
    /// `script` gets the text of each request.
    pub(super) async fn start(
        registry: &Registry,
        script: impl FnMut(&str) -> Reply + Send + 'static,
    ) -> Front {
        Front::start_at("127.0.0.1:0", registry, script).await
    }

    pub(super) async fn start_at(
        address: &str,
        registry: &Registry,
        script: impl FnMut(&str) -> Reply + Send + 'static,
    ) -> Front {
        let listener = TcpListener::bind(address).await.expect("binds");
        let address = listener.local_addr().expect("is bound");
        let upstream = registry.address();
        let (log, requests) = watch::channel(Vec::new());
        let script = Arc::new(Mutex::new(script));
        let server = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let log = log.clone();
                let script = script.clone();
                let mut client = BufReader::new(client);
                connections.spawn(async move {
                    let request = read_request(&mut client).await?;
                    let reply = script.lock().expect("lock is not poisoned")(&request);
                    log.send_modify(|log| log.push(request.clone()));
                    send_reply(client.into_inner(), upstream, &request, reply).await
                });
            }
        });
        Front { address, requests, _server: AbortOnDropHandle::new(server) }
    }

    pub(super) fn name(&self, image: &str) -> String {
        format!("{}/{image}", self.address)
    }

    /// The number of requests that contained this text.
    pub(super) fn count(&self, text: &str) -> usize {
        self.requests.borrow().iter().filter(|request| request.contains(text)).count()
    }
}

async fn read_request(client: &mut BufReader<TcpStream>) -> io::Result<String> {
    const TLS_HANDSHAKE: u8 = 22;
    if client.fill_buf().await?.starts_with(&[TLS_HANDSHAKE]) {
        client.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\n").await?;
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") {
        if client.read_line(&mut request).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    let body_bytes = request.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    client.take(body_bytes.unwrap_or(0)).read_to_string(&mut request).await?;
    Ok(request)
}

async fn send_reply(
    mut client: TcpStream,
    upstream: SocketAddr,
    request: &str,
    reply: Reply,
) -> io::Result<()> {
    let mut registry = TcpStream::connect(upstream).await?;
    let (request, limit_bytes) = match &reply {
        Reply::Forward => (request, u64::MAX),
        Reply::Rewrite(request) => (request.as_str(), u64::MAX),
        Reply::CutAfter(bytes) | Reply::StallAfter(bytes) => (request, *bytes),
        Reply::Status(code, header) => {
            return client.write_all(format!("HTTP/1.0 {code} -\r\n{header}\r\n\r\n").as_bytes()).await;
        }
        Reply::Body(body) => {
            return client.write_all(format!("HTTP/1.0 200 OK\r\n\r\n{body}").as_bytes()).await;
        }
        Reply::Tunnel => {
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
            return tokio::io::copy_bidirectional(&mut client, &mut registry).await.map(drop);
        }
    };
    // With HTTP/1.0, the connection ends after one response.
    registry.write_all(request.replace("HTTP/1.1", "HTTP/1.0").as_bytes()).await?;
    tokio::io::copy(&mut registry.take(limit_bytes), &mut client).await?;
    if matches!(reply, Reply::StallAfter(_)) {
        client.read_to_end(&mut Vec::new()).await?;
    }
    Ok(())
}
