//! The services on a master's two ports.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio_util::sync::CancellationToken;
use tonic::{Request, Status};
use xebec_apiserver::authentication::certificate_revocation::is_of_replaced_ca;
use xebec_apiserver::grpc::{self, guard};
use xebec_apiserver::rest;
use xebec_raft::RaftNode;
use xebec_raft::proto::v1::host_server::HostServer;
use xebec_raft::proto::v1::sessions_server::SessionsServer;
use xebec_rpc::v1;
use xebec_transport::peer_server::PeerPortServer;

use crate::master::MasterContext;
use crate::ports::connections::{self, ClientRoutes, MAX_STREAMS};
use crate::ports::ready_gate::ReadyGate;
use crate::ports::{epoch_gate, listen};
use crate::services::{
    ClusterService, HostService, MetricsService, NodesService, SessionsService, SleepService,
};

/// How long answers to other masters may take during shutdown. Their connections never end by themselves.
const PEER_SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(500);

/// The services that gRPC reflection lists: only those on this port.
const REFLECTED_SERVICES: [&str; 11] = [
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "xebec.v1.Backups",
    "xebec.v1.Cluster",
    "xebec.v1.History",
    "xebec.v1.Metrics",
    "xebec.v1.Nodes",
    "xebec.v1.Pods",
    "xebec.v1.Resources",
    "xebec.v1.Sleep",
    "xebec.v1.Volumes",
];

/// Serves the client API until the master stops.
pub(crate) async fn serve_clients(incoming: listen::Incoming, shared: Arc<MasterContext>) {
    let (health, health_service) = tonic_health::server::health_reporter();
    health.set_service_status("", tonic_health::ServingStatus::Serving).await;
    let reflection =
        REFLECTED_SERVICES.iter().fold(tonic_reflection::server::Builder::configure(), |builder, name| {
            builder.with_service_name(*name)
        });
    let reflection = reflection
        .register_encoded_file_descriptor_set(xebec_rpc::DESCRIPTORS)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        .build_v1()
        .expect("our own descriptors are valid");
    let grpc = grpc::routes(&shared.api)
        .add_service(health_service)
        .add_service(v1::metrics_server::MetricsServer::new(MetricsService(shared.clone())))
        .add_service(v1::sleep_server::SleepServer::new(SleepService(shared.clone())))
        .add_service(reflection)
        .add_service(v1::backups_server::BackupsServer::new(xebec_volume_operations::BackupsService(
            shared.volumes.clone(),
        )))
        .add_service(v1::cluster_server::ClusterServer::new(ClusterService(shared.clone())))
        .add_service(v1::nodes_server::NodesServer::new(NodesService(shared.clone())));
    let rest = rest::router(shared.api.clone());
    let grpc = guard(grpc.prepare().into_axum_router(), shared.api.clone());
    let grpc = epoch_gate::guard(grpc, shared.api.store().clone());
    let stop = shared.stop.clone();
    let node_threads = shared.node_threads.clone();
    let contact = shared.majority_contact().clone();
    drop(shared);
    connections::serve(incoming, ClientRoutes { grpc, rest, contact }, &node_threads, stop).await;
}

/// Serves the peer port until `stop`. Its TLS handshake admits only masters.
pub(crate) async fn serve_peers(
    incoming: listen::Incoming,
    node: Weak<RaftNode>,
    gate: ReadyGate,
    stop: CancellationToken,
) {
    let Some(raft) = node.upgrade().map(|node| node.routes()) else { return };
    let server = PeerPortServer {
        routes: raft
            .add_service(SessionsServer::new(SessionsService(gate.clone())))
            .add_service(HostServer::new(HostService(gate))),
        guard: Arc::new(move |request| refuse_replaced_ca(request, &node)),
        max_streams: MAX_STREAMS,
    };
    let serving = server.serve(Box::pin(incoming), stop.clone());
    let deadline = async {
        stop.cancelled().await;
        tokio::time::sleep(PEER_SHUTDOWN_TIMEOUT).await;
    };
    let outcome = tokio::select! {
        outcome = serving => outcome,
        () = deadline => Ok(()),
    };
    if let Err(error) = outcome {
        tracing::error!(%error, "the peer server failed");
    }
}

/// A connection may be older than a rotation of the keys. Masters have opened new ones by then.
fn refuse_replaced_ca(request: Request<()>, node: &Weak<RaftNode>) -> Result<Request<()>, Status> {
    let chain = request.peer_certs().unwrap_or_default();
    let node = node.upgrade();
    match chain.first().zip(node) {
        Some((certificate, node)) if is_of_replaced_ca(certificate, &node.state()) => {
            Err(Status::unauthenticated("the CA of this master's certificate was replaced"))
        }
        _ => Ok(request),
    }
}
