//! An in-process master for tests, on loopback without TLS. It serves a simple store with revisions
//! and watches through the real gRPC service, and injects faults. It has no defaulting, validation
//! or authorization.

#![allow(clippy::disallowed_methods, reason = "only tests use this")]

mod nodes;
mod service;
mod store;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::net::{TcpListener, TcpSocket};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server as TonicServer;
use tonic::transport::server::TcpIncoming;
use xebec_apimachinery::error::ApiError;
use xebec_rpc::v1::nodes_server::NodesServer;
use xebec_rpc::v1::resources_server::ResourcesServer;

use crate::client::Client;
use crate::credentials::{Credentials, Identity, Trust};
use crate::server::Server;
use service::FakeResources;
pub use store::Store;

/// A fault for one request.
#[derive(Clone, Debug)]
pub enum Fault {
    /// Responds with this error, and does not execute the request.
    Refuse(ApiError),
    /// Executes the request, but responds with this error.
    DoThenFail(ApiError),
    /// Never responds.
    Hang,
}

/// State that a fake master shares with its service.
#[derive(Default)]
pub(crate) struct FakeState {
    faults: Mutex<VecDeque<Fault>>,
    calls: Mutex<Vec<String>>,
    cut_off: CancellationToken,
}

/// A fake master. Several can share a [`Store`].
pub struct FakeMaster {
    /// The store.
    pub store: Arc<Store>,
    shared: Arc<FakeState>,
    address: SocketAddr,
    cancel: CancellationToken,
    task: Option<JoinHandle<()>>,
    /// Keeps the port after a stop, so that its clients do not reach the master of another test.
    reserved_port: Option<TcpSocket>,
}

impl FakeMaster {
    /// Starts a master with its own store.
    pub async fn start() -> Self {
        Self::with_store(Arc::default()).await
    }

    /// Starts a master with a shared store.
    ///
    /// # Panics
    /// Loopback has no free port.
    pub async fn with_store(store: Arc<Store>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        let shared = Arc::new(FakeState::default());
        let cancel = CancellationToken::new();
        let service =
            FakeResources { store: Arc::clone(&store), shared: Arc::clone(&shared), cancel: cancel.clone() };
        let stop = cancel.clone().cancelled_owned();
        // While the kernel holds back a small answer, the paused clock of a test would run on.
        let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
        let task = tokio::spawn(async move {
            let server = TonicServer::builder()
                .add_service(NodesServer::new(service.clone()))
                .add_service(ResourcesServer::new(service));
            // A test whose server is gone fails anyway.
            let _ = server.serve_with_incoming_shutdown(incoming, stop).await;
        });
        Self { store, shared, address, cancel, task: Some(task), reserved_port: None }
    }

    /// The address.
    ///
    /// # Panics
    /// Never: the address of a socket is valid.
    #[must_use]
    pub fn server(&self) -> Server {
        format!("http://{}", self.address).parse().expect("a socket address is a valid server address")
    }

    /// Queues a fault for the next request.
    pub fn fail_next(&self, fault: Fault) {
        self.shared.faults.lock().unwrap_or_else(PoisonError::into_inner).push_back(fault);
    }

    /// Takes the requests since the last call, such as `get pods default/web`.
    #[must_use]
    pub fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.shared.calls.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Ends all watches, like a master that has lost its peers.
    pub fn cut_off(&self) {
        self.shared.cut_off.cancel();
    }

    /// Stops the master: connections break, and its address refuses new ones.
    pub async fn stop(&mut self) {
        self.cancel.cancel();
        if let Some(task) = self.task.take() {
            let _ = task.await;
            let reserve =
                |socket: &TcpSocket| socket.set_reuseaddr(true).and(socket.bind(self.address)).is_ok();
            self.reserved_port = TcpSocket::new_v4().ok().filter(reserve);
        }
    }
}

impl Drop for FakeMaster {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

/// A client of these masters.
///
/// # Panics
/// The list is empty.
#[must_use]
pub fn client_for(fakes: &[&FakeMaster]) -> Client {
    let servers = fakes.iter().map(|fake| fake.server()).collect();
    let anonymous = Credentials { trust: Trust::None, identity: Identity::Anonymous };
    Client::new(servers, &anonymous).expect("anonymous credentials are valid")
}
