//! How far a request body has come. The connection's task writes it, and the request's task reads it.

use std::sync::{Mutex, PoisonError};

use tokio::time::Instant;
use xebec_dataplane::ingress::ErrorReason;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UploadState {
    /// The endpoint's connection has not asked for the next frame.
    WaitsForEndpoint,
    WaitsForClient,
    Sent,
    /// By the client's fault. hyper does not pass the cause through HTTP/2.
    Failed(ErrorReason),
}

#[derive(Debug)]
pub(crate) struct UploadProgress(Mutex<(UploadState, Option<Instant>)>);

impl UploadProgress {
    pub(super) fn new(state: UploadState) -> Self {
        Self(Mutex::new((state, None)))
    }

    pub(super) fn set(&self, state: UploadState) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = (state, Some(Instant::now()));
    }

    /// The state, and when it was last set.
    pub(crate) fn get(&self) -> (UploadState, Option<Instant>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn is_sent(&self) -> bool {
        self.get().0 == UploadState::Sent
    }
}
