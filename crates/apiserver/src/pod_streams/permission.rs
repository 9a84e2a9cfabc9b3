//! Ends a stream when its user loses the permission for it or the credentials are revoked. The last
//! message is the refusal.

use std::sync::Arc;

use futures::future::{BoxFuture, Shared};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use xebec_api::error::ApiError;
use xebec_api::object::Object;

use crate::pipeline::refused;
use crate::verbs::PERMISSION_CHECK_INTERVAL;
use crate::{AccessRequest, ApiServer, Authorizer, RequestContext, Store};

/// Completes with the refusal when the user loses the permission for a stream. Both directions of the
/// stream wait for it.
pub(super) type PermissionLost = Shared<BoxFuture<'static, ApiError>>;

struct StreamPermission {
    authorizer: Authorizer,
    store: Arc<dyn Store>,
    ctx: RequestContext,
    verb: &'static str,
    resource: String,
    namespace: String,
    pod: String,
}

impl StreamPermission {
    /// The refusal that the stream would get now, by this master's own state.
    fn refusal(&self) -> Option<ApiError> {
        let (state, user) = (self.store.state(), &self.ctx.user);
        let attributes = AccessRequest::new(self.verb, "", &self.resource, &self.namespace, &self.pod);
        let allowed = self.authorizer.allows(&state, user, &attributes);
        (!allowed).then(|| refused(&self.ctx, &attributes))
    }
}

/// Monitors the permission for a stream that was just authorized.
pub(super) fn watch_permission(
    server: &ApiServer,
    ctx: &RequestContext,
    verb: &'static str,
    pod: &Object,
    subresource: &str,
) -> PermissionLost {
    let permission = StreamPermission {
        authorizer: server.authorizer().clone(),
        store: Arc::clone(server.store()),
        ctx: ctx.clone(),
        verb,
        resource: format!("pods/{subresource}"),
        namespace: pod.namespace().to_owned(),
        pod: pod.name().to_owned(),
    };
    let forbidden = async move {
        loop {
            tokio::time::sleep(PERMISSION_CHECK_INTERVAL).await;
            if let Some(refusal) = permission.refusal() {
                return refusal;
            }
        }
    };
    let revoked = server.authentication().credentials_revoked(ctx);
    let lost = async move {
        tokio::select! {
            refusal = revoked => refusal,
            refusal = forbidden => refusal,
        }
    };
    lost.boxed().shared()
}

type ResponseStream<T> = BoxStream<'static, Result<T, ApiError>>;

/// The responses until the permission is lost, then the refusal. Dropping them ends the stream on the
/// node.
pub(super) fn responses_until<T: Send + 'static>(
    lost: PermissionLost,
    responses: ResponseStream<T>,
) -> ResponseStream<T> {
    let next = |state: Option<(ResponseStream<T>, PermissionLost)>| async move {
        let (mut responses, mut lost) = state?;
        tokio::select! {
            biased;
            refusal = &mut lost => Some((Err(refusal), None)),
            response = responses.next() => response.map(|response| (response, Some((responses, lost)))),
        }
    };
    futures::stream::unfold(Some((responses, lost)), next).boxed()
}

/// The user's input until the permission is lost, even if nobody reads the responses.
pub(super) fn input_until<M: Send + 'static>(
    lost: &PermissionLost,
    input: BoxStream<'static, M>,
) -> BoxStream<'static, M> {
    input.take_until(lost.clone()).boxed()
}
