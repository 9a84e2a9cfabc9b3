//! Tells gRPC clients this cluster's [epoch](xebec_transport::epoch), and refuses those that have seen a later cluster.
//!
//! The refusal comes before authentication, since a replaced master does not know newer tokens. It concerns only the
//! one call: no client can stop a master by what it claims.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apiserver::Store;
use xebec_transport::epoch::{EPOCH_HEADER, epoch_in};
use xebec_transport::error::to_status;

use crate::pki::stored_epoch;

const REFUSAL: &str = "this client has followed a cluster that was restored or recovered later than this master's: \
                       stop this master; to go on with its data instead, stop all masters, check this one's clock, \
                       and run `xebec recover` on it";

#[derive(Clone)]
struct EpochGate {
    store: Arc<dyn Store>,
    epoch: u64,
}

/// Adds the gate to all methods of a router.
pub(super) fn guard(router: Router, store: Arc<dyn Store>) -> Router {
    let epoch = stored_epoch(&store.state());
    router.layer(from_fn_with_state(EpochGate { store, epoch }, admit))
}

async fn admit(State(gate): State<EpochGate>, request: Request, next: Next) -> Response {
    let seen = epoch_in(request.headers());
    // The revision decides, because a restore by an earlier release has recorded no epoch.
    if seen > gate.epoch && seen > gate.store.state().revision() {
        tracing::debug!(seen, "refused a client of a later cluster");
        return to_status(&ApiError::new(Reason::ServiceUnavailable, REFUSAL)).into_http();
    }
    let mut response = next.run(request).await;
    if gate.epoch > 0 {
        response.headers_mut().insert(EPOCH_HEADER, gate.epoch.into());
    }
    response
}
