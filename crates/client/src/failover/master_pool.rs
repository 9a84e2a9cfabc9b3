//! The masters with one connection each, and the choice between them. All requests go to the
//! current master until it fails one; then the next master becomes current.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustls::ClientConfig;
use tokio::sync::OnceCell;
use tonic::service::interceptor::InterceptedService;

use crate::credentials::bearer::BearerInterceptor;
use crate::credentials::{Credentials, TlsError};
use crate::failover::connector;
use crate::failover::held_connection::HeldConnection;
use crate::failover::http2_connection::Http2Connection;
use crate::failover::known_epoch::{EpochChannel, KnownEpoch};
use crate::failover::ping_pace::PingPace;
use crate::failover::request_failure::RequestFailure;
use crate::failover::silence::SilenceLimit;
use crate::server::Server;

/// A connection to a master that adds the client's token, for any service.
pub type Channel = InterceptedService<EpochChannel, BearerInterceptor>;

pub(crate) struct MasterPool {
    state: Mutex<PoolState>,
    pub(crate) epoch: Arc<KnownEpoch>,
    pub(crate) ping_pace: PingPace,
    /// Its connections have no [`SilenceLimit`].
    is_patient: bool,
}

struct PoolState {
    masters: Vec<MasterConnection>,
    current: usize,
    tls: Arc<ClientConfig>,
    bearer: BearerInterceptor,
    program: &'static str,
}

/// All requests that wait for a connection share one attempt, or an agent that has lost its master would
/// start a handshake for each watch and each pod.
type ConnectAttempt = Arc<OnceCell<Result<Http2Connection, RequestFailure>>>;

#[derive(Clone)]
struct MasterConnection {
    server: Server,
    attempt: ConnectAttempt,
    silence_limit: Arc<SilenceLimit>,
}

/// One connection to a master, which may not be open yet. A failure names it, so that its successor stays.
#[derive(Clone)]
pub(crate) struct PooledConnection {
    master: MasterConnection,
    epoch: Arc<KnownEpoch>,
    ping_pace: PingPace,
    is_patient: bool,
    tls: Arc<ClientConfig>,
    bearer: BearerInterceptor,
    program: &'static str,
}

impl PooledConnection {
    pub(crate) fn server(&self) -> &Server {
        &self.master.server
    }

    /// Opens a further connection to this master.
    pub(super) async fn connect(&self) -> std::io::Result<Http2Connection> {
        let limit = (!self.is_patient).then(|| self.master.silence_limit.clone());
        connector::connect(self.server(), self.program, self.tls.clone(), limit, self.ping_pace.clone()).await
    }

    /// Waits until the connection is open.
    pub(crate) async fn channel(&self) -> Result<Channel, RequestFailure> {
        let connect =
            || async { self.connect().await.map_err(|error| RequestFailure::from_connect_error(&error)) };
        let shared = self.master.attempt.get_or_init(connect).await.clone()?;
        let connection = HeldConnection::new(shared, self.clone());
        Ok(InterceptedService::new(
            EpochChannel { connection, epoch: self.epoch.clone() },
            self.bearer.clone(),
        ))
    }
}

impl MasterPool {
    /// Creates a pool without connections.
    ///
    /// # Panics
    /// The list of servers is empty.
    pub(crate) fn new(servers: Vec<Server>, credentials: &Credentials) -> Result<Self, TlsError> {
        assert!(!servers.is_empty(), "a client needs at least one server");
        let (tls, bearer) = tls_and_bearer(credentials)?;
        let masters = servers.into_iter().map(MasterConnection::new).collect();
        Ok(Self {
            state: Mutex::new(PoolState { masters, current: 0, tls, bearer, program: "xebec" }),
            epoch: Arc::default(),
            ping_pace: PingPace::default(),
            is_patient: false,
        })
    }

