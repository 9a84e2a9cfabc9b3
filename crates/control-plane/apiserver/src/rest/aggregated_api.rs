//! Passes a request for an aggregated API on to its server, in the user's name.
//!
//! As in Kubernetes, the master authorizes the request first, since some servers rely on that.

use axum::extract::Request;
use axum::response::Response;
use xebec_apimachinery::error::ApiError;

use super::forward::{ForwardedRequest, object_verb, unavailable, unreachable};
use super::request_info::RequestInfo;
use super::{Query, path};
use crate::aggregation::{RemoteApi, add_identity};
use crate::{AccessRequest, ApiServer, RequestContext};

pub(super) async fn serve(
    server: &ApiServer,
    ctx: &RequestContext,
    remote: &RemoteApi,
    request: Request,
) -> Result<Response, ApiError> {
    let uri = request.uri().clone();
    object_verb(request.method())?;
    check_segments(uri.path())?;
    let info = RequestInfo::parse(request.method(), &uri);
    let query = Query::from_uri(&uri);
    let access = AccessRequest { field_selector: query.get("fieldSelector"), ..info.attributes() };
    // `caller` has authorized a path without a resource.
    if access.path.is_empty() {
        server.access_control().check_access(ctx, &access).await?;
    }
    if let Some(outage) = &remote.outage {
        return Err(unavailable(format!(
            "APIService \"{}.{}\" is not available: {outage}",
            remote.version, remote.group
        )));
    }
    let destination = server.outbound().resolve(&remote.service).map_err(unreachable)?;
    let mut request = ForwardedRequest::new(request, &remote.service.authority(), uri.path())?;
    add_identity(request.headers_mut(), &ctx.user)?;
    let slot = server.user_slots().take_aggregated_slot(ctx)?;
    request.send(server, ctx, remote.pool.as_ref().map_err(unreachable)?, destination, slot).await
}

/// Refuses a path that the remote server might read differently.
fn check_segments(path: &str) -> Result<(), ApiError> {
    path.trim_matches('/').split('/').try_for_each(|segment| match segment {
        "" => Err(super::no_such_resource()),
        _ => path::decoded(segment).map(drop),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ambiguous_paths_are_refused() {
        for (path, is_clear) in
            [("namespaces/a/things/", true), ("namespaces//things", false), ("things/b/../../others", false)]
        {
            assert_eq!(check_segments(&format!("/apis/g/v1/{path}")).is_ok(), is_clear, "{path}");
        }
    }
}
