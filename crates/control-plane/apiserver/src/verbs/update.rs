//! Update: replaces an object, or one part of it through a subresource. All changes to stored
//! objects go through [`decide`].

use std::future::ready;

use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::object;
use xebec_state::Precondition;
use xebec_validation::object_part::ObjectPart;
use xebec_validation::preparation;

use super::{
    WrittenObject, allocate, create, method_not_allowed, read_converted, remove_object, revision, scale,
    store_object, stored_form, subresource,
};
use crate::object_rules::allocation::Allocation;
use crate::object_rules::managed_fields::FieldOwners;
use crate::object_rules::metadata::NewIdentity;
use crate::object_rules::{metadata, size};
use crate::pipeline::decode::BodyKind;
use crate::pipeline::{
    self, AdmissionContext, DynamicAdmission, ReceivedBody, Selectors, WriteDecision, WriteRequest, decode,
};
use crate::{ApiServer, RequestContext, Target, Verb};

/// The kinds that a PUT creates in Kubernetes.
const CREATED_BY_UPDATE: [&str; 10] = [
    "ClusterRole",
    "ClusterRoleBinding",
    "Endpoints",
    "Event",
    "Lease",
    "LimitRange",
    "Role",
    "RoleBinding",
    "RuntimeClass",
    "Service",
];

/// What an update does if its object does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    /// It fails with `NotFound`.
    Fail,
    /// It creates an object of the kinds [`CREATED_BY_UPDATE`], if the user may create it.
    CreateAsKubernetes,
}

impl IfMissing {
    /// An object with a uid has existed before, and must not come back.
    fn creates(self, target: &Target, object: &Object) -> bool {
        self == Self::CreateAsKubernetes
            && target.subresource.is_empty()
            && object.uid().is_empty()
            && target.row.built_in_kind().is_some_and(|kind| CREATED_BY_UPDATE.contains(&kind))
    }
}

impl ApiServer {
    /// Replaces an object; with `metadata.resourceVersion` only that version of it. A subresource
    /// replaces only its [`ObjectPart`].
    ///
    /// # Errors
    /// [`ApiError`]; `Conflict` if the uid or version differs.
    pub fn update<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        object: Object,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        let body = Box::pin(ready(Ok(ReceivedBody::object(false, || Ok(object)))));
        Box::pin(self.update_from(ctx, target, IfMissing::Fail, body).map_ok(|written| written.object))
    }

    /// Like [`ApiServer::update`], with a body that is received and decoded after authorization.
    pub(crate) async fn update_from<'b>(
        &self,
        ctx: &RequestContext,
        target: &Target,
        if_missing: IfMissing,
        body: BoxFuture<'_, Result<ReceivedBody<'b, Object>, ApiError>>,
    ) -> Result<WrittenObject, ApiError> {
        let body = async {
            target.check_scope(true)?;
            target.check_name()?;
            body.await
        };
        let handler = move |mut object: Object| async move {
            ctx.audit.record_request_object(&object);
            check_body(ctx, &mut object, target, BodyKind::Whole)?;
            let object = &object;
            let identity = &if_missing
                .creates(target, object)
                .then(|| NewIdentity::generate(&*self.settings().ids, object));
            let write = &WriteRequest::new(self.admission_control(), ctx, target);
            let updated = self.proposer().commit(ctx, |state| async move {
                let admission = write.on(&state);
                if let Some(identity) = identity
                    && state.get(&admission.target.key()).is_none()
                {
                    let decision =
                        Box::pin(self.create_missing(&admission, object.clone(), identity)).await?;
                    return Ok(WrittenObject::from_decision(decision, true));
                }
                let old = read_converted(admission.kinds, &state, admission.target).await?;
                let request = stored_form::encode(target, object.clone(), Some(&old))?;
                let decision = decide(&admission, request, &old, FieldOwners::Compared).await?;
                Ok(WrittenObject::from_decision(decision, false))
            });
            let updated = updated.await?;
            Ok(WrittenObject { object: stored_form::decode(target, updated.object), ..updated })
        };
        self.run_with_body(ctx, Verb::Update, target, Selectors::default(), body, handler).await
    }

    async fn create_missing(
        &self,
        admission: &AdmissionContext<'_>,
        mut sent: Object,
        identity: &NewIdentity,
    ) -> Result<WriteDecision<Object>, ApiError> {
        let requested = admission.requested;
        self.access_control()
            .authorize_request(admission.ctx, Verb::Create, requested, Selectors::default())
            .await?;
        object::metadata::RESOURCE_VERSION.remove(&mut sent);
        let new = stored_form::encode(requested, sent, None)?;
        create::decide(admission, new, identity, FieldOwners::Compared).await
    }
}

