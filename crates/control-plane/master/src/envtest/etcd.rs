//! The stand-in for etcd. It answers envtest's health check, and tells the API server where to keep its data.

use std::path::PathBuf;
use std::time::Duration;

use axum::Router;
use axum::routing::get;
use http::StatusCode;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use reqwest::Url;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::flags::{UnreadFlags, invalid, missing};
use crate::error::MasterError;

const FOLDER_PATH: &str = "/xebec/data-dir";
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
const CLIENT_URLS: &str = "listen-client-urls";
/// Flags for peers, logs and tuning.
const WITHOUT_EFFECT: [&str; 8] = [
    "advertise-client-urls",
    "listen-peer-urls",
    "log-level",
    "log-outputs",
    "logger",
    "name",
    "quota-backend-bytes",
    "unsafe-no-fsync",
];

/// Runs with the arguments of etcd until `stop`.
///
/// # Errors
/// [`MasterError`], with the flag that cannot be honoured.
pub async fn run_etcd(args: Vec<String>, stop: CancellationToken) -> Result<(), MasterError> {
    let mut flags = UnreadFlags::parse(args)?;
    let folder: Option<String> = flags.optional("data-dir")?;
    let url: Option<Url> = flags.optional(CLIENT_URLS)?;
    flags.ignore(&WITHOUT_EFFECT);
    flags.refuse_rest()?;
    let folder = folder.ok_or_else(|| missing("data-dir"))?;
    let url = url.ok_or_else(|| missing(CLIENT_URLS))?;
    let routes = Router::new()
        .route("/health", get(r#"{"health":"true"}"#))
        .route(FOLDER_PATH, get(folder))
        .fallback((StatusCode::NOT_IMPLEMENTED, "Xebec has no etcd: read the objects through the API\n"));
    let outcome = stop.run_until_cancelled(serve(&url, routes)).await.unwrap_or(Ok(()));
    outcome.map_err(|error| invalid(CLIENT_URLS, url.as_str(), error))
}

async fn serve(url: &Url, routes: Router) -> std::io::Result<()> {
    let listener = TcpListener::bind(url.authority()).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let service = TowerToHyperService::new(routes.clone());
        tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
    }
}

/// Asks the stand-in at this URL for its folder.
pub(super) async fn ask_for_folder(etcd: &Url) -> Result<PathBuf, MasterError> {
    let mut url = etcd.clone();
    url.set_path(FOLDER_PATH);
    let answer = async {
        let client =
            reqwest::Client::builder().no_proxy().tls_certs_only([]).timeout(ANSWER_TIMEOUT).build()?;
        client.get(url).send().await?.error_for_status()?.text().await
    };
    answer.await.map(PathBuf::from).map_err(|error| {
        invalid("etcd-servers", etcd.as_str(), format!("{error}: expected the etcd of `xebec envtest`"))
    })
}
