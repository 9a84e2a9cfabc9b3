//! Authenticates every gRPC call before any of its message is read.
//!
//! An unauthenticated client therefore cannot fill a master's memory. Health checks and joins need
//! no identity: their messages are small, have a deadline, and only a few run at once.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use http::request::Parts;
use tonic::{Code, Status};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_rpc::CLIENT_STREAMING;
use xebec_transport::error::{from_status, to_status};

use super::anonymous_calls::AnonymousCalls;
use super::awaited_message::{AwaitedMessage, MessageLimits};
use super::identity::timeout;
use crate::audit::AuditTrail;
use crate::authentication::impersonation;
use crate::authentication::request_identity;
use crate::open_requests::LazyAnswer;
use crate::{ApiServer, RequestContext, Verb};

/// Methods without authentication. A node that joins has no identity yet; its message contains a token.
const ANONYMOUS: [&str; 4] = [
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
    "/xebec.v1.Cluster/JoinMaster",
    "/xebec.v1.Nodes/Join",
];
/// A reflection method. It has a request stream and is implemented by tonic.
const REFLECTION: &str = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
/// Methods that nodes call for themselves. Impersonation is not allowed here, as they issue
/// certificates and sessions.
const NODES_SERVICE_PREFIX: &str = "/xebec.v1.Nodes/";

/// The maximum size of an unauthenticated message. Certificate requests with a token need a tenth of
/// it.
const ANONYMOUS_BYTES: usize = 64 * 1024;
/// The time in which an unauthenticated message must arrive.
const ANONYMOUS_TIME: Duration = Duration::from_secs(5);
/// The maximum size of a user's message: tonic's limit plus the prefix.
const USER_BYTES: usize = 4 * 1024 * 1024 + 5;
/// The time in which a user's message must arrive.
const USER_TIME: Duration = Duration::from_secs(30);

/// Every user may call this method, and each two bytes of its message can become a string.
const DISCOVER: &str = "/xebec.v1.Resources/Discover";
const DISCOVER_BYTES: usize = 256 << 10;

/// How the names of methods that change nothing begin.
const READING_VERBS: [&str; 6] = ["Discover", "Get", "List", "Logs", "Plan", "Watch"];

struct CallGate {
    server: Arc<ApiServer>,
    anonymous: AnonymousCalls,
}

/// Adds the gate to all methods of a router. The methods get the caller's [`RequestContext`] from
/// [`super::authenticate`].
pub fn guard(router: Router, server: Arc<ApiServer>) -> Router {
    let gate = CallGate { server, anonymous: AnonymousCalls::default() };
    router.layer(from_fn_with_state(Arc::new(gate), admit))
}

async fn admit(State(gate): State<Arc<CallGate>>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    let audit = AuditTrail::begin(gate.server.settings(), &parts);
    let anonymous = ANONYMOUS.into_iter().find(|method| *method == parts.uri.path());
    let served = match anonymous {
        Some(method) => gate.serve_anonymous(method, parts, body, next).await,
        None => gate.serve_user(parts, body, &audit, next).await,
    };
    let response = served.unwrap_or_else(|error| to_status(&error).into_http());
    if let Some(status) =
        Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok)
    {
        audit.record_error(&from_status(&status));
    }
    audit.finish(response)
}

impl CallGate {
    async fn serve_anonymous(
        &self,
        method: &'static str,
        parts: Parts,
        body: Body,
        next: Next,
    ) -> Result<Response, ApiError> {
        let source = request_identity::peer(&parts.extensions).map(|address| address.ip());
        let call = self.anonymous.begin(method, source)?;
        let limits = MessageLimits { bytes: ANONYMOUS_BYTES, time: ANONYMOUS_TIME };
        let body = AwaitedMessage::whole(body, limits, None);
        Ok(call.hold_during_response(next.run(Request::from_parts(parts, Body::new(body))).await))
    }

    async fn serve_user(
        &self,
        mut parts: Parts,
        body: Body,
        audit: &AuditTrail,
        next: Next,
    ) -> Result<Response, ApiError> {
        let path = parts.uri.path();
        let headers = &parts.headers;
        let authentication = self.server.authentication();
        let access = self.server.access_control();
        let context = request_identity::identify(
            authentication,
            access,
            &parts.extensions,
            headers,
            timeout(headers),
            audit,
        )
        .await?;
        if path.starts_with(NODES_SERVICE_PREFIX) && impersonation::is_requested(headers) {
            return Err(ApiError::new(
                Reason::Forbidden,
                "node agents cannot be impersonated: use the node's certificate",
            ));
        }
        let open = self.server.open_requests().open(&context.user, is_read(path))?;
        let is_reflection = path == REFLECTION;
        // The sender holds a slot until the message has arrived.
        let slot = self.server.user_slots().acquire_body_slot(&context, Verb::Create).await?;
        let bytes = if path == DISCOVER { DISCOVER_BYTES } else { USER_BYTES };
        let limits = MessageLimits { bytes, time: USER_TIME.min(context.timeout / 10 * 9) };
        let body = if is_reflection || CLIENT_STREAMING.contains(&path) {
            AwaitedMessage::first(body, limits, slot)
        } else {
            AwaitedMessage::whole(body, limits, slot)
        };
        parts.extensions.insert::<RequestContext>(context);
        let mut response = next.run(Request::from_parts(parts, Body::new(body))).await;
        if is_reflection {
            response.extensions_mut().insert(LazyAnswer::Stream);
        }
        open.count_answer(response)
    }
}

fn is_read(path: &str) -> bool {
    let (service, method) = path.rsplit_once('/').unwrap_or_default();
    service == "/xebec.v1.Metrics" || READING_VERBS.iter().any(|verb| method.starts_with(verb))
}
