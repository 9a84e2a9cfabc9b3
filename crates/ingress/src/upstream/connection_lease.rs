//! A connection to an endpoint while one request has it. It closes unless it is released.

use std::net::SocketAddr;
use std::sync::Arc;

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::time::Instant;

use super::connection_pool::{ConnectionPool, PooledConnection};
use crate::message::upload_progress::UploadProgress;

pub(crate) struct ConnectionLease {
    pub(super) connection: Box<PooledConnection>,
    pool: Arc<ConnectionPool>,
    /// The connection is reusable only after the request's body was sent.
    pub(super) upload: UploadProgress,
    /// When the whole response must have arrived.
    pub(crate) deadline: Option<Instant>,
}

impl ConnectionLease {
    pub(super) fn new(connection: Box<PooledConnection>, pool: &Arc<ConnectionPool>) -> Self {
        Self { connection, pool: Arc::clone(pool), upload: UploadProgress::SENT, deadline: None }
    }

    pub(crate) fn endpoint(&self) -> SocketAddr {
        self.connection.key.endpoint
    }

    /// Reads a response that nobody needs, so that the connection can be used again.
    pub(crate) async fn discard_body(self, mut body: Incoming) {
        while let Some(frame) = body.frame().await {
            if frame.is_err() {
                return;
            }
        }
        self.release();
    }

    /// Returns the connection to the pool after a complete response.
    pub(crate) fn release(self) {
        if self.upload.is_sent() {
            self.pool.put(self.connection);
        }
    }
}
