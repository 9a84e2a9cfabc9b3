//! [`AuditTrail`]: collects the audit event of one request while the stages run.
//!
//! The last event is written when the last clone is dropped, so a client that disconnects early is
//! logged too.

#![allow(clippy::disallowed_methods, reason = "the schema table lacks the audit event")]

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Body;
use axum::response::Response;
use http::header::USER_AGENT;
use http::request::Parts;
use http_body_util::BodyExt as _;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value, json};
use xebec_state::ObjectEntry;

use super::AuditLog;
use super::policy::{AuditDecision, AuditLevel, AuditStage};
use crate::authentication::request_identity;
use crate::clock::{Clock, rfc3339_micro};
use crate::store::codec;
use crate::{AccessRequest, ApiServerSettings, Patch, RequestContext, User};

const MAX_ANNOTATIONS: usize = 256;
/// Longer texts of clients and webhooks are cut.
const MAX_TEXT_BYTES: usize = 16 * 1024;

/// The audit record of a request. Clones share it. Without an audit log it is empty, and every method
/// does nothing.
#[derive(Clone, Default)]
pub struct AuditTrail(Option<Arc<Mutex<PendingEvent>>>);

struct PendingEvent {
    log: Arc<AuditLog>,
    clock: Arc<dyn Clock>,
    user: User,
    /// Set once it is known what the request asks for.
    decision: Option<AuditDecision>,
    is_long_running: bool,
    event: Object,
}

impl fmt::Debug for AuditTrail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AuditTrail").finish_non_exhaustive()
    }
}

impl AuditTrail {
    /// Starts the trail of a request that has just arrived.
    pub(crate) fn begin(settings: &ApiServerSettings, request: &Parts) -> Self {
        let Some(log) = settings.audit_log.clone() else { return Self::default() };
        let agent = request.headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
        let source = request_identity::peer(&request.extensions).map(|peer| peer.ip());
        let event = Object::from_typed(&json!({
            "apiVersion": "audit.k8s.io/v1",
            "kind": "Event",
            "auditID": settings.ids.uid(),
            "requestURI": truncate(request.uri.path_and_query().map_or("/", |uri| uri.as_str())),
            "requestReceivedTimestamp": rfc3339_micro(settings.clock.now()),
            "sourceIPs": source.as_slice(),
            "user": {},
            "userAgent": truncate(agent.unwrap_or_default()),
        }));
        let clock = settings.clock.clone();
        let user = User::default();
        let pending = PendingEvent { log, clock, user, decision: None, is_long_running: false, event };
        Self(Some(Arc::new(Mutex::new(pending))))
    }

    /// Records the authenticated sender. The policy applies to it, whomever it impersonates.
    pub(crate) fn record_sender(&self, ctx: &RequestContext) {
        let Some(mut pending) = self.lock() else { return };
        pending.event.set(&["auditID"], ctx.audit_id.as_str());
        pending.event.set(&["user"], ctx.user.to_user_info());
        pending.user = ctx.user.clone();
    }

    pub(crate) fn record_impersonation(&self, user: &User) {
        let Some(mut pending) = self.lock() else { return };
        pending.event.set(&["impersonatedUser"], user.to_user_info());
    }

    /// Records what the request asks for, and applies the policy. Only the first call counts.
    pub(crate) fn record_target(&self, request: &AccessRequest<'_>, version: &str) {
        let Some(mut pending) = self.lock() else { return };
        pending.decide(request, version);
    }

    /// Adds an annotation. The first value of a key stays.
    pub fn annotate(&self, key: &str, value: &str) {
        let Some(mut pending) = self.lock() else { return };
        let annotations = pending.event.get(&["annotations"]).and_then(Value::as_object);
        if annotations.is_none_or(|known| known.len() < MAX_ANNOTATIONS && !known.contains_key(key)) {
            pending.event.set(&["annotations", truncate(key)], truncate(value));
        }
    }

    /// Records the result of authorization. Of several checks, the last one counts.
    pub(crate) fn record_authorization(&self, is_allowed: bool) {
        let Some(mut pending) = self.lock() else { return };
        let decision = if is_allowed { "allow" } else { "forbid" };
        pending.event.set(&["annotations", "authorization.k8s.io/decision"], decision);
    }

    pub(crate) fn record_request_object(&self, object: &Object) {
        let Some(mut pending) = self.lock() else { return };
        pending.complete_name(object);
        pending.set_body("requestObject", AuditLevel::Request, || object.clone().into_value());
    }

