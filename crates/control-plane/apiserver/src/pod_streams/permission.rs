//! Ends a stream when its user loses the permission for it or the credentials are revoked. The last
//! message is the refusal.

use std::sync::Arc;

use futures::future::{BoxFuture, Shared};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;

use crate::pipeline::refused;
use crate::verbs::PERMISSION_CHECK_INTERVAL;
use crate::{AccessRequest, ApiServer, RequestContext};

/// Completes with the refusal when the user loses the permission for a stream. Both directions of the
/// stream wait for it.
pub(super) type PermissionLost = Shared<BoxFuture<'static, ApiError>>;

/// Monitors the permission for a stream that was just authorized, by this master's own state.
pub(super) fn watch_permission(
    server: &ApiServer,
    ctx: &RequestContext,
    verb: &'static str,
    pod: &Object,
    subresource: &str,
) -> PermissionLost {
    let revoked = server.authentication().credentials_revoked(ctx);
    let authorizer = server.authorizer().clone();
    let store = Arc::clone(server.store());
    let ctx = ctx.clone();
    let resource = format!("pods/{subresource}");
    let [namespace, name] = [pod.namespace(), pod.name()].map(str::to_owned);
    let forbidden = async move {
        let attributes = AccessRequest::new(verb, "", &resource, &namespace, &name);
        loop {
            tokio::time::sleep(PERMISSION_CHECK_INTERVAL).await;
            if !authorizer.allows(&store.state(), &ctx.user, &attributes) {
                return refused(&ctx, &attributes);
            }
        }
    };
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
