//! Create: stores a new object under an unused name, in a namespace that is not terminating.

use std::future::ready;

use futures::future::BoxFuture;
use xebec_admission::Operation;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_history::{SECRETS, sealed_secrets};
use xebec_kinds::resource_table;
use xebec_model::object;
use xebec_state::Precondition;

use super::{allocate, bind, method_not_allowed, require_active_namespace, store_object, stored_form};
use crate::object_rules::managed_fields::FieldOwners;
use crate::object_rules::metadata::{self, NewIdentity};
use crate::object_rules::size;
use crate::pipeline::{self, AdmissionContext, ReceivedBody, Selectors, WriteDecision, WriteRequest, decode};
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Creates an object in a collection (`target.name` may be empty), or through the subresources
    /// `binding`, `eviction` and `token`.
    ///
    /// # Errors
    /// [`ApiError`]; `AlreadyExists` if the name is taken.
    pub fn create<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        object: Object,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        Box::pin(self.create_from(
            ctx,
            target,
            Box::pin(ready(Ok(ReceivedBody::object(false, || Ok(object))))),
        ))
    }

    /// Like [`ApiServer::create`], with a body that is received and decoded after authorization.
    pub(crate) async fn create_from<'b>(
        &self,
        ctx: &RequestContext,
        target: &Target,
        body: BoxFuture<'_, Result<ReceivedBody<'b, Object>, ApiError>>,
    ) -> Result<Object, ApiError> {
        let body = async {
            target.check_scope(true)?;
            body.await
        };
        let handler = move |mut object: Object| async move {
            ctx.audit.record_request_object(&object);
            // The collection `bindings` is the older path to the subresource, and gets the same admission.
            let bound_pod = (target.row.built_in_kind() == Some("Binding"))
                .then(|| bind::subresource_of(&target.namespace, object.name()));
            let target = bound_pod.as_ref().unwrap_or(target);
            if resource_table::subresource_kind(&target.subresource).is_some() {
                let check = |body: &mut Object| check_subresource_body(ctx, target, body);
                check(&mut object)?;
                self.admission_control()
                    .admit_unstored(ctx, target, Operation::Create, &mut object, &check)
                    .await?;
            }
            match target.subresource.as_str() {
                "" if resource_table::is_review(&target.row) => self.review(ctx, target, object).await,
                "" => self.create_object(ctx, target, object).await,
                "binding" => self.create_binding(ctx, target, &object).await,
                "eviction" => self.create_eviction(ctx, target, &object).await,
                "token" => self.create_token(ctx, target, &object).await,
                _ => Err(method_not_allowed(target, "create")),
            }
        };
        // As in Kubernetes, RBAC's resourceNames do not apply to names in bodies.
        self.run_with_body(ctx, Verb::Create, target, Selectors::default(), body, handler).await
    }

    async fn create_object(
        &self,
        ctx: &RequestContext,
        requested: &Target,
        mut object: Object,
    ) -> Result<Object, ApiError> {
        decode::run(ctx, &mut object, requested, decode::BodyKind::Whole)?;
        let is_undo = requested.row.storage_name() == SECRETS && sealed_secrets::is_stand_in(&object);
        if is_undo {
            object = Box::pin(self.open_deleted_secret(ctx, requested, &object)).await?;
        }
        let object = &stored_form::encode(requested, object, None)?;
        let target = &Target { name: object.name().to_owned(), ..requested.clone() };
        let identity = &NewIdentity::generate(&*self.settings().ids, object);
        let write = &WriteRequest::new(self.admission_control(), ctx, target);
        let created = self.proposer().commit(ctx, |state| async move {
            let admission = write.on(&state);
            decide(&admission, object.clone(), identity, FieldOwners::Compared).await
        });
        let created = stored_form::decode(requested, created.await?);
        Ok(if is_undo { sealed_secrets::without_opened_values(created) } else { created })
    }
}

/// Stage 4 for objects that are created through a subresource.
fn check_subresource_body(ctx: &RequestContext, target: &Target, body: &mut Object) -> Result<(), ApiError> {
    let Some(row) = resource_table::subresource_kind(&target.subresource) else { return Ok(()) };
    // Both versions are the same kind. Kubernetes accepts the old one permanently.
    if body.api_version() == "policy/v1beta1" && row.kind() == "Eviction" {
        object::API_VERSION.set(body, row.api_version());
    }
    // The status is part of the response. Clients may send one (client-go sends an empty one),
    // which is ignored.
    object::STATUS.remove(body);
    let own = Target { row: row.clone(), ..target.clone() }.subresource("");
    decode::run(ctx, body, &own, decode::BodyKind::Whole)?;
    size::check_unstored(body)
}

/// Decides the transaction that stores the new object.
pub(super) async fn decide(
    admission: &AdmissionContext<'_>,
    mut object: Object,
    identity: &NewIdentity,
    owners: FieldOwners,
) -> Result<WriteDecision<Object>, ApiError> {
    size::check_sent(admission, &object, None)?;
    let is_apply = owners.is_applied();
    let namespace = require_active_namespace(admission.state, admission.target)?;
    let has_version = !object.resource_version().is_empty();
    metadata::on_create(admission, &mut object, identity);
    owners.record(admission, &mut object, None).await;
    pipeline::admit(admission, &mut object, None).await?;
    // As in Kubernetes, a refusal by admission comes first, and a dry run ends before this check.
    if has_version && !admission.ctx.dry_run {
        return Err(bad_request("resourceVersion should not be set on objects to be created"));
    }
    let row = &admission.target.row;
    let target = Target::object(row, &admission.target.namespace, object.name());
    if admission.state.get(&target.key()).is_some() {
        return Err(ApiError::already_exists(row.group(), row.plural(), &target.name));
    }
    let mut extra = allocate(admission, None, Some(&mut object))?;
    extra.preconditions.extend(namespace);
    size::fit_stored(admission, &mut object, None, is_apply)?;
    store_object(admission, target.key(), object, Precondition::Absent(target.key()), extra).await
}

impl ApiServer {
    /// Creates an object unless its name is taken. A master does this at bootstrap with
    /// [`crate::system_objects::all`], so no webhook or policy is asked.
    ///
    /// # Errors
    /// [`ApiError`], but never `AlreadyExists`.
    pub fn apply_missing<'a>(
        &'a self,
        ctx: &'a RequestContext,
        object: Object,
    ) -> BoxFuture<'a, Result<(), ApiError>> {
        Box::pin(async move {
            let target = Target::from_object(&object)?;
            let ctx = &RequestContext { is_internal: true, ..ctx.clone() };
            match self.create(ctx, &target, object).await {
                Err(error) if error.reason != Reason::AlreadyExists => Err(error),
                _ => Ok(()),
            }
        })
    }
}
