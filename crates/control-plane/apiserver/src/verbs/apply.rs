//! Server-side apply: merges a configuration into the stored object, or creates the object from it.
//!
//! The merge happens in the version of the request. Its result then takes the way of any create or
//! update. An apply is authorized as a patch, and also as a create if it is one.

use futures::future::BoxFuture;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apply::WriteScope;
use xebec_model::object::METADATA;
use xebec_model::object::metadata::MANAGED_FIELDS;
use xebec_model::scale::spec::REPLICAS;

use super::written_object::WrittenObject;
use super::{create, method_not_allowed, read_converted, scale, stored_form, subresource, update};
use crate::object_rules::managed_fields::{FieldOwners, WrittenKind};
use crate::object_rules::metadata::NewIdentity;
use crate::object_rules::{depth, size};
use crate::pipeline::decode::{self, BodyKind};
use crate::pipeline::{
    AccessControl, AdmissionContext, ReceivedBody, Selectors, WriteDecision, WriteRequest,
};
use crate::request::option_parsing;
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Applies a configuration for the context's manager, which takes the fields that others own.
    ///
    /// # Errors
    /// As for a create or an update.
    pub fn force_apply<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        configuration: Object,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        Box::pin(async move {
            let body = std::future::ready(Ok(ReceivedBody::object(false, || Ok(configuration))));
            Ok(self.apply_from(ctx, target, true, Box::pin(body)).await?.object)
        })
    }

    /// Applies the configuration in `body` for the context's manager, which the client must have named.
    /// With `force`, the manager takes the fields that others own.
    pub(crate) async fn apply_from<'b>(
        &self,
        ctx: &RequestContext,
        target: &Target,
        force: bool,
        body: BoxFuture<'_, Result<ReceivedBody<'b, Object>, ApiError>>,
    ) -> Result<WrittenObject, ApiError> {
        let body = async {
            target.check_scope(true)?;
            target.check_name()?;
            if ctx.field_manager.is_empty() {
                return Err(option_parsing::invalid(
                    "fieldManager",
                    "Required value: is required for apply patch",
                ));
            }
            body.await
        };
        let handler = move |body| Box::pin(self.apply_configuration(ctx, target, force, body));
        self.run_with_body(ctx, Verb::Patch, target, Selectors::default(), body, handler).await
    }

    async fn apply_configuration(
        &self,
        ctx: &RequestContext,
        target: &Target,
        force: bool,
        body: Object,
    ) -> Result<WrittenObject, ApiError> {
        ctx.audit.record_request_object(&body);
        let part = target.part().ok_or_else(|| method_not_allowed(target, "patch"))?;
        let scope = subresource::write_scope(&target.row, part);
        let configuration = read_configuration(target, body)?;
        let identity = NewIdentity::generate(&*self.settings().ids, &configuration);
        let request =
            &ApplyRequest { access: self.access_control(), target, configuration, scope, force, identity };
        let write = &WriteRequest::new(self.admission_control(), ctx, target);
        let decide = |state| async move { request.decide(&write.on(&state)).await };
        let applied = self.proposer().commit(ctx, decide).await?;
        Ok(WrittenObject { object: stored_form::decode(target, applied.object), ..applied })
    }
}

/// The configuration of the object that a body stands for.
fn read_configuration(target: &Target, mut body: Object) -> Result<Object, ApiError> {
    depth::check(&body)?;
    if body.api_version().is_empty() || body.kind().is_empty() {
        return Err(bad_request("invalid object type: an applied configuration needs apiVersion and kind"));
    }
    if target.subresource != "scale" {
        decode::check_identity(&mut body, target)?;
        return Ok(body);
    }
    // The replicas of a Scale are those of its object, and have the same owners.
    scale::check(&mut body, target)?;
    let mut parent = Object::default();
    if REPLICAS.is_set(&body) {
        parent = scale::apply(&target.row, &parent, &body);
    }
    METADATA.set(&mut parent, METADATA.remove(&mut body).unwrap_or_default());
    Ok(parent)
}

/// What stays the same when an apply is decided again.
struct ApplyRequest<'a> {
    access: AccessControl<'a>,
    /// The target in the version of the request.
    target: &'a Target,
    configuration: Object,
    scope: WriteScope,
    force: bool,
    identity: NewIdentity,
}

impl ApplyRequest<'_> {
    async fn decide(
        &self,
        admission: &AdmissionContext<'_>,
    ) -> Result<WriteDecision<WrittenObject>, ApiError> {
        let is_created =
            self.target.subresource.is_empty() && admission.state.get(&admission.target.key()).is_none();
        let decision = if is_created { self.create(admission).await } else { self.update(admission).await };
        Ok(WrittenObject::from_decision(decision?, is_created))
    }

    async fn create(&self, admission: &AdmissionContext<'_>) -> Result<WriteDecision<Object>, ApiError> {
        self.access.authorize_request(admission.ctx, Verb::Create, self.target, Selectors::default()).await?;
        let uid = self.configuration.uid();
        if !uid.is_empty() {
            return Err(self.target.conflict(&format!(
                "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            )));
        }
        let (new, owners) = self.merge(admission, None).await?;
        create::decide(admission, new, &self.identity, owners).await
    }

    async fn update(&self, admission: &AdmissionContext<'_>) -> Result<WriteDecision<Object>, ApiError> {
        let old = read_converted(admission.kinds, admission.state, admission.target).await?;
        let (new, owners) = self.merge(admission, Some(&old)).await?;
        update::decide(admission, update::response(admission, new), &old, owners).await
    }

    /// The merged object in its stored form, and its owners.
    async fn merge(
        &self,
        admission: &AdmissionContext<'_>,
        old: Option<&Object>,
    ) -> Result<(Object, FieldOwners), ApiError> {
        size::check_sent(admission, &self.configuration, old)?;
        let live = old.map(|old| stored_form::decode(self.target, old.clone()));
        let kind = WrittenKind::new(admission, &self.target.row, &self.scope);
        let mut new = kind.manager().apply(live, &self.configuration, self.force).await?;
        decode::run(admission.ctx, &mut new, self.target, BodyKind::Patch)?;
        let owners = FieldOwners::Applied(MANAGED_FIELDS.remove(&mut new));
        Ok((stored_form::encode(self.target, new, old)?, owners))
    }
}
