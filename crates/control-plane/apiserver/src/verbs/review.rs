//! Reviews: kinds that are created to ask a question and are never stored. The response is the
//! review with its `status`.

mod access;
mod rules;
mod token;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object;

use super::method_not_allowed;
use crate::object_rules::size;
use crate::pipeline::decode;
use crate::{ApiServer, RequestContext, Target};

impl ApiServer {
    /// Answers a review from a state that includes all acknowledged writes.
    pub(super) async fn review(
        &self,
        ctx: &RequestContext,
        target: &Target,
        mut review: Object,
    ) -> Result<Object, ApiError> {
        decode::run(ctx, &mut review, target, decode::BodyKind::Whole)?;
        size::check_unstored(&review)?;
        self.store().barrier().await?;
        let state = self.state();
        let status = match target.row.kind() {
            "SelfSubjectReview" => json!({"userInfo": ctx.user.to_user_info()}),
            "SelfSubjectAccessReview" => access::evaluate(self.authorizer(), &state, &ctx.user, &review)?,
            "SubjectAccessReview" | "LocalSubjectAccessReview" => {
                let user = access::subject(target, &review)?;
                access::evaluate(self.authorizer(), &state, &user, &review)?
            }
            "SelfSubjectRulesReview" => rules::evaluate(self.authorizer(), &state, &ctx.user, &review)?,
            "TokenReview" => Box::pin(token::evaluate(self.authentication(), &state, &review)).await?,
            _ => return Err(method_not_allowed(target, "create")),
        };
        object::STATUS.set(&mut review, status);
        Ok(review)
    }
}
