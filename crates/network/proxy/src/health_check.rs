//! Answers a `healthCheckNodePort` as kube-proxy does, so that a load balancer picks the nodes that have a ready pod.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Response, StatusCode};
use tokio::net::TcpStream;
use xebec_json::json;
use xebec_service_routes::HealthReport;

const CONNECTION_LIFETIME: Duration = Duration::from_secs(5);

pub(crate) async fn answer(client: &mut TcpStream, report: &HealthReport) {
    let served = xebec_metrics::server::answer(client, |_| std::future::ready(response(report)));
    // A check of TCP alone sends no request.
    let _ = tokio::time::timeout(CONNECTION_LIFETIME, served).await;
}

fn response(HealthReport { namespace, service, local_endpoints }: &HealthReport) -> Response<String> {
    let service = json!({"namespace": namespace, "name": service});
    let body = json!({"service": service, "localEndpoints": local_endpoints, "serviceProxyHealthy": true});
    let mut response = Response::new(body.to_string());
    if *local_endpoints == 0 {
        *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    }
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response.headers_mut().insert("x-load-balancing-endpoint-weight", (*local_endpoints).into());
    response
}
