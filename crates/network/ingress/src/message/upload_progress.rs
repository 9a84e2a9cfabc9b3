//! How far a request body has come. The connection's task writes it, and the request's task reads it.

use std::sync::{Arc, Mutex, PoisonError};

use tokio::time::Instant;
use xebec_ingress_routes::ErrorReason;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UploadState {
    /// The endpoint's connection has not asked for the next frame.
    WaitsForEndpoint,
    WaitsForClient,
    Sent,
    /// By the client's fault. hyper does not pass the cause through HTTP/2.
    Failed(ErrorReason),
}

/// A state, and when it was last set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DatedState {
    pub(crate) state: UploadState,
    pub(crate) since: Option<Instant>,
    /// When the request or its response last had a frame.
    pub(super) last_frame: Option<Instant>,
}

/// Clones share the state.
#[derive(Clone, Debug)]
pub(crate) struct UploadProgress(Option<Arc<Mutex<DatedState>>>);

impl UploadProgress {
    /// For a request that does not wait for its client.
    pub(crate) const SENT: Self = Self(None);

    pub(super) fn start() -> Self {
        Self(Some(Arc::new(Mutex::new(DatedState {
            state: UploadState::WaitsForEndpoint,
            since: None,
            last_frame: None,
        }))))
    }

    pub(super) fn set(&self, state: UploadState) {
        if let Some(shared) = &self.0 {
            let mut dated = shared.lock().unwrap_or_else(PoisonError::into_inner);
            dated.state = state;
            dated.since = Some(Instant::now());
        }
    }

    pub(super) fn record_frame(&self) {
        if let Some(shared) = &self.0 {
            shared.lock().unwrap_or_else(PoisonError::into_inner).last_frame = Some(Instant::now());
        }
    }

    pub(crate) fn get(&self) -> DatedState {
        self.0
            .as_ref()
            .map_or(DatedState { state: UploadState::Sent, since: None, last_frame: None }, |shared| {
                *shared.lock().unwrap_or_else(PoisonError::into_inner)
            })
    }

    pub(crate) fn is_sent(&self) -> bool {
        self.get().state == UploadState::Sent
    }
}
