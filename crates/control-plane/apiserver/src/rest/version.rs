//! `/version`: the Kubernetes version that clients compare with their own.

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use xebec_apimachinery::release;
use xebec_json::json;

use super::Reply;

pub(super) async fn serve(request: Request) -> Response {
    let version = json!({
        "major": "1",
        "minor": release::MINOR,
        "gitVersion": release::version(),
        "gitCommit": "",
        "gitTreeState": "",
        "buildDate": "",
        "goVersion": "",
        "compiler": "rustc",
        "platform": format!("linux/{}", release::ARCHITECTURE),
    });
    Reply::for_request(&request).send(StatusCode::OK, &version)
}
