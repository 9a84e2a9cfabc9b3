//! The threads that serve TCP connections.
//!
//! There is one thread for each processor, with its own listener, runtime and connections, so that
//! processors do not share the work on a connection. The kernel distributes clients over the
//! listeners by their addresses. A worker that has clearly more connections than another hands new
//! ones over to it.

use std::io;
use std::net::SocketAddr;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use socket2::Type;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::runtime::{Builder, EnterGuard, Handle, Runtime};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::ip::IpFamily;
use xebec_service_routes::Protocol;

use crate::connection::{DetachedConnection, ProxiedConnection};
use crate::forward::{Forwarder, reset, upstream};
use crate::handshake::ConnectionKey;
use crate::tenants::ConnectionPermit;
use crate::transparent_socket::open_socket;

/// The accept backlog of each listener.
const BACKLOG: u32 = 4096;
/// How long to wait after `accept` failed, mostly for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// The maximum number of workers. Few nodes have traffic for more, and each takes memory.
const MAX_WORKERS: usize = 8;
/// By how many connections a worker may exceed the least busy one before it hands new ones over.
const MAX_IMBALANCE: usize = 4;
/// The maximum number of connections on their way to one worker.
const INBOX_CAPACITY: usize = 256;

/// The running threads.
pub(crate) struct Workers {
    cancel: CancellationToken,
    threads: Vec<JoinHandle<()>>,
    first_runtime: Option<Handle>,
}

/// An accepted connection that fits into its tenant's share.
struct AcceptedConnection<S = TcpStream> {
    client: S,
    peer: SocketAddr,
    permit: ConnectionPermit,
}

/// A connection on its way to another worker. It uses the stream of `std`, as a stream of tokio
/// belongs to its runtime. It already counts for the new worker, so that a burst spreads over
/// several.
type HandedOverConnection = (AcceptedConnection<std::net::TcpStream>, CountedConnection);

/// What all workers share.
struct WorkerContext {
    forwarder: Arc<Forwarder>,
    cancel: CancellationToken,
    workers: Vec<WorkerInbox>,
}

/// A worker as the others see it: how many connections it has, and where to hand over more.
struct WorkerInbox {
    /// Each connection polls it, so workers do not share one.
    stop: CancellationToken,
    connections: Arc<AtomicUsize>,
    inbox: mpsc::Sender<HandedOverConnection>,
}

/// Counts a connection for its worker until it is dropped. The token is that worker's.
struct CountedConnection {
    connections: Arc<AtomicUsize>,
    stop: CancellationToken,
}

impl WorkerInbox {
    fn count(&self) -> CountedConnection {
        self.connections.fetch_add(1, Ordering::Relaxed);
        CountedConnection { connections: Arc::clone(&self.connections), stop: self.stop.clone() }
    }
}

