//! Reviews: kinds that are created to ask a question and are never stored. The response is the
//! review with its `status`.

mod access;
mod rules;
mod token;

use serde_json::{Value, json};
use xebec_api::error::ApiError;
use xebec_api::object::Object;

use super::method_not_allowed;
use crate::pipeline::decode;
use crate::{ApiServer, RequestContext, Target, User};

impl ApiServer {
    /// Answers a review from a state that includes all acknowledged writes.
    pub(super) async fn review(
        &self,
        ctx: &RequestContext,
        target: &Target,
        mut review: Object,
    ) -> Result<Object, ApiError> {
        decode::run(ctx, &mut review, target, decode::BodyKind::Whole)?;
        self.barrier().await?;
        let state = self.state();
        let status = match target.row.kind() {
            "SelfSubjectReview" => json!({"userInfo": user_info(&ctx.user)}),
            "SelfSubjectAccessReview" => access::evaluate(self, &state, &ctx.user, &review)?,
            "SubjectAccessReview" | "LocalSubjectAccessReview" => {
                let user = access::subject(target, &review)?;
                access::evaluate(self, &state, &user, &review)?
            }
            "SelfSubjectRulesReview" => rules::evaluate(self, &state, &ctx.user, &review)?,
            "TokenReview" => token::evaluate(self, &state, &review)?,
            _ => return Err(method_not_allowed(target, "create")),
        };
        review.set(&["status"], status);
        Ok(review)
    }
}

/// A user as a `UserInfo` of `authentication.k8s.io`.
fn user_info(user: &User) -> Value {
    let mut info = json!({"username": user.name, "groups": user.groups});
    if !user.uid.is_empty() {
        info["uid"] = user.uid.as_str().into();
    }
    if !user.extra.is_empty() {
        info["extra"] = json!(user.extra);
    }
    info
}
