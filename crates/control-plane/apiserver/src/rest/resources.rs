//! Serves requests for resources: maps method and path to a verb, and encodes its result in the
//! form that the client requested.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Request, State};
use axum::response::Response;
use http::{Method, StatusCode};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_model::status_details;
use xebec_state::ObjectEntry;

use super::body::{self, RawBody, unsupported};
use super::completion::CompletionCache;
use super::list_body::ListBody;
use super::path::{self, ResourcePath};
use super::proxy::{self, ProxyPath};
use super::represent::Representation;
use super::streams::{self, StreamRequest, WatchSocket};
use super::table_response::IncludeObject;
use super::watch::EventEncoder;
use super::{Query, Reply, RestApi, aggregated_api, negotiate, options, reply};
use crate::pipeline::received_body::{MAX_SHORT_BODY_BYTES, max_body_bytes};
use crate::pipeline::{ReceivedBody, decode};
use crate::request::option_parsing;
use crate::verbs::{IfMissing, WrittenObject};
use crate::{ApiServer, DeleteOptions, FieldValidation, Page, Patch, RequestContext, Target, Verb};

/// Kinds whose delete returns the object even if it is deleted at once.
const DELETE_RETURNS_OBJECT: [&str; 16] = [
    "CSIDriver",
    "CSINode",
    "DeviceClass",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Pod",
    "PodTemplate",
    "ResourceClaim",
    "ResourceClaimTemplate",
    "ResourceQuota",
    "ResourceSlice",
    "Service",
    "ServiceAccount",
    "StorageClass",
    "VolumeAttachment",
    "VolumeAttributesClass",
];
const PATCH_TYPES: &str =
    "application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml";
const APPLY_TYPE: &str = "application/apply-patch+yaml";

/// A request for a resource. The body is received after the verb has authorized the request.
struct ResourceRequest {
    server: Arc<ApiServer>,
    completions: Arc<CompletionCache>,
    ctx: RequestContext,
    target: Target,
    query: Query,
    representation: Representation,
    reply: Reply,
}

pub(super) async fn handle(
    State(api): State<Arc<RestApi>>,
    Extension(ctx): Extension<RequestContext>,
    request: Request,
) -> Response {
    let reply = Reply::for_request(&request);
    let warnings = ctx.warnings.clone();
    let result = dispatch(&api, ctx, reply, request).await;
    let mut response = result.unwrap_or_else(|error| reply.fail(&error));
    reply::warn(&mut response, &warnings);
    response
}

async fn dispatch(
    api: &RestApi,
    ctx: RequestContext,
    reply: Reply,
    request: Request,
) -> Result<Response, ApiError> {
    let path = request.uri().path();
    if let Some(path) = ProxyPath::parse(path) {
        return Box::pin(proxy::serve(api, &ctx, path, request)).await;
    }
    if let Some(remote) = api.server.aggregator().remote_api(path) {
        return Box::pin(aggregated_api::serve(&api.server, &ctx, &remote, request)).await;
    }
    let ResourcePath { target, watch } =
        api.server.served_kinds().find_target(|kinds| path::parse(kinds, path)).await?;
    let query = Query::from_uri(request.uri());
    if target.row.storage_name() == "pods" && streams::SUBRESOURCES.contains(&target.subresource.as_str()) {
        let stream = StreamRequest { context: ctx, target, query, request };
        return streams::serve(&api.server, stream).await;
    }
    let verb = verb(request.method(), &target, watch || query.flag("watch"))?;
    let (media, form) = negotiate::form(request.headers(), !resource_table::is_review(&target.row))?;
    if media == negotiate::MediaType::Protobuf
        && form == negotiate::ObjectForm::Whole
        && target.row.schema().is_none()
    {
        return Err(negotiate::not_acceptable());
    }
    let now = api.server.settings().clock.now().as_second();
    let representation = Representation { form, include: IncludeObject::from_query(&query)?, now };
    let call = ResourceRequest {
        server: api.server.clone(),
        completions: api.completions.clone(),
        ctx,
        target,
        query,
        representation,
        reply: reply.with_media_type(media),
    };
    match verb {
        Verb::Get => call.get().await,
        Verb::List => call.list().await,
        Verb::Watch => call.watch(request).await,
        Verb::Create => call.create(request).await,
        Verb::Update => call.update(request).await,
        Verb::Patch if body::media_type(request.headers()) == APPLY_TYPE => call.apply(request).await,
        Verb::Patch => call.patch(request).await,
        Verb::Delete => call.delete(request).await,
        Verb::DeleteCollection => call.delete_collection(request).await,
    }
}