impl Drop for CountedConnection {
    fn drop(&mut self) {
        self.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Opens transparent listeners on one port of loopback, which clients reach only through the
/// redirect.
///
/// # Errors
/// The process lacks `CAP_NET_ADMIN`.
pub(crate) fn open_listeners(family: IpFamily) -> io::Result<Vec<std::net::TcpListener>> {
    let count = thread::available_parallelism().map_or(1, NonZeroUsize::get).min(MAX_WORKERS);
    let first = listener(SocketAddr::new(family.loopback(), 0))?;
    let address = first.local_addr()?;
    let more = (1..count).map(|_| listener(address));
    std::iter::once(Ok(first)).chain(more).collect()
}

fn listener(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket =
        TcpSocket::from_std_stream(open_socket(IpFamily::of(address.ip()), Type::STREAM, true)?.into());
    socket.set_reuseport(true)?;
    // Accepted connections inherit this. Without it, one to port 80 would keep a server of the host
    // from binding that port, up to a minute after its end.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    // Accepted sockets inherit these options.
    upstream::set_tcp_options(&socket);
    socket.listen(BACKLOG)?.into_std()
}

impl Workers {
    /// Starts a thread for each listener. Must not be called
    /// on a thread that drives a runtime, since it creates runtimes.
    ///
    /// # Errors
    /// The kernel refuses a thread or an epoll instance.
    pub(crate) fn start(
        listeners: Vec<std::net::TcpListener>,
        forwarder: Arc<Forwarder>,
        mut inherited: Vec<DetachedConnection>,
    ) -> io::Result<Self> {
        let (worker_inboxes, inboxes): (Vec<_>, Vec<_>) = listeners.iter().map(|_| worker_inbox()).unzip();
        let cancel = CancellationToken::new();
        let share = inherited.len().div_ceil(listeners.len().max(1));
        let shared = Arc::new(WorkerContext { forwarder, cancel: cancel.clone(), workers: worker_inboxes });
        // From here on an early return stops the workers that have started.
        let mut workers = Self { cancel, threads: Vec::new(), first_runtime: None };
        for (number, (socket, inbox)) in listeners.into_iter().zip(inboxes).enumerate() {
            let runtime = Builder::new_current_thread().enable_all().build()?;
            workers.first_runtime.get_or_insert_with(|| runtime.handle().clone());
            shared.forwarder.congestion_control.set_for_listener(&socket);
            let listener = runtime.block_on(async { TcpListener::from_std(socket) })?;
            for connection in inherited.split_off(inherited.len().saturating_sub(share)) {
                let _on_worker = runtime.enter();
                let connection = connection.attach(&shared.forwarder.routes())?;
                let destination = connection.client.local_addr()?;
                let tenant = shared.forwarder.tenant(Protocol::Tcp, connection.peer.ip(), destination);
                let permit = shared.forwarder.shares.inherit(tenant);
                spawn_connection(connection, permit, shared.workers[number].count(), &shared);
            }
            let shared = Arc::clone(&shared);
            let thread = thread::Builder::new().name(format!("connections-{number}"));
            workers
                .threads
                .push(thread.spawn(move || run_worker(&runtime, number, listener, inbox, &shared))?);
        }
        Ok(workers)
    }

    /// While the guard lives, new tasks and sockets belong to the first worker.
    pub(crate) fn enter_first(&self) -> Option<EnterGuard<'_>> {
        self.first_runtime.as_ref().map(Handle::enter)
    }

    /// Joins the threads. They leave their connections with the forwarder.
    pub(crate) fn stop(mut self) {
        self.cancel.cancel();
        for thread in self.threads.drain(..) {
            if thread.join().is_err() {
                tracing::error!("a TCP worker thread panicked");
            }
        }
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

fn worker_inbox() -> (WorkerInbox, mpsc::Receiver<HandedOverConnection>) {
    let (inbox, receiver) = mpsc::channel(INBOX_CAPACITY);
    (WorkerInbox { stop: CancellationToken::new(), connections: Arc::default(), inbox }, receiver)
}

/// Runs a worker until it is canceled. Then it detaches its connections.
fn run_worker(
    runtime: &Runtime,
    number: usize,
    listener: TcpListener,
    inbox: mpsc::Receiver<HandedOverConnection>,
    shared: &WorkerContext,
) {
    runtime.block_on(async {
        tokio::join!(accept(number, listener, shared), serve_handed_over(inbox, shared));
        let own = &shared.workers[number];
        own.stop.cancel();
        while own.connections.load(Ordering::Relaxed) > 0 {
            tokio::task::yield_now().await;
        }
    });
}

async fn accept(number: usize, listener: TcpListener, shared: &WorkerContext) {
    let next = async || {
        let (client, peer) = listener.accept().await?;
        admit(client, peer, &shared.forwarder).map_or(Ok(()), |accepted| assign(accepted, number, shared))
    };
    while let Some(outcome) = shared.cancel.run_until_cancelled(next()).await {
        if let Err(error) = outcome {
            tracing::warn!(%error, "cannot accept a connection");
            tokio::time::sleep(ACCEPT_PAUSE).await;
        }
    }
}

/// Resets a client beyond its tenant's share. If it waited in the listener's queue, all others would wait behind it.
fn admit(client: TcpStream, peer: SocketAddr, forwarder: &Forwarder) -> Option<AcceptedConnection> {
    let destination = client.local_addr().ok()?;
    let Ok(permit) = forwarder.shares.admit(forwarder.tenant(Protocol::Tcp, peer.ip(), destination)) else {
        forwarder.handshakes.take(ConnectionKey { client: peer, destination });
        reset(&client);
        return None;
    };
    Some(AcceptedConnection { client, peer, permit })
}

/// Serves a connection on this worker, or hands it over to one that has clearly fewer.
fn assign(accepted: AcceptedConnection, number: usize, shared: &WorkerContext) -> io::Result<()> {
    let connections = |worker: &WorkerInbox| worker.connections.load(Ordering::Relaxed);
    let own = &shared.workers[number];
    let other = shared.workers.iter().min_by_key(|worker| connections(worker));
    let other = other.filter(|worker| connections(worker) + MAX_IMBALANCE < connections(own));
    let Some((worker, place)) = other.and_then(|worker| Some((worker, worker.inbox.try_reserve().ok()?)))
    else {
        serve(accepted, own.count(), shared);
        return Ok(());
    };
    let AcceptedConnection { client, peer, permit } = accepted;
    let client = client.into_std()?;
    place.send((AcceptedConnection { client, peer, permit }, worker.count()));
    Ok(())
}

async fn serve_handed_over(mut inbox: mpsc::Receiver<HandedOverConnection>, shared: &WorkerContext) {
    loop {
        let next = match shared.cancel.run_until_cancelled(inbox.recv()).await {
            Some(next) => next,
            None => {
                inbox.close();
                inbox.recv().await
            }
        };
        let Some((AcceptedConnection { client, peer, permit }, counted)) = next else { return };
        match TcpStream::from_std(client) {
            Ok(client) => serve(AcceptedConnection { client, peer, permit }, counted, shared),
            Err(error) => tracing::warn!(%error, "cannot register a connection from another worker"),
        }
    }
}

fn serve(
    AcceptedConnection { client, peer, permit }: AcceptedConnection,
    counted: CountedConnection,
    shared: &WorkerContext,
) {
    spawn_connection(ProxiedConnection::new(client, peer), permit, counted, shared);
}

/// Serves a connection on this thread, at the latest until the worker stops.
fn spawn_connection(
    mut connection: ProxiedConnection,
    permit: ConnectionPermit,
    counted: CountedConnection,
    shared: &WorkerContext,
) {
    let forwarder = Arc::clone(&shared.forwarder);
    tokio::spawn(async move {
        let counted = counted;
        tokio::select! {
            biased;
            () = forwarder.serve(&mut connection) => return,
            _ = forwarder.shares.hold(permit) => return connection.reset(),
            () = counted.stop.cancelled() => {}
        }
        match connection.detach() {
            Ok(detached) => forwarder.detached.lock().expect("lock is not poisoned").push(detached),
            Err(error) => tracing::warn!(%error, "cannot keep a connection"),
        }
    });
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;
    use crate::raw_packets::RawSender;
    use crate::tenants::ConnectionShares;

    fn forwarder() -> Arc<Forwarder> {
        let shares = ConnectionShares::new(9, Default::default());
        let pods = "10.42.0.0/16".parse().expect("a network");
        Arc::new(Forwarder::new(pods, Arc::new(RawSender::disconnected()), shares, Default::default()))
    }

    fn connections(shared: &WorkerContext) -> Vec<usize> {
        shared.workers.iter().map(|worker| worker.connections.load(Ordering::Relaxed)).collect()
    }

    /// The least busy worker serves the connection. The client sees a reset, since there is no
    /// route.
    #[tokio::test]
    async fn a_busier_worker_hands_over_connections() {
        let (workers, mut inboxes): (Vec<_>, Vec<_>) = (0..3).map(|_| worker_inbox()).unzip();
        let cancel = CancellationToken::new();
        let forwarder = forwarder();
        let shared = WorkerContext { forwarder, cancel: cancel.clone(), workers };
        for (worker, connections) in shared.workers.iter().zip([9, 5, 4]) {
            worker.connections.store(connections, Ordering::Relaxed);
        }
        let shared = Arc::new(shared);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let mut stream = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
        let (client, peer) = listener.accept().await.expect("accepted");
        let accepted = admit(client, peer, &shared.forwarder).expect("within the share");
        assign(accepted, 0, &shared).expect("placed");
        assert_eq!(inboxes.iter().map(mpsc::Receiver::len).collect::<Vec<_>>(), [0, 0, 1]);
        assert_eq!(connections(&shared), [9, 5, 5]);
        let receiving = {
            let inbox = inboxes.pop().expect("the third");
            let shared = Arc::clone(&shared);
            tokio::spawn(async move { serve_handed_over(inbox, &shared).await })
        };
        let error = stream.read(&mut [0]).await.expect_err("there is no route");
        assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
        assert_eq!(shared.forwarder.shares.by_tenant.held(), 0, "its slot is free again");
        assert_eq!(connections(&shared), [9, 5, 4]);
        cancel.cancel();
        receiving.await.expect("the task ends when canceled");
    }

    /// Connections on their way count, so that a burst goes to several workers.
    #[tokio::test]
    async fn a_burst_spreads_over_several_workers() {
        let (workers, inboxes): (Vec<_>, Vec<_>) = (0..3).map(|_| worker_inbox()).unzip();
        let forwarder = forwarder();
        let cancel = CancellationToken::new();
        let shared = WorkerContext { forwarder, cancel, workers };
        shared.workers[0].connections.store(9, Ordering::Relaxed);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        for _ in 0..3 {
            let _stream = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
            let (client, peer) = listener.accept().await.expect("accepted");
            let accepted = admit(client, peer, &shared.forwarder).expect("within the share");
            assign(accepted, 0, &shared).expect("placed");
        }
        assert_eq!(inboxes.iter().map(mpsc::Receiver::len).collect::<Vec<_>>(), [0, 2, 1]);
        assert_eq!(connections(&shared), [9, 2, 1]);
        drop(inboxes);
        assert_eq!(connections(&shared), [9, 0, 0], "dropped handovers are no longer counted");
        assert_eq!(shared.forwarder.shares.by_tenant.held(), 0);
    }

    /// A worker that is not clearly ahead keeps its connections.
    #[tokio::test]
    async fn a_worker_without_a_lead_keeps_its_connections() {
        let (workers, inboxes): (Vec<_>, Vec<_>) = (0..2).map(|_| worker_inbox()).unzip();
        let forwarder = forwarder();
        let cancel = CancellationToken::new();
        let shared = Arc::new(WorkerContext { forwarder, cancel, workers });
        shared.workers[0].connections.store(MAX_IMBALANCE, Ordering::Relaxed);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback");
        let _stream = TcpStream::connect(listener.local_addr().expect("bound")).await.expect("connected");
        let (client, peer) = listener.accept().await.expect("accepted");
        let accepted = admit(client, peer, &shared.forwarder).expect("within the share");
        assign(accepted, 0, &shared).expect("placed");
        assert_eq!(shared.workers[0].connections.load(Ordering::Relaxed), MAX_IMBALANCE + 1);
        assert!(inboxes.iter().all(mpsc::Receiver::is_empty));
    }
}