    pub(crate) fn record_patch(&self, patch: &Patch) {
        let Some(mut pending) = self.lock() else { return };
        pending.set_body("requestObject", AuditLevel::Request, || match patch {
            Patch::Merge(body) | Patch::Json(body) | Patch::Strategic(body) => body.clone(),
        });
    }

    pub(crate) fn record_response_object(&self, object: &Object) {
        let Some(mut pending) = self.lock() else { return };
        pending.complete_name(object);
        pending.set_body("responseObject", AuditLevel::RequestResponse, || object.clone().into_value());
    }

    pub(crate) fn record_stored_response(&self, entry: &ObjectEntry) {
        let Some(mut pending) = self.lock() else { return };
        pending.set_body("responseObject", AuditLevel::RequestResponse, || {
            codec::decode(entry).map(Object::into_value).unwrap_or_default()
        });
    }

    pub(crate) fn record_error(&self, error: &ApiError) {
        let Some(mut pending) = self.lock() else { return };
        let code = error.reason.http_code();
        let reason = error.reason.as_str();
        let message = truncate(&error.message);
        let status =
            json!({"metadata": {}, "status": "Failure", "code": code, "reason": reason, "message": message});
        pending.event.set(&["responseStatus"], status);
    }

    /// Records the status of the response. The body of a long-running request keeps the trail open.
    pub(crate) fn finish(self, response: Response) -> Response {
        let Some(mut pending) = self.lock() else { return response };
        if pending.event.get(&["responseStatus"]).is_none() {
            pending
                .event
                .set(&["responseStatus"], json!({"metadata": {}, "code": response.status().as_u16()}));
        }
        if !pending.is_long_running {
            return response;
        }
        pending.write(AuditStage::ResponseStarted);
        let trail = self.clone();
        response.map(|body| {
            Body::new(body.map_err(move |error| {
                let _open = &trail;
                error
            }))
        })
    }

    fn lock(&self) -> Option<MutexGuard<'_, PendingEvent>> {
        Some(self.0.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl PendingEvent {
    fn decide(&mut self, request: &AccessRequest<'_>, version: &str) {
        if self.decision.is_some() {
            return;
        }
        let decision = self.log.policy.decide(&self.user, request);
        self.event.set(&["level"], json!(decision.level));
        self.event.set(&["verb"], request.verb);
        if request.path.is_empty() {
            self.event.set(&["objectRef"], object_reference(request, version));
        }
        self.is_long_running = request.is_long_running();
        self.decision = Some(decision);
        self.write(AuditStage::RequestReceived);
    }

    /// The path of a create has no name.
    fn complete_name(&mut self, object: &Object) {
        if self.event.text(&["objectRef", "name"]).is_empty() && !object.name().is_empty() {
            self.event.set(&["objectRef", "name"], truncate(object.name()));
        }
    }

    fn set_body(&mut self, field: &str, level: AuditLevel, body: impl FnOnce() -> Value) {
        let Some(decision) = self.decision.as_ref().filter(|decision| decision.level >= level) else {
            return;
        };
        self.event.set(&[field], body());
        if decision.omits_managed_fields {
            self.event.remove(&[field, "metadata", "managedFields"]);
        }
    }

    fn write(&mut self, stage: AuditStage) {
        let Some(decision) = &self.decision else { return };
        if decision.level != AuditLevel::None && !decision.omitted_stages.contains(&stage) {
            self.event.set(&["stage"], json!(stage));
            self.event.set(&["stageTimestamp"], rfc3339_micro(self.clock.now()));
            self.log.writer.append(self.user.tenant(), self.event.to_json());
        }
    }
}

impl Drop for PendingEvent {
    fn drop(&mut self) {
        // A gRPC call that named no resource counts as a request for the path of its method.
        let method = self.event.text(&["requestURI"]).to_owned();
        self.decide(&AccessRequest::for_path("post", &method), "");
        self.write(if std::thread::panicking() { AuditStage::Panic } else { AuditStage::ResponseComplete });
    }
}

fn object_reference(request: &AccessRequest<'_>, version: &str) -> Map {
    let (resource, subresource) = request.resource.split_once('/').unwrap_or((request.resource, ""));
    let fields = [
        ("apiGroup", request.group),
        ("apiVersion", version),
        ("resource", resource),
        ("subresource", subresource),
        ("namespace", request.namespace),
        ("name", request.name),
    ];
    let fields = fields.into_iter().filter(|(_, text)| !text.is_empty());
    fields.map(|(field, text)| (field.to_owned(), truncate(text).into())).collect()
}

fn truncate(text: &str) -> &str {
    &text[..text.floor_char_boundary(MAX_TEXT_BYTES)]
}
