//! Converts between the messages of `xebec.v1.Resources` and the types of this crate.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_rpc::object;
use xebec_rpc::v1;
use xebec_schema::text_format::json;
use xebec_state::ObjectEntry;

use crate::pipeline::ReceivedBody;
use crate::pipeline::received_body::{LARGE_BYTES, MAX_BODY_BYTES, max_body_bytes};
use crate::request::option_parsing::invalid;
use crate::selection::projection::FieldProjection;
use crate::store::stored_json;
use crate::watch_hub::shared_results::SharedResults;
use crate::{
    ApiServer, DeleteOptions, ListOptions, Page, Patch, Propagation, RequestContext, StoredEvent, Target,
    WatchKind, WatchOptions, long_work,
};

/// The maximum size of a list without a `limit`. Unlike a REST response, a message is built in memory. It is
/// the most that `xctl` and the agents accept.
const MAX_WHOLE_LIST_BYTES: usize = 64 << 20;

/// The target that a request names.
pub(super) async fn target(server: &ApiServer, target: Option<v1::Target>) -> Result<Target, ApiError> {
    let v1::Target { group, version, resource, namespace, name, subresource } = &target.unwrap_or_default();
    server
        .served_kinds()
        .find_target(|kinds| {
            Target::in_registry(kinds, group, version, resource, namespace, name, subresource)
        })
        .await
}

/// The context with the options of a write.
pub(super) fn with_write_options(
    ctx: RequestContext,
    field_manager: String,
    dry_run: bool,
) -> RequestContext {
    let field_manager = if field_manager.is_empty() { ctx.field_manager } else { field_manager };
    RequestContext { field_manager, dry_run, ..ctx }
}

pub(super) fn list_options(request: &v1::ListRequest) -> ListOptions {
    ListOptions {
        label_selector: request.label_selector.clone(),
        field_selector: request.field_selector.clone(),
        read_fields: request.fields.clone(),
        limit: request.limit as usize,
        continue_token: request.r#continue.clone(),
        resource_version: request.resource_version.clone(),
        exact: false,
    }
}

pub(super) fn watch_options(request: &v1::WatchRequest) -> WatchOptions {
    let timeout = u64::from(request.timeout_seconds);
    WatchOptions {
        label_selector: request.label_selector.clone(),
        field_selector: request.field_selector.clone(),
        read_fields: request.fields.clone(),
        resource_version: request.resource_version.clone(),
        initial_events: None,
        bookmarks: request.allow_bookmarks,
        timeout: (timeout > 0).then(|| Duration::from_secs(timeout)),
    }
}

/// The value of an enum field. prost's accessors would read an unknown number as the default, which may do more.
fn known_value<T: TryFrom<i32>>(field: &str, number: i32) -> Result<T, ApiError> {
    T::try_from(number).map_err(|_| invalid(field, format!("Unsupported value: {number}")))
}

pub(super) fn delete_options(request: &v1::DeleteRequest) -> Result<DeleteOptions, ApiError> {
    let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    Ok(DeleteOptions {
        grace_seconds: request.grace_period_seconds.map(u64::from),
        uid: non_empty(&request.precondition_uid),
        resource_version: non_empty(&request.precondition_resource_version),
        propagation: match known_value("propagation", request.propagation)? {
            v1::delete_request::Propagation::Foreground => Propagation::Foreground,
            v1::delete_request::Propagation::Orphan => Propagation::Orphan,
            _ => Propagation::Background,
        },
    })
}

/// The object of a request, not yet decoded.
pub(super) fn object_body(
    row: &Resource,
    body: Option<v1::Object>,
) -> Result<ReceivedBody<'static, Object>, ApiError> {
    let is_large = check_length(body.as_ref(), max_body_bytes(row))? > LARGE_BYTES;
    Ok(ReceivedBody::object(is_large, || match decode_value(body)? {
        Value::Object(map) => Ok(Object::from_map(map)),
        other => Err(bad_request(format!("object: expected a JSON object, got {other}"))),
    }))
}

/// The patch of a request, not yet decoded.
pub(super) fn patch_body(
    kind: i32,
    body: Option<v1::Object>,
) -> Result<ReceivedBody<'static, Patch>, ApiError> {
    let patch = match known_value("type", kind)? {
        v1::patch_request::Type::Json => Patch::Json,
        v1::patch_request::Type::Strategic => Patch::Strategic,
        _ => Patch::Merge,
    };
    let is_large = check_length(body.as_ref(), MAX_BODY_BYTES)? > LARGE_BYTES;
    Ok(ReceivedBody::patch(is_large, move || decode_value(body).map(patch)))
}

/// Returns the length of a body, unless it exceeds the limit.
fn check_length(body: Option<&v1::Object>, max_bytes: usize) -> Result<usize, ApiError> {
    let length = body.map_or(0, v1::Object::encoded_len);
    if length > max_bytes {
        let message = format!("the object has {length} bytes; the limit of a request is {max_bytes}");
        return Err(ApiError::new(Reason::RequestEntityTooLarge, message));
    }
    Ok(length)
}

