//! Decides which threads serve a connection.
//!
//! An agent's heartbeats share a connection with its requests. So the connection moves to the nodes' threads, and
//! each request goes back to those of all requests. However busy these are, the node is heard.

use std::io;
use std::os::fd::AsFd as _;

use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio_rustls::server::TlsStream;
use xebec_apiserver::authentication;

/// Runs the requests of an HTTP/2 connection on these threads.
#[derive(Clone)]
pub(super) struct RequestExecutor(pub(super) Handle);

impl<F: Future<Output: Send> + Send + 'static> hyper::rt::Executor<F> for RequestExecutor {
    fn execute(&self, request: F) {
        self.0.spawn(request);
    }
}

/// The threads that must poll a connection from now on.
pub(super) fn assign_threads(stream: &mut TlsStream<TcpStream>, node_threads: &Handle) -> Handle {
    let (tcp, tls) = stream.get_mut();
    let user = tls.peer_certificates().and_then(|chain| authentication::certificate(chain.first()?).ok());
    // With HTTP/1.1, a request runs in the task of its connection.
    let is_agent = tls.alpn_protocol() == Some(b"h2") && user.is_some_and(|user| user.node().is_some());
    if is_agent && move_socket(tcp, node_threads).is_ok() { node_threads.clone() } else { Handle::current() }
}

/// A socket's readiness is noticed by the threads that have registered it.
fn move_socket(tcp: &mut TcpStream, threads: &Handle) -> io::Result<()> {
    let _on_these_threads = threads.enter();
    *tcp = TcpStream::from_std(tcp.as_fd().try_clone_to_owned()?.into())?;
    Ok(())
}