/// The verb of a method on a path.
fn verb(method: &Method, target: &Target, watch: bool) -> Result<Verb, ApiError> {
    let named = !target.name.is_empty();
    let is_whole = target.subresource.is_empty();
    Ok(match method.as_str() {
        "GET" | "HEAD" if watch && is_whole => Verb::Watch,
        "GET" | "HEAD" if named => Verb::Get,
        "GET" | "HEAD" => Verb::List,
        "POST" if !named || !is_whole => Verb::Create,
        "PUT" if named => Verb::Update,
        "PATCH" if named => Verb::Patch,
        "DELETE" if named => Verb::Delete,
        "DELETE" => Verb::DeleteCollection,
        _ => {
            let what = if named { "an object" } else { "a collection" };
            let message = format!("{method} is not supported on {what} of {}", target.qualified());
            return Err(ApiError::new(Reason::MethodNotAllowed, message));
        }
    })
}

impl ResourceRequest {
    async fn get(self) -> Result<Response, ApiError> {
        let is_whole =
            self.target.subresource.is_empty() && self.representation.form == negotiate::ObjectForm::Whole;
        if is_whole && self.reply.is_compact_json() {
            let entry = self.server.get_stored(&self.ctx, &self.target).await?;
            self.ctx.audit.record_stored_response(&entry);
            return Ok(self.reply.send_stored(&self.target.row, &entry));
        }
        let object = self.server.get(&self.ctx, &self.target).await?;
        Ok(self.send(StatusCode::OK, object))
    }

    async fn list(self) -> Result<Response, ApiError> {
        let page = self.server.list_stored(&self.ctx, &self.target, &options::list(&self.query)?).await?;
        Ok(self.send_list(page))
    }

    async fn watch(self, request: Request) -> Result<Response, ApiError> {
        let options = options::watch(&self.query)?;
        let is_protobuf = self.reply.is_protobuf();
        let mut socket = None;
        if WatchSocket::is_requested(&request) {
            let buffers = self.server.open_requests().begin_buffer(&self.ctx.user);
            socket = Some(WatchSocket::new(&request, is_protobuf, buffers)?);
        }
        let opened = self.server.watch_stored(&self.ctx, &self.target, &options, None).await;
        EventEncoder::new(self.server, self.target, self.representation, is_protobuf).respond(opened, socket)
    }

    async fn create(self, request: Request) -> Result<Response, ApiError> {
        let ctx = options::write(self.ctx.clone(), &self.query)?;
        let body = self.receive_object(&ctx, request);
        let object = self.server.create_from(&ctx, &self.target, Box::pin(body)).await?;
        Ok(self.send(StatusCode::CREATED, object))
    }

    async fn update(self, request: Request) -> Result<Response, ApiError> {
        let ctx = options::write(self.ctx.clone(), &self.query)?;
        let body = self.receive_object(&ctx, request);
        let updated = self
            .server
            .update_from(&ctx, &self.target, IfMissing::CreateAsKubernetes, Box::pin(body))
            .await?;
        Ok(self.send_written(updated))
    }

    async fn patch(self, request: Request) -> Result<Response, ApiError> {
        let ctx = options::write(self.ctx.clone(), &self.query)?;
        let body = async {
            if self.query.flag("force") {
                let detail = "Forbidden: may not be specified for non-apply patch";
                return Err(option_parsing::invalid("force", detail));
            }
            let body = self.receive(request).await?;
            let ctx = &ctx;
            let row = &self.target.row;
            Ok(ReceivedBody::patch(body.is_large(), move || {
                let (patch, duplicates) = patch(&body)?;
                decode::check_duplicates(ctx, row, None, &duplicates)?;
                Ok(patch)
            }))
        };
        let object = self.server.patch_from(&ctx, &self.target, Box::pin(body)).await?;
        Ok(self.send(StatusCode::OK, object))
    }

    async fn apply(self, request: Request) -> Result<Response, ApiError> {
        // An apply has no default manager.
        let unnamed = RequestContext { field_manager: String::new(), ..self.ctx.clone() };
        let ctx = options::write(unnamed, &self.query)?;
        let body = async {
            let body = self.receive(request).await?;
            let ctx = &ctx;
            let row = &self.target.row;
            Ok(ReceivedBody::object(body.is_large(), move || {
                let is_strict = ctx.field_validation == FieldValidation::Strict;
                let (configuration, duplicates) = body.configuration(is_strict)?;
                decode::check_duplicates(ctx, row, None, &duplicates)?;
                Ok(configuration)
            }))
        };
        let applied =
            self.server.apply_from(&ctx, &self.target, self.query.flag("force"), Box::pin(body)).await?;
        Ok(self.send_written(applied))
    }

