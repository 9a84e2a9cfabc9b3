//! `history.xebec.io/v1`: the history of changes. Discovery does not list it, since its answers are no objects.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::Response;
use axum::routing::get;
use axum::{Extension, Router};
use http::{StatusCode, Uri};
use xebec_apimachinery::error::ApiError;
use xebec_rpc::v1::{self, HistoryRequest};

use super::{Query, Reply, RestApi, no_such_resource};
use crate::RequestContext;
use crate::history::HistoryQuestion;

pub(super) fn routes() -> Router<Arc<RestApi>> {
    Router::new().route("/apis/history.xebec.io/v1/{*rest}", get(serve))
}

async fn serve(
    State(api): State<Arc<RestApi>>,
    Extension(ctx): Extension<RequestContext>,
    request: Request,
) -> Response {
    let reply = Reply::for_request(&request);
    let parsed = parse(request.uri());
    let answer = async {
        let (question, request) = parsed?;
        Box::pin(api.server.ask_history(&ctx, question, &request)).await
    };
    match answer.await {
        Ok(json) => reply.bytes_response(StatusCode::OK, "application/json", json),
        Err(error) => reply.fail(&error),
    }
}

fn parse(uri: &Uri) -> Result<(HistoryQuestion, HistoryRequest), ApiError> {
    let segments: Vec<&str> = uri.path().split('/').filter(|segment| !segment.is_empty()).skip(3).collect();
    let (namespace, asked) = match segments[..] {
        [asked] => ("", asked),
        ["namespaces", namespace, asked] => (namespace, asked),
        _ => return Err(no_such_resource()),
    };
    let question =
        HistoryQuestion::ALL.into_iter().find(|it| it.resource() == asked).ok_or_else(no_such_resource)?;
    let query = Query::from_uri(uri);
    let [group, version, resource, name, at, label_selector, field_selector] =
        ["group", "version", "resource", "name", "at", "labelSelector", "fieldSelector"]
            .map(|key| query.get(key).to_owned());
    let request = HistoryRequest {
        target: Some(v1::Target {
            group,
            version,
            resource,
            namespace: namespace.to_owned(),
            name,
            ..Default::default()
        }),
        encoding: v1::Encoding::Json.into(),
        at,
        limit: query.number("limit")?.unwrap_or(0),
        r#continue: if query.get("continue").is_empty() { 0 } else { query.number("continue")?.unwrap_or(0) },
        label_selector,
        field_selector,
        earlier_namespaces: query.flag("earlierNamespaces"),
    };
    Ok((question, request))
}
