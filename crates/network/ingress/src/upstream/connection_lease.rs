//! A connection to an endpoint while one request has it. It closes unless it is released.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::time::{Instant, timeout};

use super::connection_pool::{ConnectionPool, PooledConnection};
use crate::downstream::client_slots::AdmittedRequest;
use crate::message::upload_progress::UploadProgress;

/// How long an upload may stall after its response has ended.
const LATE_UPLOAD_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) struct ConnectionLease {
    pub(super) connection: Box<PooledConnection>,
    pool: Arc<ConnectionPool>,
    /// The connection is reusable only after the request's body was sent.
    pub(crate) upload: UploadProgress,
    /// When the whole response must have arrived.
    pub(crate) deadline: Option<Instant>,
    /// From the head of its response on, a request counts for as long as it has the connection.
    pub(crate) request: Option<AdmittedRequest>,
}

impl ConnectionLease {
    pub(super) fn new(connection: Box<PooledConnection>, pool: &Arc<ConnectionPool>) -> Self {
        Self {
            connection,
            pool: Arc::clone(pool),
            upload: UploadProgress::SENT,
            deadline: None,
            request: None,
        }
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
        } else {
            tokio::spawn(self.finish_upload());
        }
    }

    /// An endpoint may answer first and read on. Many clients read no response until they have sent everything.
    async fn finish_upload(mut self) {
        while timeout(LATE_UPLOAD_TIMEOUT, self.connection.sender.ready()).await.is_err() {
            if self.upload.get().since.is_none_or(|time| time.elapsed() >= LATE_UPLOAD_TIMEOUT) {
                tracing::debug!(endpoint = %self.endpoint(), "aborted an upload that stalled after its response");
                break;
            }
        }
    }
}