    async fn receive_object<'a>(
        &'a self,
        ctx: &'a RequestContext,
        request: Request,
    ) -> Result<ReceivedBody<'a, Object>, ApiError> {
        let body = self.receive(request).await?;
        let row = &*self.target.row;
        Ok(ReceivedBody::object(body.is_large(), move || {
            let (object, duplicates) = body.object(Some(row))?;
            decode::check_duplicates(ctx, row, Some(&object), &duplicates)?;
            Ok(object)
        }))
    }

    async fn delete(self, request: Request) -> Result<Response, ApiError> {
        let requested = self.delete_options(request);
        let object = self.server.delete_from(&self.ctx, &self.target, Box::pin(requested)).await?;
        let returns_object = object.is_terminating()
            || self.target.row.built_in_kind().is_some_and(|kind| DELETE_RETURNS_OBJECT.contains(&kind));
        if returns_object {
            return Ok(self.send(StatusCode::OK, object));
        }
        Ok(self.reply.send(StatusCode::OK, &deleted_status(&self.target, &object)))
    }

    async fn delete_collection(mut self, request: Request) -> Result<Response, ApiError> {
        let mut selection = options::list(&self.query)?;
        // Here a `resourceVersion` is that of the list, not of each object. As in Kubernetes, newer objects stay.
        selection.exact |= self.query.get("resourceVersionMatch").is_empty()
            && !matches!(selection.resource_version.as_str(), "" | "0");
        self.query.remove("resourceVersion");
        let requested = self.delete_options(request);
        let page = self.server.delete_collection(&self.ctx, &self.target, &selection, requested).await?;
        Ok(self.send_list(page))
    }

    async fn receive(&self, request: Request) -> Result<RawBody, ApiError> {
        body::receive(request, max_body_bytes(&self.target.row), self.ctx.timeout).await
    }

    /// The options of a delete, and whether it is a dry run.
    async fn delete_options(&self, request: Request) -> Result<(DeleteOptions, bool), ApiError> {
        let body = body::receive(request, MAX_SHORT_BODY_BYTES, self.ctx.timeout).await?;
        let sent = if body.is_empty() { None } else { Some(body.object(None)?.0) };
        options::delete(&self.query, sent)
    }

    fn send_list(self, page: Page<ObjectEntry>) -> Response {
        self.completions.limit_to(self.server.state().object_count());
        self.reply.send_list(ListBody::new(self.target, self.representation, page, self.completions))
    }

    fn send_written(&self, written: WrittenObject) -> Response {
        let code = if written.is_created { StatusCode::CREATED } else { StatusCode::OK };
        self.send(code, written.object)
    }

    fn send(&self, code: StatusCode, object: Object) -> Response {
        self.ctx.audit.record_response_object(&object);
        self.reply.send(code, &self.representation.object(&self.target, object))
    }
}

/// Decodes the patch in a body. The content type names the patch type. Also returns the duplicate
/// fields.
fn patch(body: &RawBody) -> Result<(Patch, Vec<String>), ApiError> {
    let kind = match body.media_type() {
        "application/merge-patch+json" => Patch::Merge,
        "application/json-patch+json" => Patch::Json,
        "application/strategic-merge-patch+json" => Patch::Strategic,
        other => return Err(unsupported(other, PATCH_TYPES)),
    };
    body.json().map(|(patch, duplicates)| (kind(patch), duplicates))
}

/// The `Status` for a deleted object.
fn deleted_status(target: &Target, object: &Object) -> Value {
    let mut details = json!({"name": object.name(), "kind": target.row.plural(), "uid": object.uid()});
    status_details::GROUP.in_json().set_or_omit(&mut details, target.row.group());
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn method_and_path_map_to_a_verb() {
        for (method, path, expected) in [
            ("GET", "/api/v1/pods", "list"),
            ("HEAD", "/api/v1/pods", "list"),
            ("GET", "/api/v1/watch/pods", "watch"),
            ("GET", "/api/v1/namespaces/a/pods/b", "get"),
            ("GET", "/api/v1/watch/namespaces/a/pods/b", "watch"),
            ("GET", "/api/v1/namespaces/a/pods/b/status", "get"),
            ("POST", "/api/v1/namespaces/a/pods", "create"),
            ("POST", "/api/v1/namespaces/a/pods/b/eviction", "create"),
            ("PUT", "/api/v1/namespaces/a/finalize", "update"),
            ("PATCH", "/api/v1/namespaces/a/pods/b", "patch"),
            ("DELETE", "/api/v1/namespaces/a/pods/b", "delete"),
            ("DELETE", "/api/v1/namespaces/a/pods", "deletecollection"),
            ("POST", "/api/v1/namespaces/a/pods/b", "MethodNotAllowed"),
            ("PUT", "/api/v1/namespaces/a/pods", "MethodNotAllowed"),
            ("OPTIONS", "/api/v1/namespaces/a/pods", "MethodNotAllowed"),
        ] {
            let ResourcePath { target, watch } = path::parse(&Default::default(), path).expect(path);
            let method = method.parse().expect("a method");
            let found = verb(&method, &target, watch);
            let found = found.map_or_else(|error| error.reason.as_str(), Verb::as_str);
            assert_eq!(found, expected, "{method} {path}");
        }
    }
}
