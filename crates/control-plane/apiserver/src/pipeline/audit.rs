//! Stage 10: logs one line per request: user, verb, object and result. Internal errors are logged
//! as warnings. Bodies are never logged.

use xebec_apimachinery::error::{ApiError, Reason};

use crate::{RequestContext, Target, Verb};

/// Logs the result of a request.
pub(crate) fn record(ctx: &RequestContext, verb: Verb, target: &Target, error: Option<&ApiError>) {
    let user = &ctx.user.name;
    let audit_id = &ctx.audit_id;
    let verb = verb.as_str();
    error.inspect(|error| ctx.audit.record_error(error));
    match error {
        Some(error) if is_server_error(error.reason) => {
            tracing::warn!(audit_id, user, verb, ?target, %error, "request failed");
        }
        Some(error) => {
            tracing::debug!(audit_id, user, verb, ?target, reason = error.reason.as_str(), "request refused");
        }
        None => tracing::debug!(audit_id, user, verb, ?target, "request done"),
    }
}

fn is_server_error(reason: Reason) -> bool {
    matches!(reason, Reason::InternalError | Reason::ServiceUnavailable | Reason::Timeout)
}
