//! The connection of a channel that a caller holds for several requests, as `xctl cluster upgrade` does while a master
//! restarts. Once it has closed, the next request connects to the same master again.

use std::fmt;
use std::sync::Arc;

use http::{Request, Response};
use tokio::sync::Mutex;
use tonic::ConnectError;
use tonic::body::Body;
use tower::BoxError;

use crate::failover::http2_connection::Http2Connection;
use crate::failover::master_pool::PooledConnection;

/// Clones share the connection.
#[derive(Clone)]
pub(super) struct HeldConnection(Arc<SharedConnection>);

struct SharedConnection {
    current: Mutex<Http2Connection>,
    origin: PooledConnection,
}

impl HeldConnection {
    pub(super) fn new(connection: Http2Connection, origin: PooledConnection) -> Self {
        Self(Arc::new(SharedConnection { current: Mutex::new(connection), origin }))
    }

    /// A [`ConnectError`] means that nothing was sent.
    pub(super) async fn send(self, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let mut current = self.0.current.lock().await;
        if current.is_closed() {
            *current = self.0.origin.connect().await.map_err(|error| ConnectError(error.into()))?;
        }
        let response = current.send(request);
        drop(current);
        Ok(response.await?)
    }
}

impl fmt::Debug for HeldConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a connection to {}", self.0.origin.server())
    }
}
