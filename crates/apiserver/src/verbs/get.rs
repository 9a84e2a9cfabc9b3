//! Get: a linearizable read of one object.

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_kinds::object_part::ObjectPart;

use super::{method_not_allowed, read_converted, scale, stored_form};
use crate::pipeline::Selectors;
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Reads an object or its `scale`. Other subresources, such as `status`, show the complete object.
    ///
    /// # Errors
    /// [`ApiError`]; `NotFound` if it does not exist.
    pub async fn get(&self, ctx: &RequestContext, target: &Target) -> Result<Object, ApiError> {
        let handler = async {
            target.check_scope(true)?;
            target.check_name()?;
            self.store().barrier().await?;
            let object = read_converted(self.served_kinds(), &self.state(), &target.stored()).await?;
            match target.part() {
                None | Some(ObjectPart::Finalize) => Err(method_not_allowed(target, "get")),
                Some(ObjectPart::Scale) => Ok(scale::from_object(&target.row, &object)),
                Some(_) => Ok(stored_form::decode(target, object)),
            }
        };
        self.run(ctx, Verb::Get, target, Selectors::default(), handler).await
    }
}