    /// A pool without a [`SilenceLimit`]: for one master, or for all, beginning with the current one.
    pub(crate) fn patient(&self, only: Option<Server>) -> Self {
        let own = self.lock();
        let (masters, current) = match only {
            Some(server) => (vec![MasterConnection::new(server)], 0),
            None => {
                (own.masters.iter().map(|it| MasterConnection::new(it.server.clone())).collect(), own.current)
            }
        };
        let state = PoolState { masters, current, tls: own.tls.clone(), bearer: own.bearer.clone(), ..*own };
        Self {
            state: Mutex::new(state),
            epoch: self.epoch.clone(),
            ping_pace: self.ping_pace.clone(),
            is_patient: true,
        }
    }

    fn lock(&self) -> MutexGuard<'_, PoolState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn servers(&self) -> Vec<Server> {
        self.lock().masters.iter().map(|master| master.server.clone()).collect()
    }

    /// Replaces the list of masters. Connections to those that remain are kept.
    pub(crate) fn set_servers(&self, servers: Vec<Server>) {
        if servers.is_empty() {
            return;
        }
        let mut state = self.lock();
        let current_server = state.masters[state.current].server.clone();
        let mut old = std::mem::take(&mut state.masters);
        for server in servers {
            let cached = old.iter().position(|master| master.server == server);
            state
                .masters
                .push(cached.map_or_else(|| MasterConnection::new(server), |index| old.swap_remove(index)));
        }
        state.current = state.masters.iter().position(|master| master.server == current_server).unwrap_or(0);
    }

    pub(crate) fn set_program(&self, name: &'static str) {
        self.lock().program = name;
    }

    /// Replaces the credentials, and drops all connections.
    pub(crate) fn set_credentials(&self, credentials: &Credentials) -> Result<(), TlsError> {
        let (tls, bearer) = tls_and_bearer(credentials)?;
        let mut state = self.lock();
        state.tls = tls;
        state.bearer = bearer;
        state.masters.iter_mut().for_each(|master| master.attempt = Arc::default());
        Ok(())
    }

    /// The current master's connection that is open or being opened, or else a new one.
    pub(crate) fn current(&self) -> PooledConnection {
        let state = &mut *self.lock();
        let master = &mut state.masters[state.current];
        if master.attempt.get().is_some_and(|opened| opened.as_ref().map_or(true, Http2Connection::is_closed))
        {
            master.attempt = Arc::default();
        }
        PooledConnection {
            master: master.clone(),
            epoch: self.epoch.clone(),
            ping_pace: self.ping_pace.clone(),
            is_patient: self.is_patient,
            tls: state.tls.clone(),
            bearer: state.bearer.clone(),
            program: state.program,
        }
    }

    /// Switches to the next master after a failure, unless another request has already done so.
    /// Drops the connection if it is broken. A failure counts for nothing once a newer connection is open.
    pub(crate) fn mark_failed(&self, connection: &PooledConnection, broken: bool) {
        let MasterConnection { server, attempt, .. } = &connection.master;
        let mut state = self.lock();
        let Some(master) = state.masters.iter_mut().find(|master| master.server == *server) else { return };
        let is_replaced = !Arc::ptr_eq(&master.attempt, attempt);
        if is_replaced && matches!(master.attempt.get(), Some(Ok(_))) {
            return;
        }
        if broken && !is_replaced && attempt.initialized() {
            master.attempt = Arc::default();
        }
        if state.masters[state.current].server == *server {
            state.current = (state.current + 1) % state.masters.len();
        }
    }
}

fn tls_and_bearer(credentials: &Credentials) -> Result<(Arc<ClientConfig>, BearerInterceptor), TlsError> {
    let bearer = BearerInterceptor::new(&credentials.identity).map_err(|_| TlsError::Token)?;
    Ok((credentials.tls()?, bearer))
}

impl MasterConnection {
    fn new(server: Server) -> Self {
        Self { server, attempt: Arc::default(), silence_limit: Arc::default() }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::future::join_all;
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;
    use tokio::time::timeout;
    use xebec_rpc::v1::GetRequest;

    use super::*;
    use crate::client::resources;
    use crate::{Identity, Trust};

    /// A master that only listens, and a pool with it.
    async fn pool_of_a_silent_master() -> (TcpListener, MasterPool) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let server: Server = address.parse().expect("a server");
        let anonymous = Credentials { trust: Trust::None, identity: Identity::Anonymous };
        let pool = MasterPool::new(vec![server], &anonymous).expect("a pool");
        (listener, pool)
    }

