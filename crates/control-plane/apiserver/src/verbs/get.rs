//! Get: a linearizable read of one object.

use std::sync::Arc;

use futures::future::BoxFuture;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_state::{ObjectEntry, State};
use xebec_validation::object_part::ObjectPart;

use super::{method_not_allowed, read_lossy, scale, stored_form};
use crate::pipeline::{Selectors, attributes, refused};
use crate::selection::object_scan::{convert_entries, needing_conversion};
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Reads an object or its `scale`. Other subresources, such as `status`, show the complete object.
    ///
    /// # Errors
    /// [`ApiError`]; `NotFound` if it does not exist.
    pub fn get<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        Box::pin(async move {
            let handler = async {
                let state = self.prepare_get(ctx, target).await?;
                let stored = target.stored();
                let object = read_lossy(ctx, &state, &stored)?;
                let object = self.served_kinds().convert_one(&stored.row, object).await?;
                match target.part() {
                    None | Some(ObjectPart::Finalize) => Err(method_not_allowed(target, "get")),
                    Some(ObjectPart::Scale) => Ok(scale::from_object(&target.row, &object)),
                    Some(_) => Ok(stored_form::decode(target, object)),
                }
            };
            self.run(ctx, Verb::Get, target, Selectors::default(), handler).await
        })
    }

    /// Like [`ApiServer::get`] without a subresource, but the object stays bytes, which it shares with the state.
    pub(crate) async fn get_stored(
        &self,
        ctx: &RequestContext,
        target: &Target,
    ) -> Result<ObjectEntry, ApiError> {
        let handler = async {
            let state = self.prepare_get(ctx, target).await?;
            let stored = target.stored();
            let mut entry = state.get(&stored.key()).cloned().ok_or_else(|| stored.not_found())?;
            let mut foreign = needing_conversion(&target.row, std::iter::once(&mut entry));
            convert_entries(self.served_kinds(), &target.row, &mut foreign).await?;
            Ok(entry)
        };
        self.run(ctx, Verb::Get, target, Selectors::default(), handler).await
    }

    async fn prepare_get(&self, ctx: &RequestContext, target: &Target) -> Result<Arc<State>, ApiError> {
        target.check_scope(true)?;
        target.check_name()?;
        self.store().barrier().await?;
        let state = self.state();
        // A node may ask for any pod that does not exist. Another node's pod may have arrived with the barrier.
        if ctx.user.node().is_some() && target.row.built_in_kind() == Some("Pod") {
            let resource = target.resource();
            let request = attributes(Verb::Get.as_str(), target, &resource, Selectors::default());
            if !self.authorizer().allows(&state, &ctx.user, &request) {
                return Err(refused(ctx, &request));
            }
        }
        Ok(state)
    }
}
