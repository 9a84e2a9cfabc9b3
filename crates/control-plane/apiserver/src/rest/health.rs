//! `/livez`, `/readyz` and `/healthz`: whether this master is alive and whether it can serve
//! requests.
//!
//! The response is plain text. `?verbose` lists the checks, `?exclude=` skips some of them, and
//! each check also has a path of its own.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use http::StatusCode;
use xebec_metrics::{MetricsPage, OPEN_METRICS, labels};

use super::{Query, RestApi};
use crate::ApiServer;

/// The timeout of a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// A health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HealthCheck {
    /// The process responds.
    Ping,
    /// A quorum is available for reads.
    Raft,
    /// Tokens can be signed and verified.
    TokenKeys,
    /// The server is not shutting down.
    Shutdown,
}

impl HealthCheck {
    fn name(self) -> &'static str {
        match self {
            Self::Ping => "ping",
            Self::Raft => "raft",
            Self::TokenKeys => "token-keys",
            Self::Shutdown => "shutdown",
        }
    }

    async fn passes(self, server: &ApiServer) -> bool {
        match self {
            Self::Ping => true,
            Self::Raft => {
                matches!(tokio::time::timeout(CHECK_TIMEOUT, server.store().barrier()).await, Ok(Ok(())))
            }
            Self::TokenKeys => server.token_keys().is_some(),
            Self::Shutdown => !server.settings().shutdown.is_cancelled(),
        }
    }
}

/// A path and its checks.
#[derive(Clone, Copy)]
struct HealthEndpoint {
    name: &'static str,
    checks: &'static [HealthCheck],
}

const ENDPOINTS: [HealthEndpoint; 3] = [
    HealthEndpoint { name: "livez", checks: &[HealthCheck::Ping] },
    HealthEndpoint {
        name: "readyz",
        checks: &[HealthCheck::Ping, HealthCheck::Raft, HealthCheck::TokenKeys, HealthCheck::Shutdown],
    },
    HealthEndpoint { name: "healthz", checks: &[HealthCheck::Ping, HealthCheck::Raft] },
];

pub(super) fn routes() -> Router<Arc<RestApi>> {
    ENDPOINTS.into_iter().fold(
        Router::new().route("/metrics/slis", get(serve_as_metrics)),
        |router, endpoint| {
            let all = move |State(api): State<Arc<RestApi>>, request: Request| async move {
                let query = Query::from_uri(request.uri());
                let is_excluded = |check: &HealthCheck| query.all("exclude").any(|name| name == check.name());
                let checks: Vec<HealthCheck> =
                    endpoint.checks.iter().copied().filter(|check| !is_excluded(check)).collect();
                run_checks(&api.server, endpoint.name, &checks, query.flag("verbose")).await
            };
            let one = move |State(api): State<Arc<RestApi>>, Path(name): Path<String>| async move {
                match endpoint.checks.iter().find(|check| check.name() == name) {
                    Some(check) => run_checks(&api.server, endpoint.name, &[*check], false).await,
                    None => (StatusCode::NOT_FOUND, "404 page not found\n").into_response(),
                }
            };
            router
                .route(&format!("/{}", endpoint.name), get(all))
                .route(&format!("/{}/{{check}}", endpoint.name), get(one))
        },
    )
}

async fn serve_as_metrics(State(api): State<Arc<RestApi>>) -> Response {
    let mut page = MetricsPage::default();
    let mut series = Vec::new();
    for HealthEndpoint { name, checks } in ENDPOINTS {
        for check in checks {
            let passes = check.passes(&api.server).await;
            series.push((labels(&[("name", check.name()), ("type", name)]), f64::from(passes)));
        }
    }
    page.numbers("kubernetes_healthcheck", "Whether a health check passes", series);
    ([(http::header::CONTENT_TYPE, OPEN_METRICS)], page.to_string()).into_response()
}

async fn run_checks(server: &ApiServer, name: &str, checks: &[HealthCheck], verbose: bool) -> Response {
    let mut lines = String::new();
    let mut is_healthy = true;
    for check in checks {
        if check.passes(server).await {
            lines.push_str(&format!("[+]{} ok\n", check.name()));
        } else {
            lines.push_str(&format!("[-]{} failed: see this master's log\n", check.name()));
            is_healthy = false;
        }
    }
    match (is_healthy, verbose) {
        (true, false) => "ok".into_response(),
        (true, true) => format!("{lines}{name} check passed\n").into_response(),
        (false, _) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("{lines}{name} check failed\n")).into_response()
        }
    }
}