    fn count_connections(listener: TcpListener) -> usize {
        let listener = listener.into_std().expect("a socket");
        std::iter::from_fn(|| listener.accept().ok()).count()
    }

    #[tokio::test]
    async fn a_patient_connection_outlasts_the_silence_that_ends_others() {
        let (_listener, pool) = pool_of_a_silent_master().await;
        let call = |channel: Result<Channel, RequestFailure>| async move {
            resources(channel.expect("the kernel accepts")).get(GetRequest::default()).await
        };
        let upload = tokio::spawn(call(pool.patient(None).current().channel().await));
        for _ in 0..2 {
            let connection = pool.current();
            call(connection.channel().await).await.expect_err("the master is silent");
            pool.mark_failed(&connection, true);
        }
        assert!(!upload.is_finished());
    }

    #[tokio::test]
    async fn concurrent_requests_share_one_connection() {
        let (listener, pool) = pool_of_a_silent_master().await;
        let channels = join_all((0..20).map(|_| async { pool.current().channel().await })).await;
        assert!(channels.iter().all(Result::is_ok));
        assert_eq!(count_connections(listener), 1);
    }

    #[tokio::test]
    async fn a_connection_is_replaced_once_however_many_of_its_requests_fail() {
        let (listener, pool) = pool_of_a_silent_master().await;
        let first = pool.current();
        first.channel().await.expect("the kernel accepts");
        for _ in 0..5 {
            pool.mark_failed(&first, true);
            pool.current().channel().await.expect("the kernel accepts");
        }
        assert_eq!(count_connections(listener), 2);
    }

    #[tokio::test]
    async fn a_late_failure_of_a_replaced_connection_keeps_the_master() {
        let (_listener, pool) = pool_of_a_silent_master().await;
        let first = pool.current();
        first.channel().await.expect("the kernel accepts");
        pool.mark_failed(&first, true);
        pool.current().channel().await.expect("the kernel accepts");
        pool.set_servers(vec![first.server().clone(), "http://127.0.0.1:1".parse().expect("a server")]);
        pool.mark_failed(&first, true);
        assert_eq!(pool.current().server(), first.server());
    }

    #[tokio::test]
    async fn a_closed_connection_is_replaced_without_a_failed_request() {
        let (listener, pool) = pool_of_a_silent_master().await;
        let closed = pool.current().channel().await.expect("the kernel accepts");
        drop(listener.accept().await.expect("a connection"));
        resources(closed).get(GetRequest::default()).await.expect_err("the master has hung up");
        tokio::task::yield_now().await;
        pool.current().channel().await.expect("the kernel accepts");
        assert_eq!(count_connections(listener), 1);
    }

    #[tokio::test]
    async fn a_held_channel_connects_again() {
        let (listener, pool) = pool_of_a_silent_master().await;
        let mut held = resources(pool.current().channel().await.expect("the kernel accepts"));
        drop(listener);
        held.get(GetRequest::default()).await.expect_err("the master has gone");
        tokio::task::yield_now().await;
        let status = held.get(GetRequest::default()).await.expect_err("nobody listens");
        let failure = RequestFailure::from_status(&status);
        assert!(failure.error.message.contains("refused"), "{failure:?}");
        assert_eq!(failure.outcome, crate::failover::request_failure::RequestOutcome::NotExecuted);
    }

    #[tokio::test]
    async fn a_master_that_answers_no_ping_loses_its_connection() {
        let (listener, pool) = pool_of_a_silent_master().await;
        let _channel = pool.current().channel().await.expect("the kernel accepts");
        let (mut socket, _) = listener.accept().await.expect("a connection");
        // Well before hyper's own timeout.
        let closed = timeout(Duration::from_secs(30), socket.read_to_end(&mut Vec::new())).await.map(drop);
        closed.expect("the client hangs up");
    }
}
