//! The masters with one connection each, and the choice between them. All requests go to the
//! current master until it fails one; then the next master becomes current.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustls::ClientConfig;
use tokio::sync::OnceCell;
use tonic::service::interceptor::InterceptedService;

use crate::credentials::bearer::BearerInterceptor;
use crate::credentials::{Credentials, TlsError};
use crate::failover::connector;
use crate::failover::request_failure::RequestFailure;
use crate::failover::silence::SilenceLimit;
use crate::server::Server;

/// A connection to a master that adds the client's token, for any service.
pub type Channel = InterceptedService<tonic::transport::Channel, BearerInterceptor>;

pub(crate) struct MasterPool {
    state: Mutex<PoolState>,
}

struct PoolState {
    masters: Vec<MasterConnection>,
    current: usize,
    tls: Arc<ClientConfig>,
    bearer: BearerInterceptor,
}

/// All requests that wait for a connection share one attempt, or an agent that has lost its master would
/// start a handshake for each watch and each pod.
type ConnectAttempt = Arc<OnceCell<Result<tonic::transport::Channel, RequestFailure>>>;

#[derive(Clone)]
struct MasterConnection {
    server: Server,
    attempt: ConnectAttempt,
    silence_limit: Arc<SilenceLimit>,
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
        Ok(Self { state: Mutex::new(PoolState { masters, current: 0, tls, bearer }) })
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

    /// Replaces the credentials, and drops all connections.
    pub(crate) fn set_credentials(&self, credentials: &Credentials) -> Result<(), TlsError> {
        let (tls, bearer) = tls_and_bearer(credentials)?;
        let mut state = self.lock();
        state.tls = tls;
        state.bearer = bearer;
        state.masters.iter_mut().for_each(|master| master.attempt = Arc::default());
        Ok(())
    }

    /// The current master.
    pub(crate) fn current(&self) -> Server {
        let state = self.lock();
        state.masters[state.current].server.clone()
    }

    /// Returns the connection to a master, or opens one.
    pub(crate) async fn channel(&self, server: &Server) -> Result<Channel, RequestFailure> {
        let (MasterConnection { attempt, silence_limit, .. }, tls, bearer) = self.connection(server);
        let connect = || async move {
            let channel = connector::connect(server, tls, silence_limit).await;
            channel.map_err(|error| RequestFailure::from_connect_error(&error))
        };
        Ok(InterceptedService::new(attempt.get_or_init(connect).await.clone()?, bearer))
    }

    /// The connection that is open or being opened, or else a new one.
    fn connection(&self, server: &Server) -> (MasterConnection, Arc<ClientConfig>, BearerInterceptor) {
        let mut state = self.lock();
        let known = state.masters.iter_mut().find(|master| master.server == *server).map(|master| {
            if let Some(Err(_)) = master.attempt.get() {
                master.attempt = Arc::default();
            }
            master.clone()
        });
        let connection = known.unwrap_or_else(|| MasterConnection::new(server.clone()));
        (connection, Arc::clone(&state.tls), state.bearer.clone())
    }

    /// Switches to the next master after a failure, unless another request has already done so.
    /// Drops the connection if it is broken.
    pub(crate) fn mark_failed(&self, server: &Server, broken: bool) {
        let mut state = self.lock();
        if broken
            && let Some(master) = state.masters.iter_mut().find(|master| master.server == *server)
            && master.attempt.initialized()
        {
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

    use super::*;
    use crate::{Identity, Trust};

    /// A master that only listens, and a pool with it.
    async fn pool_of_a_silent_master() -> (TcpListener, Server, MasterPool) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let server: Server = address.parse().expect("a server");
        let anonymous = Credentials { trust: Trust::None, identity: Identity::Anonymous };
        let pool = MasterPool::new(vec![server.clone()], &anonymous).expect("a pool");
        (listener, server, pool)
    }

    #[tokio::test]
    async fn concurrent_requests_share_one_connection() {
        let (listener, server, pool) = pool_of_a_silent_master().await;
        let channels = join_all((0..20).map(|_| pool.channel(&server))).await;
        assert!(channels.iter().all(Result::is_ok));
        let listener = listener.into_std().expect("a socket");
        assert_eq!(std::iter::from_fn(|| listener.accept().ok()).count(), 1);
    }

    #[tokio::test]
    async fn a_master_that_answers_no_ping_loses_its_connection() {
        let (listener, server, pool) = pool_of_a_silent_master().await;
        let _channel = pool.channel(&server).await.expect("the kernel accepts");
        let (mut socket, _) = listener.accept().await.expect("a connection");
        // Well before hyper's own timeout.
        let closed = timeout(Duration::from_secs(30), socket.read_to_end(&mut Vec::new())).await.map(drop);
        closed.expect("the client hangs up");
    }
}
