//! The gRPC service of the fake master.

use std::pin::Pin;
use std::sync::{Arc, PoisonError};

use futures::Stream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_kinds::field_selector::FieldSelector;
use xebec_kinds::resource_table;
use xebec_rpc::object::{decode, decode_value, encode};
use xebec_rpc::v1::resources_server::Resources;
use xebec_rpc::v1::watch_event::Type;
use xebec_rpc::v1::{self, Encoding, ObjectResponse, Target, WatchEvent};
use xebec_transport::error::to_status;

use super::store::LoggedEvent;
use super::{FakeState, Fault, Store};

#[derive(Clone)]
pub(super) struct FakeResources {
    pub(super) store: Arc<Store>,
    pub(super) shared: Arc<FakeState>,
    pub(super) cancel: CancellationToken,
}

pub(super) type RpcResult<T> = Result<Response<T>, Status>;

fn storage_name(target: &Target) -> String {
    if target.group.is_empty() {
        target.resource.clone()
    } else {
        format!("{}/{}", target.group, target.resource)
    }
}

fn object(object: &Object) -> Response<ObjectResponse> {
    Response::new(ObjectResponse { object: Some(encode(object, Encoding::Json)), warnings: Vec::new() })
}

impl FakeResources {
    /// Records the request and applies the next fault. Returns the error to send after executing
    /// the request, if any.
    pub(super) async fn record_call(&self, verb: &str, target: &Target) -> Result<Option<Status>, Status> {
        let slash = if target.subresource.is_empty() { "" } else { "/" };
        let call = format!(
            "{verb} {}{slash}{} {}/{}",
            storage_name(target),
            target.subresource,
            target.namespace,
            target.name
        );
        self.shared.calls.lock().unwrap_or_else(PoisonError::into_inner).push(call);
        let fault = self.shared.faults.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        match fault {
            None => Ok(None),
            Some(Fault::Refuse(error)) => Err(to_status(&error)),
            Some(Fault::DoThenFail(error)) => Ok(Some(to_status(&error))),
            Some(Fault::Hang) => std::future::pending().await,
        }
    }

    fn get(&self, target: &Target) -> Result<Object, Status> {
        let found = self.store.get(&storage_name(target), &target.namespace, &target.name);
        found.ok_or_else(|| to_status(&ApiError::not_found(&target.group, &target.resource, &target.name)))
    }

    fn filter_objects(
        &self,
        target: &Target,
        objects: Vec<Object>,
        labels: &str,
        fields: &str,
    ) -> Result<Vec<Object>, Status> {
        let refuse = |message: String| to_status(&bad_request(message));
        let labels = LabelSelector::parse(labels).map_err(|error| refuse(error.to_string()))?;
        let fields = FieldSelector::parse(fields).map_err(|error| to_status(&error))?;
        let row = resource_table::find(&target.group, &target.resource)
            .ok_or_else(|| refuse("no such kind".into()))?;
        let mut matching = Vec::new();
        for object in objects {
            if labels.matches(&object) && fields.matches(row, &object).map_err(|error| to_status(&error))? {
                matching.push(object);
            }
        }
        Ok(matching)
    }
}

/// Checks a precondition, if there is one.
fn check_precondition(target: &Target, expected: &str, found: &str) -> Result<(), Status> {
    if expected.is_empty() || expected == found {
        return Ok(());
    }
    Err(to_status(&ApiError::conflict(&target.group, &target.resource, &target.name)))
}

fn respond<T>(injected_error: Option<Status>, response: T) -> Result<T, Status> {
    injected_error.map_or(Ok(response), Err)
}

#[tonic::async_trait]
impl Resources for FakeResources {
    type WatchStream = Pin<Box<dyn Stream<Item = Result<WatchEvent, Status>> + Send>>;

    async fn get(&self, request: Request<v1::GetRequest>) -> RpcResult<ObjectResponse> {
        let target = request.into_inner().target.unwrap_or_default();
        self.record_call("get", &target).await?;
        Ok(object(&FakeResources::get(self, &target)?))
    }

