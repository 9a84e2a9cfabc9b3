//! `portforward`: SPDY/3.1 frames, bare or inside the messages of a WebSocket, or else channels.
//!
//! For each connection a SPDY client opens two streams with the same `requestid`: one for errors and
//! one for data. Kubernetes clients do not use SPDY flow control. A pod that does not read
//! therefore blocks the other connections of its session once the buffers are full.

mod port_channels;
mod relay;
mod session;

use std::sync::Arc;

use axum::response::Response;
use futures::FutureExt;
use xebec_apimachinery::error::ApiError;

use super::StreamRequest;
use super::socket::{self, StreamProtocols};
use crate::{ApiServer, pod_streams};

pub(super) const SPDY_IN_WEBSOCKET: &str = "SPDY/3.1+portforward.k8s.io";
const PROTOCOLS: StreamProtocols = StreamProtocols {
    websocket: &[SPDY_IN_WEBSOCKET, "v4.channel.k8s.io", "v4.base64.channel.k8s.io"],
    spdy: &["portforward.k8s.io"],
};

pub(super) async fn serve(server: &Arc<ApiServer>, stream: StreamRequest) -> Result<Response, ApiError> {
    let ctx = &stream.context;
    let target = &stream.target;
    let upgrade = socket::upgrade(stream.request, &PROTOCOLS, server.open_requests().begin_buffer(&ctx.user));
    let ports = pod_streams::forward_ports(server, ctx, &target.namespace, &target.name, "").await?;
    let upgrade = upgrade?;
    if upgrade.is_spdy() || upgrade.protocol == SPDY_IN_WEBSOCKET {
        return Ok(upgrade.open(|incoming, outgoing| session::run(ports, incoming, outgoing).boxed()));
    }
    let numbers = port_channels::requested_ports(&stream.query)?;
    Ok(upgrade.open(|incoming, outgoing| port_channels::run(ports, numbers, incoming, outgoing).boxed()))
}
