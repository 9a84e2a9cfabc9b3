//! Get: a linearizable read of one object.

use xebec_api::error::ApiError;
use xebec_api::object::Object;

use super::{method_not_allowed, read_converted, scale, stored_form};
use crate::pipeline::Selectors;
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Reads an object, or its subresource `status` (which is the complete object) or `scale`.
    ///
    /// # Errors
    /// [`ApiError`]; `NotFound` if it does not exist.
    pub async fn get(&self, ctx: &RequestContext, target: &Target) -> Result<Object, ApiError> {
        let handler = async {
            target.check_scope(true)?;
            target.check_name()?;
            self.barrier().await?;
            let object = read_converted(self, &self.state(), &target.stored()).await?;
            match target.subresource.as_str() {
                "" | "status" | "approval" => Ok(stored_form::decode(target, object)),
                "scale" => Ok(scale::from_object(&target.row, &object)),
                _ => Err(method_not_allowed(target, "get")),
            }
        };
        self.run(ctx, Verb::Get, target, Selectors::default(), handler).await
    }
}
