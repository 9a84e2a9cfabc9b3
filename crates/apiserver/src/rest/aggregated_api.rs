//! Passes a request for an aggregated API on to its server, in the user's name.
//!
//! As in Kubernetes, the master authorizes the request first, since some servers rely on that.

use axum::extract::Request;
use axum::response::Response;
use xebec_api::error::ApiError;

use super::forward::{ForwardedRequest, object_verb, unavailable, unreachable};
use super::{Query, path};
use crate::aggregation::{RemoteApi, add_identity};
use crate::{AccessRequest, ApiServer, RequestContext};

pub(super) async fn serve(
    server: &ApiServer,
    ctx: &RequestContext,
    remote: &RemoteApi,
    request: Request,
) -> Result<Response, ApiError> {
    let (path, query) = (request.uri().path().to_owned(), Query::from_uri(request.uri()));
    // `caller` has authorized a path without a resource.
    if let Some(call) = RemoteCall::parse(object_verb(request.method())?, &path, query.flag("watch"))? {
        let mut access =
            AccessRequest::new(call.verb, &remote.group, &call.resource, &call.namespace, &call.name);
        access.field_selector = query.get("fieldSelector");
        server.check_access(ctx, &access).await?;
    }
    if let Some(outage) = &remote.outage {
        return Err(unavailable(format!(
            "APIService \"{}.{}\" is not available: {outage}",
            remote.version, remote.group
        )));
    }
    let destination = remote.service.resolve(&server.state(), rand::random()).map_err(unreachable)?;
    let mut request = ForwardedRequest::new(request, &remote.service.authority(), &path)?;
    add_identity(request.headers_mut(), &ctx.user)?;
    request.send(server, remote.pool.as_ref().map_err(unreachable)?, destination).await
}

/// What a request does to a resource that this server does not know.
struct RemoteCall {
    verb: &'static str,
    resource: String,
    namespace: String,
    name: String,
}

impl RemoteCall {
    /// `None` for the path of the group version itself.
    fn parse(object_verb: &'static str, path: &str, has_watch_flag: bool) -> Result<Option<Self>, ApiError> {
        let segments: Vec<String> =
            path.trim_matches('/').split('/').skip(3).map(path::decoded).collect::<Result<_, _>>()?;
        // The server might read an empty segment differently.
        if segments.iter().any(String::is_empty) {
            return Err(super::no_such_resource());
        }
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        let (verb, rest) = match segments[..] {
            ["watch", _, ..] if object_verb == "get" => ("watch", &segments[1..]),
            _ => (object_verb, &segments[..]),
        };
        let (namespace, rest) = path::split_namespace(rest);
        let (resource, name) = match *rest {
            [] => return Ok(None),
            [resource] => (resource.to_owned(), ""),
            [resource, name] => (resource.to_owned(), name),
            [resource, name, subresource, ..] => (format!("{resource}/{subresource}"), name),
        };
        let verb = match (verb, name) {
            ("get", "") if has_watch_flag => "watch",
            ("get", "") => "list",
            ("delete", "") => "deletecollection",
            _ => verb,
        };
        Ok(Some(Self { verb, resource, namespace: namespace.to_owned(), name: name.to_owned() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_give_the_attributes_of_kubernetes() {
        for (verb, path, watch, expected) in [
            ("get", "", false, "no resource"),
            ("get", "things", false, "list things /"),
            ("get", "namespaces/a/things/", true, "watch things a/"),
            ("get", "watch/things/b", false, "watch things /b"),
            ("delete", "namespaces/a/things", false, "deletecollection things a/"),
            ("update", "namespaces/a/things/b/console/more", false, "update things/console a/b"),
            ("get", "namespaces//things", false, "NotFound"),
            ("get", "things/b/../../others", false, "NotFound"),
        ] {
            let found = match RemoteCall::parse(verb, &format!("/apis/g/v1/{path}"), watch) {
                Ok(Some(call)) => format!("{} {} {}/{}", call.verb, call.resource, call.namespace, call.name),
                Ok(None) => "no resource".to_owned(),
                Err(error) => error.reason.as_str().to_owned(),
            };
            assert_eq!(found, expected, "{path}");
        }
    }
}
