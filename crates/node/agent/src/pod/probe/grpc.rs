//! Probes with the gRPC health protocol. With TLS, certificates are not verified, as in the kubelet.

use hyper_util::rt::TokioIo;
use tonic::transport::Endpoint;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use xebec_model::{GrpcAction, grpc_action};

use super::tls;

/// The limit for the answer, which has one number.
const MAX_RESPONSE_BYTES: usize = 16 << 10;

pub(super) async fn probe_grpc(host: &str, port: u16, action: &GrpcAction) -> Result<(), String> {
    let server = host.to_owned();
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    let endpoint =
        Endpoint::from_shared(format!("http://{host}:{port}")).map_err(|error| error.to_string())?;
    let channel = if grpc_action::MODE.get(action) == "TLS" {
        let connect = move |_: hyper::Uri| {
            let server = server.clone();
            async move { tls::connect(&tls::HTTP2, &server, port).await.map(TokioIo::new) }
        };
        endpoint.connect_with_connector(tower::service_fn(connect)).await
    } else {
        endpoint.connect().await
    };
    let channel = channel.map_err(|error| format!("cannot connect to {host}:{port}: {error}"))?;
    let request = HealthCheckRequest { service: grpc_action::SERVICE.get(action).to_owned() };
    let response =
        HealthClient::new(channel).max_decoding_message_size(MAX_RESPONSE_BYTES).check(request).await;
    let response = response.map_err(|status| format!("health check: {}", status.message()))?.into_inner();
    match response.status() {
        ServingStatus::Serving => Ok(()),
        status => Err(format!("service unhealthy (responded with {:?})", status.as_str_name())),
    }
}
