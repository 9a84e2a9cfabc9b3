//! The masters with one connection each, and the choice between them. All requests go to the
//! current master until it fails one; then the next master becomes current.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustls::ClientConfig;
use tonic::service::interceptor::InterceptedService;

use crate::credentials::bearer::BearerInterceptor;
use crate::credentials::{Credentials, TlsError};
use crate::failover::known_epoch::{EpochChannel, KnownEpoch};
use crate::failover::master_link::{LinkSettings, MasterLink, PooledConnection};
use crate::failover::ping_pace::PingPace;
use crate::server::Server;

/// A connection to a master that adds the client's token, for any service.
pub type Channel = InterceptedService<EpochChannel, BearerInterceptor>;

pub(crate) struct MasterPool {
    state: Mutex<PoolState>,
    pub(crate) epoch: Arc<KnownEpoch>,
    pub(crate) ping_pace: PingPace,
}

struct PoolState {
    masters: Vec<Arc<MasterLink>>,
    current: usize,
    settings: LinkSettings,
}

impl MasterPool {
    /// Creates a pool without connections.
    ///
    /// # Panics
    /// The list of servers is empty.
    pub(crate) fn new(servers: Vec<Server>, credentials: &Credentials) -> Result<Self, TlsError> {
        let (tls, bearer) = tls_and_bearer(credentials)?;
        let settings = LinkSettings {
            tls,
            bearer,
            program: "xebec",
            epoch: Arc::default(),
            ping_pace: PingPace::default(),
            is_patient: false,
        };
        Ok(Self::with_settings(servers, 0, settings))
    }

    fn with_settings(servers: Vec<Server>, current: usize, settings: LinkSettings) -> Self {
        assert!(current < servers.len(), "a client needs at least one server");
        let masters = servers.into_iter().map(|server| MasterLink::new(server, &settings)).collect();
        Self {
            epoch: settings.epoch.clone(),
            ping_pace: settings.ping_pace.clone(),
            state: Mutex::new(PoolState { masters, current, settings }),
        }
    }

    /// A pool whose connections outlast a silent master: for one master, or for all, beginning with the current one.
    pub(crate) fn patient(&self, only: Option<Server>) -> Self {
        let own = self.lock();
        let settings = LinkSettings { is_patient: true, ..own.settings.clone() };
        match only {
            Some(server) => Self::with_settings(vec![server], 0, settings),
            None => Self::with_settings(own.servers(), own.current, settings),
        }
    }

    fn lock(&self) -> MutexGuard<'_, PoolState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn servers(&self) -> Vec<Server> {
        self.lock().servers()
    }

    /// Replaces the list of masters. Connections to those that remain are kept.
    pub(crate) fn set_servers(&self, servers: Vec<Server>) {
        if servers.is_empty() {
            return;
        }
        let mut state = self.lock();
        let current_server = state.masters[state.current].server.clone();
        let keep_or_create = |server| {
            let known = state.masters.iter().find(|master| master.server == server);
            known.cloned().unwrap_or_else(|| MasterLink::new(server, &state.settings))
        };
        state.masters = servers.into_iter().map(keep_or_create).collect();
        state.current = state.masters.iter().position(|master| master.server == current_server).unwrap_or(0);
    }

    pub(crate) fn set_program(&self, name: &'static str) {
        let mut state = self.lock();
        state.settings.program = name;
        state.apply_settings();
    }

    /// Replaces the credentials, and drops all connections.
    pub(crate) fn set_credentials(&self, credentials: &Credentials) -> Result<(), TlsError> {
        let (tls, bearer) = tls_and_bearer(credentials)?;
        let mut state = self.lock();
        state.settings.tls = tls;
        state.settings.bearer = bearer;
        state.apply_settings();
        Ok(())
    }

    /// The current master's connection that is open or being opened, or else a new one.
    pub(crate) fn current(&self) -> PooledConnection {
        let state = self.lock();
        state.masters[state.current].connection()
    }

    /// Switches to the next master after a failure, unless another request has already done so.
    /// Drops the connection if it is broken. A failure counts for nothing once a newer connection is open.
    pub(crate) fn mark_failed(&self, connection: &PooledConnection, broken: bool) {
        let server = connection.server();
        let mut state = self.lock();
        let Some(master) = state.masters.iter().find(|master| master.server == *server) else { return };
        if master.has_replaced(connection) {
            return;
        }
        if broken {
            master.discard(connection);
        }
        if state.masters[state.current].server == *server {
            state.current = (state.current + 1) % state.masters.len();
        }
    }
}

impl PoolState {
    fn servers(&self) -> Vec<Server> {
        self.masters.iter().map(|master| master.server.clone()).collect()
    }

    fn apply_settings(&mut self) {
        for master in &mut self.masters {
            *master = master.with_settings(&self.settings);
        }
    }
}

fn tls_and_bearer(credentials: &Credentials) -> Result<(Arc<ClientConfig>, BearerInterceptor), TlsError> {
    let bearer = BearerInterceptor::new(&credentials.identity).map_err(|_| TlsError::Token)?;
    Ok((credentials.tls()?, bearer))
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
    use crate::failover::request_failure::{RequestFailure, RequestOutcome};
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
        assert_eq!(failure.outcome, RequestOutcome::NotExecuted);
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
