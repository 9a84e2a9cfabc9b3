//! The UDP servers: threads with one socket each, over which the kernel distributes clients. A
//! thread answers from the table or the cache, and passes other queries on to asynchronous tasks.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::sys::socket::{
    AddressFamily, Shutdown, SockFlag, SockType, SockaddrStorage, bind, setsockopt, shutdown, socket, sockopt,
};
use tokio::sync::mpsc;
use tokio_util::sync::{CancellationToken, DropGuard};
use xebec_host::datagram::{BATCH_SIZE, DatagramBatch};

use crate::resolver::{AnswerOutcome, Resolver, Transport};

/// The size limit of a query; real ones have less than 300 bytes. Longer ones get no response.
const MAX_QUERY_BYTES: usize = 1024;
/// The receive buffer for queries that arrive while a thread is busy.
const RECEIVE_BUFFER_BYTES: usize = 1 << 20;
/// How long to wait after an error that no client caused, such as a network that is down.
const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// A query that needs an upstream response, and the socket to reply from.
pub(crate) struct PendingQuery {
    pub(crate) query: Vec<u8>,
    pub(crate) peer: SocketAddr,
    pub(crate) socket: Arc<UdpSocket>,
}

/// The running threads. Dropping this ends them, and waits for that.
pub(crate) struct UdpServers {
    threads: Vec<(JoinHandle<()>, Arc<UdpSocket>)>,
    /// Canceled by the end of any thread.
    has_ended: CancellationToken,
    stop: CancellationToken,
    /// The address of all sockets.
    pub(crate) address: SocketAddr,
}

impl UdpServers {
    /// Starts `count` threads. They drop `pending` when they end.
    ///
    /// # Errors
    /// The address is not available.
    pub(crate) fn start(
        address: SocketAddr,
        count: usize,
        resolver: &Arc<Resolver>,
        pending: &mpsc::Sender<PendingQuery>,
    ) -> io::Result<Self> {
        let mut sockets = vec![listen(address)?];
        // With port 0 the first socket determines the port for all.
        let address = sockets[0].local_addr()?;
        for _ in 1..count {
            sockets.push(listen(address)?);
        }
        let mut servers = Self {
            threads: Vec::new(),
            has_ended: CancellationToken::new(),
            stop: CancellationToken::new(),
            address,
        };
        for socket in sockets.into_iter().map(Arc::new) {
            let server = UdpServer {
                socket: Arc::clone(&socket),
                resolver: Arc::clone(resolver),
                pending: pending.clone(),
                stop: servers.stop.clone(),
                _has_ended: servers.has_ended.clone().drop_guard(),
            };
            let thread =
                std::thread::Builder::new().name("dns-udp".to_owned()).spawn(move || server.run())?;
            servers.threads.push((thread, socket));
        }
        Ok(servers)
    }

    /// Waits until a thread has panicked.
    pub(crate) async fn failed(&self) {
        self.has_ended.cancelled().await;
    }
}

impl Drop for UdpServers {
    fn drop(&mut self) {
        self.stop.cancel();
        for (thread, socket) in self.threads.drain(..) {
            // Linux ends the thread's wait for a datagram, although it reports that the socket is not connected.
            let _ = shutdown(socket.as_raw_fd(), Shutdown::Read);
            // A panic was already reported by its thread.
            let _ = thread.join();
        }
    }
}

fn listen(address: SocketAddr) -> io::Result<UdpSocket> {
    let family = if address.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    let fd = socket(family, SockType::Datagram, SockFlag::SOCK_CLOEXEC, None)?;
    setsockopt(&fd, sockopt::ReusePort, &true)?;
    // The kernel grants as much as it allows.
    setsockopt(&fd, sockopt::RcvBuf, &RECEIVE_BUFFER_BYTES)?;
    bind(fd.as_raw_fd(), &SockaddrStorage::from(address))?;
    Ok(UdpSocket::from(fd))
}

struct UdpServer {
    socket: Arc<UdpSocket>,
    resolver: Arc<Resolver>,
    pending: mpsc::Sender<PendingQuery>,
    stop: CancellationToken,
    _has_ended: DropGuard,
}

impl UdpServer {
    fn run(self) {
        let mut batch = DatagramBatch::new(MAX_QUERY_BYTES);
        let mut responses = [const { Vec::new() }; BATCH_SIZE];
        while !self.stop.is_cancelled() {
            match batch.receive(&self.socket) {
                Ok(count) => self.answer(&batch, &mut responses[..count]),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot receive queries; retrying");
                    std::thread::sleep(ERROR_PAUSE);
                }
            }
        }
    }

    fn answer(&self, batch: &DatagramBatch, responses: &mut [Vec<u8>]) {
        let table = self.resolver.table();
        let started = Instant::now();
        for (index, response) in responses.iter_mut().enumerate() {
            let query = batch.payload(index);
            match self.resolver.answer_from_memory(&table, query, Transport::Udp, response) {
                AnswerOutcome::Answered => {}
                AnswerOutcome::NoResponse => response.clear(),
                AnswerOutcome::AskUpstream(_) => {
                    response.clear();
                    let peer = batch.addresses(index).source;
                    let pending =
                        PendingQuery { query: query.to_vec(), peer, socket: Arc::clone(&self.socket) };
                    // If the queue is full, the query is dropped and the client retries.
                    let _ = self.pending.try_send(pending);
                }
            }
        }
        batch.reply(&self.socket, responses);
        let elapsed = started.elapsed();
        for (index, response) in responses.iter().enumerate() {
            self.resolver.metrics.record(Transport::Udp, response, elapsed);
            let client = || batch.addresses(index).source.ip();
            self.resolver.failed_lookups.record(&table, batch.payload(index), response, client);
        }
    }
}