/// Stage 4 for the body of an update.
pub(super) fn check_body(
    ctx: &RequestContext,
    object: &mut Object,
    target: &Target,
    body_kind: BodyKind,
) -> Result<(), ApiError> {
    match written_part(target)? {
        ObjectPart::Scale => scale::check(object, target),
        _ => decode::run(ctx, object, target, body_kind),
    }
}

fn written_part(target: &Target) -> Result<ObjectPart, ApiError> {
    target.part().ok_or_else(|| method_not_allowed(target, "update"))
}

/// Decides the transaction that replaces the stored object `old` by `request`.
pub(super) async fn decide(
    admission: &AdmissionContext<'_>,
    mut request: Object,
    old: &Object,
    owners: FieldOwners,
) -> Result<WriteDecision<Object>, ApiError> {
    let row = &admission.target.row;
    let part = written_part(admission.target)?;
    metadata::check_preconditions(admission, &request, old)?;
    size::check_sent(admission, &request, Some(old))?;
    let is_apply = owners.is_applied();
    let (mut new, dynamic) = if part == ObjectPart::Whole {
        metadata::on_update(admission, &mut request, old);
        (request, None)
    } else {
        let dynamic = mutate_subresource(admission, &mut request, old).await?;
        (subresource::merge(row, part, old, &request), dynamic)
    };
    // A client does not come to own a field by spelling it differently.
    row.normalize_changes(&mut new, old);
    let extra = if part.is_desired_state() {
        admit_desired_state(admission, &mut new, old, owners).await?
    } else {
        admit_progress(admission, &mut new, old, owners).await?;
        Allocation::default()
    };
    object::metadata::RESOURCE_VERSION.set(&mut new, old.resource_version());
    if !metadata::is_ready_for_removal(&new) {
        size::fit_stored(admission, &mut new, Some(old), is_apply)?;
    }
    if let Some(mut dynamic) = dynamic {
        let new = response(admission, new.clone());
        let old = response(admission, old.clone());
        dynamic.validate(Some(new), Some(&old)).await?;
    }
    replace(admission, new, old, extra).await
}

/// Admits a change of what the object asks for, and returns what that allocates.
async fn admit_desired_state(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
    owners: FieldOwners,
) -> Result<Allocation, ApiError> {
    owners.record(admission, new, Some(old)).await;
    pipeline::admit(admission, new, Some(old)).await?;
    let allocation = allocate(admission, Some(old), Some(new))?;
    admission.target.row.normalize_changes(new, old);
    metadata::bump_generation(admission, new, old);
    Ok(allocation)
}

/// Admits a report of progress, such as a status.
async fn admit_progress(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
    owners: FieldOwners,
) -> Result<(), ApiError> {
    preparation::prepare_status(&admission.target.row, new, old, admission.now);
    subresource::default_status(&admission.target.row, new);
    pipeline::admit_subresource(admission, new, old).await?;
    owners.record(admission, new, Some(old)).await;
    Ok(())
}

/// The transaction for an admitted object.
async fn replace(
    admission: &AdmissionContext<'_>,
    mut new: Object,
    old: &Object,
    extra: Allocation,
) -> Result<WriteDecision<Object>, ApiError> {
    if xebec_apply::is_unchanged(old, &new) {
        new = old.clone();
        // An unchanged custom object may still move to the present storage version.
        if admission.target.row.custom.is_none() {
            return Ok(WriteDecision::without_changes(response(admission, new)));
        }
    }
    if metadata::is_ready_for_removal(&new) {
        return remove_object(admission, old, new);
    }
    let condition = Precondition::AtRevision(admission.target.key(), revision(old));
    let mut decision = store_object(admission, admission.target.key(), new, condition, extra).await?;
    if admission.target.subresource == "scale" {
        let inner = decision.finish;
        let row = admission.target.row.clone();
        decision.finish = Box::new(move |revisions| scale::from_object(&row, &inner(revisions)));
    }
    Ok(decision)
}

/// Lets webhooks and policies change the body of a write to a subresource, and returns them for
/// validating the result.
async fn mutate_subresource<'a>(
    admission: &AdmissionContext<'a>,
    request: &mut Object,
    old: &Object,
) -> Result<Option<Box<DynamicAdmission<'a>>>, ApiError> {
    let mut dynamic = DynamicAdmission::new(admission, xebec_admission::Operation::Update);
    if let Some(dynamic) = &mut dynamic {
        let check = |body: &mut Object| check_body(admission.ctx, body, admission.target, BodyKind::Whole);
        dynamic.mutate(request, Some(&response(admission, old.clone())), &check).await?;
    }
    Ok(dynamic)
}

/// The object as the target shows it.
pub(super) fn response(admission: &AdmissionContext<'_>, object: Object) -> Object {
    if admission.target.subresource == "scale" {
        scale::from_object(&admission.target.row, &object)
    } else {
        object
    }
}
