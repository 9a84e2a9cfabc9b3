//! `/version`: the Kubernetes version that clients compare with their own.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use serde_json::json;

use super::Reply;

/// The minor version of the Kubernetes release in the resource table.
const MINOR: &str = "35";

pub(super) async fn serve(request: Request) -> Response {
    let version = json!({
        "major": "1",
        "minor": MINOR,
        "gitVersion": format!("v1.{MINOR}.0+xebec.{}", env!("CARGO_PKG_VERSION")),
        "gitCommit": "",
        "gitTreeState": "",
        "buildDate": "",
        "goVersion": "",
        "compiler": "rustc",
        "platform": "linux/amd64",
    });
    Reply::for_request(&request).send(StatusCode::OK, &version)
}