    async fn list(&self, request: Request<v1::ListRequest>) -> RpcResult<v1::ListResponse> {
        let request = request.into_inner();
        let target = request.target.unwrap_or_default();
        self.record_call("list", &target).await?;
        let revision = self.store.revision();
        let all = self.store.list(&storage_name(&target), &target.namespace);
        let all = self.filter_objects(&target, all, &request.label_selector, &request.field_selector)?;
        let start = request.r#continue.parse().unwrap_or(0).min(all.len());
        let end = if request.limit == 0 { all.len() } else { all.len().min(start + request.limit as usize) };
        let continue_token = if end < all.len() { end.to_string() } else { String::new() };
        Ok(Response::new(v1::ListResponse {
            items: all[start..end].iter().map(|object| encode(object, Encoding::Json)).collect(),
            resource_version: revision.to_string(),
            r#continue: continue_token,
            ..v1::ListResponse::default()
        }))
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> RpcResult<Self::WatchStream> {
        let request = request.into_inner();
        let target = request.target.unwrap_or_default();
        self.record_call("watch", &target).await?;
        let from = request.resource_version.parse().unwrap_or(0);
        self.store.since(from).map_err(|error| to_status(&error))?;
        let store = Arc::clone(&self.store);
        let cancel = self.cancel.clone();
        let (sender, receiver) = tokio::sync::mpsc::channel(16);
        let error_sender = sender.clone();
        let cut_off = self.shared.cut_off.clone();
        tokio::spawn(async move {
            tokio::select! {
                biased;
                () = cancel.cancelled() => {}
                () = cut_off.cancelled() => {
                    let error = ApiError::new(Reason::ServiceUnavailable, "cut off");
                    let _ = error_sender.send(Err(to_status(&error))).await;
                }
                () = stream_events(store, target, from, sender) => {}
            }
        });
        let stream = tokio_stream::wrappers::ReceiverStream::new(receiver);
        Ok(Response::new(Box::pin(stream)))
    }

    async fn create(&self, request: Request<v1::CreateRequest>) -> RpcResult<ObjectResponse> {
        let request = request.into_inner();
        let mut target = request.target.unwrap_or_default();
        let new = decode(request.object).map_err(|error| to_status(&error))?;
        if target.subresource.is_empty() {
            new.name().clone_into(&mut target.name);
        }
        let injected_error = self.record_call("create", &target).await?;
        if target.subresource == "token" {
            return respond(injected_error, object(&token(&new)));
        }
        if matches!(target.resource.as_str(), "tokenreviews" | "subjectaccessreviews") {
            return respond(injected_error, object(&review(new)));
        }
        if FakeResources::get(self, &target).is_ok() {
            return Err(to_status(&ApiError::already_exists(&target.group, &target.resource, &target.name)));
        }
        respond(injected_error, object(&self.store.put_at(&storage_name(&target), new)))
    }

    async fn update(&self, request: Request<v1::UpdateRequest>) -> RpcResult<ObjectResponse> {
        let request = request.into_inner();
        let target = request.target.unwrap_or_default();
        let injected_error = self.record_call("update", &target).await?;
        let new = decode(request.object).map_err(|error| to_status(&error))?;
        let old = FakeResources::get(self, &target)?;
        check_precondition(&target, new.resource_version(), old.resource_version())?;
        respond(injected_error, object(&self.store.put_at(&storage_name(&target), new)))
    }

    async fn patch(&self, request: Request<v1::PatchRequest>) -> RpcResult<ObjectResponse> {
        let request = request.into_inner();
        let target = request.target.unwrap_or_default();
        let injected_error = self.record_call("patch", &target).await?;
        let patch = decode_value(request.patch).map_err(|error| to_status(&error))?;
        let old = FakeResources::get(self, &target)?;
        let version = patch.pointer("/metadata/resourceVersion").and_then(Value::as_str);
        check_precondition(&target, version.unwrap_or_default(), old.resource_version())?;
        let mut value = old.into_value();
        xebec_json::merge_patch(&mut value, &patch);
        let Value::Object(map) = value else {
            return Err(Status::invalid_argument("the patched value is not an object"));
        };
        respond(injected_error, object(&self.store.put_at(&storage_name(&target), Object::from_map(map))))
    }

    async fn apply(&self, _: Request<v1::ApplyRequest>) -> RpcResult<ObjectResponse> {
        Err(Status::unimplemented("the fake tracks no managers: test against the API server"))
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> RpcResult<ObjectResponse> {
        let request = request.into_inner();
        let target = request.target.unwrap_or_default();
        let injected_error = self.record_call("delete", &target).await?;
        let old = FakeResources::get(self, &target)?;
        check_precondition(&target, &request.precondition_uid, old.uid())?;
        check_precondition(&target, &request.precondition_resource_version, old.resource_version())?;
        let deleted = self.store.remove(&storage_name(&target), &target.namespace, &target.name);
        respond(injected_error, object(&deleted.ok_or_else(|| Status::aborted("deleted twice"))?))
    }

    async fn discover(&self, _: Request<v1::DiscoverRequest>) -> RpcResult<v1::DiscoverResponse> {
        self.record_call("discover", &Target::default()).await?;
        let version = "fake".to_owned();
        Ok(Response::new(v1::DiscoverResponse { resources: Vec::new(), version }))
    }
}

/// Every token is different. None has an expiry.
fn token(request: &Object) -> Object {
    static NEXT_NUMBER: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(1);
    let number = NEXT_NUMBER.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
    let mut token_object = request.clone();
    token_object.set(&["status"], xebec_json::json!({"token": format!("token-{number}")}));
    token_object
}

type EventSender = tokio::sync::mpsc::Sender<Result<WatchEvent, Status>>;

/// Sends events until the receiver is gone.
async fn stream_events(store: Arc<Store>, target: Target, mut from: u64, sender: EventSender) {
    let mut revisions = store.revisions();
    loop {
        revisions.mark_unchanged();
        let events = match store.since(from) {
            Ok(events) => events,
            Err(error) => {
                let _ = sender.send(Err(to_status(&error))).await;
                return;
            }
        };
        for event in events {
            from = event.revision;
            if !matches_target(&event, &target) {
                continue;
            }
            if sender.send(Ok(to_watch_event(&event))).await.is_err() {
                return;
            }
        }
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return },
            () = sender.closed() => return,
        }
    }
}

fn matches_target(event: &LoggedEvent, target: &Target) -> bool {
    event.resource == storage_name(target)
        && (target.namespace.is_empty() || event.object.namespace() == target.namespace)
}

fn to_watch_event(event: &LoggedEvent) -> WatchEvent {
    let kind: Type = event.kind;
    WatchEvent {
        r#type: kind.into(),
        object: Some(encode(&event.object, Encoding::Json)),
        resource_version: event.revision.to_string(),
        ping_seconds: 0,
    }
}

/// The token `valid-NAME` belongs to the user NAME, who may use the subresource NAME.
fn review(mut review: Object) -> Object {
    let user = review.text(&["spec", "token"]).strip_prefix("valid-");
    let allowed =
        review.text(&["spec", "user"]) == review.text(&["spec", "resourceAttributes", "subresource"]);
    let status =
        xebec_json::json!({"authenticated": user.is_some(), "user": {"username": user}, "allowed": allowed});
    review.set(&["status"], status);
    review
}
