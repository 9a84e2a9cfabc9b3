//! Ends a stream when its user loses the permission for it, as soon as a watch would end. The last
//! message is the refusal.

use std::sync::Arc;

use futures::future::{BoxFuture, Shared};
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use xebec_api::error::ApiError;
use xebec_api::object::Object;

use crate::authentication::{is_account_gone, unauthorized};
use crate::pipeline::refused;
use crate::verbs::CHECK_RIGHT_EVERY;
use crate::{AccessRequest, ApiServer, Authorizer, RequestContext, Store};

/// Completes with the refusal when the user loses the permission for a stream. Both directions of the
/// stream wait for it.
pub(super) type LostRight = Shared<BoxFuture<'static, ApiError>>;

struct StreamRight {
    authorizer: Authorizer,
    store: Arc<dyn Store>,
    ctx: RequestContext,
    verb: &'static str,
    resource: String,
    namespace: String,
    pod: String,
}

impl StreamRight {
    /// The refusal that the stream would get now, by this master's own state.
    fn refusal(&self) -> Option<ApiError> {
        let (state, user) = (self.store.state(), &self.ctx.user);
        if is_account_gone(user, &state) {
            return Some(unauthorized("the bearer token's ServiceAccount or pod is gone"));
        }
        let attributes = AccessRequest::new(self.verb, "", &self.resource, &self.namespace, &self.pod);
        let allowed = self.authorizer.allows(&state, user, &attributes);
        (!allowed).then(|| refused(&self.ctx, &attributes))
    }
}

impl ApiServer {
    /// Monitors the permission for a stream that was just authorised.
    pub(super) fn watch_permission(
        &self,
        ctx: &RequestContext,
        verb: &'static str,
        pod: &Object,
        subresource: &str,
    ) -> LostRight {
        let right = StreamRight {
            authorizer: self.authorizer().clone(),
            store: Arc::clone(self.store()),
            ctx: ctx.clone(),
            verb,
            resource: format!("pods/{subresource}"),
            namespace: pod.namespace().to_owned(),
            pod: pod.name().to_owned(),
        };
        let lost = async move {
            loop {
                tokio::time::sleep(CHECK_RIGHT_EVERY).await;
                if let Some(refusal) = right.refusal() {
                    return refusal;
                }
            }
        };
        lost.boxed().shared()
    }
}

type ResponseStream<T> = BoxStream<'static, Result<T, ApiError>>;

/// The responses until the permission is lost, then the refusal. Dropping them ends the stream on the
/// node.
pub(super) fn responses_until<T: Send + 'static>(
    lost: LostRight,
    answers: ResponseStream<T>,
) -> ResponseStream<T> {
    let next = |state: Option<(ResponseStream<T>, LostRight)>| async move {
        let (mut answers, mut lost) = state?;
        tokio::select! {
            biased;
            refusal = &mut lost => Some((Err(refusal), None)),
            answer = answers.next() => answer.map(|answer| (answer, Some((answers, lost)))),
        }
    };
    futures::stream::unfold(Some((answers, lost)), next).boxed()
}

/// The user's input until the permission is lost, even if nobody reads the responses.
pub(super) fn input_until<M: Send + 'static>(
    lost: &LostRight,
    input: BoxStream<'static, M>,
) -> BoxStream<'static, M> {
    input.take_until(lost.clone()).boxed()
}
