//! `portforward` over a WebSocket: SPDY/3.1 frames inside binary messages.
//!
//! For each connection the client opens two streams with the same `requestid`: one for errors and
//! one for data. Kubernetes clients do not use SPDY flow control. A pod that does not read
//! therefore blocks the other connections of its WebSocket once the buffers are full.

mod relay;
mod session;

use std::sync::Arc;

use axum::response::Response;
use xebec_api::error::ApiError;

use super::{StreamRequest, socket};
use crate::ApiServer;

const PROTOCOL: &str = "SPDY/3.1+portforward.k8s.io";

pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    let (ctx, target) = (&stream.context, &stream.target);
    let upgrade = socket::upgrade(stream.request, &[PROTOCOL]).await;
    let ports = server.pod_ports(ctx, &target.namespace, &target.name, "").await?;
    Ok(socket::open(upgrade?, move |incoming, outgoing| session::run(ports, incoming, outgoing)))
}
