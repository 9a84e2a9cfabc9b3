//! OpenID discovery: the documents by which other systems verify ServiceAccount tokens.

// Unchecked keys in this file: OpenID Connect discovery.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::get;
use xebec_json::json;

use super::{Reply, RestApi};
use crate::authentication::service_account::DISCOVERY_PATH;

const KEY_SET_PATH: &str = "/openid/v1/jwks";

pub(super) fn routes() -> Router<Arc<RestApi>> {
    ["", "/"].into_iter().fold(Router::new(), |router, end| {
        router
            .route(&format!("{DISCOVERY_PATH}{end}"), get(serve_configuration))
            .route(&format!("{KEY_SET_PATH}{end}"), get(serve_key_set))
    })
}

async fn serve_configuration(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    let issuer = &api.server.settings().token_issuer;
    let configuration = json!({
        "issuer": issuer,
        "jwks_uri": format!("{issuer}{KEY_SET_PATH}"),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["ES256"],
    });
    Reply::for_request(&request).send_as("application/json", &configuration)
}

async fn serve_key_set(State(api): State<Arc<RestApi>>, request: Request) -> Response {
    let keys = api.server.token_keys().map(|keys| keys.public_jwks()).unwrap_or_default();
    Reply::for_request(&request).send_as("application/jwk-set+json", &json!({"keys": keys}))
}