fn decode_value(body: Option<v1::Object>) -> Result<Value, ApiError> {
    let Some(v1::Object { body: Some(v1::object::Body::Json(text)) }) = &body else {
        return object::decode_value(body);
    };
    let parsed = json::parse_within(text, MAX_BODY_BYTES).map(|parsed| parsed.value);
    parsed.map_err(|error| bad_request(format!("object.json: {error}")))
}

/// The response with an object and the warnings of the request.
pub(super) fn response(ctx: &RequestContext, object: &Object, encoding: v1::Encoding) -> v1::ObjectResponse {
    ctx.audit.record_response_object(object);
    v1::ObjectResponse { object: Some(object::encode(object, encoding)), warnings: ctx.warnings.take() }
}

pub(super) fn page(
    page: Page<ObjectEntry>,
    row: &Resource,
    form: &ObjectForm,
) -> Result<v1::ListResponse, ApiError> {
    let item = |entry| form.encode(form.list_item(entry));
    let bytes = page.bytes();
    if bytes > MAX_WHOLE_LIST_BYTES && page.items.len() > 1 {
        let message = format!(
            "the list has {bytes} bytes, and one message holds {MAX_WHOLE_LIST_BYTES}: set `limit` and follow `continue`"
        );
        return Err(bad_request(message));
    }
    let builds_large_trees = form.encoding != v1::Encoding::Json && bytes > LARGE_BYTES;
    Ok(v1::ListResponse {
        items: long_work::run(builds_large_trees, || page.items.iter().map(item).collect()),
        resource_version: page.revision.to_string(),
        r#continue: page.continue_token,
        remaining_item_count: page.remaining,
        kind: row.kind().to_owned(),
        api_version: row.api_version(),
    })
}

/// How a list or a watch sends its objects.
pub(super) struct ObjectForm {
    projection: Arc<FieldProjection>,
    encoding: v1::Encoding,
    shared: SharedResults,
}

impl ObjectForm {
    pub(super) fn new(
        server: &ApiServer,
        target: &Target,
        fields: &[String],
        encoding: v1::Encoding,
    ) -> Result<Self, ApiError> {
        let projection = Arc::new(FieldProjection::parse(fields)?);
        let shared =
            server.watch_hub().results.join(&target.row, &format!("gRPC {:?}", BTreeSet::from_iter(fields)));
        Ok(Self { projection, encoding, shared })
    }

    pub(super) fn narrowing_projection(&self) -> Option<Arc<FieldProjection>> {
        (!self.projection.keeps_all()).then(|| self.projection.clone())
    }

    fn list_item(&self, entry: &ObjectEntry) -> Bytes {
        if self.projection.keeps_all() {
            return self.to_json(entry);
        }
        self.shared.object(entry.revision).unwrap_or_else(|| {
            let json = self.to_json(entry);
            self.shared.offer_object(entry.revision, &json);
            json
        })
    }

    fn to_json(&self, ObjectEntry { value, revision }: &ObjectEntry) -> Bytes {
        stored_json::to_bytes(&ObjectEntry { value: self.projection.apply(value), revision: *revision })
    }

    fn encode(&self, json: Bytes) -> v1::Object {
        match self.encoding {
            v1::Encoding::Json => v1::Object { body: Some(v1::object::Body::Json(json)) },
            other => object::encode(&Object::from_json_lossy(&json), other),
        }
    }
}

/// `None` for a change that the projection hides.
pub(super) fn event(event: &StoredEvent, form: &ObjectForm) -> Option<v1::WatchEvent> {
    let StoredEvent { kind, entry, previous, .. } = event;
    let Ok(json) = form.shared.event(event, || {
        // A bookmark has an annotation of its own.
        let json =
            if *kind == WatchKind::Bookmark { stored_json::to_bytes(entry) } else { form.to_json(entry) };
        let is_hidden =
            previous.as_ref().is_some_and(|before| form.projection.hides_change(before, &entry.value));
        Ok::<_, Infallible>(if is_hidden { Bytes::new() } else { json })
    });
    if json.is_empty() {
        return None;
    }
    Some(event_message(*kind, form.encode(json), entry.revision))
}

fn event_message(kind: WatchKind, object: v1::Object, revision: u64) -> v1::WatchEvent {
    let kind = match kind {
        WatchKind::Added => v1::watch_event::Type::Added,
        WatchKind::Modified => v1::watch_event::Type::Modified,
        WatchKind::Deleted => v1::watch_event::Type::Deleted,
        WatchKind::Bookmark => v1::watch_event::Type::Bookmark,
    };
    v1::WatchEvent {
        r#type: kind.into(),
        object: Some(object),
        resource_version: revision.to_string(),
        ping_seconds: 0,
    }
}
