//! Update: replaces an object, or one part of it through a subresource. All changes to stored
//! objects go through [`decide`].

use std::future::ready;

use xebec_api::error::ApiError;
use xebec_api::object::Object;
use xebec_state::{Operation, Precondition, Transaction};

use super::{
    allocate, method_not_allowed, read, record_fields, revision, scale, store_object, stored_form,
    subresource,
};
use crate::object_rules::metadata;
use crate::pipeline::decode::BodyKind;
use crate::pipeline::{self, AdmissionContext, Decision, Selectors, decode};
use crate::{ApiServer, RequestContext, Target, Verb};

impl ApiServer {
    /// Replaces an object; with `metadata.resourceVersion` only that version of it. The subresources
    /// `status`, `scale`, `finalize` and `approval` replace only their part.
    ///
    /// # Errors
    /// [`ApiError`]; `Conflict` if the uid or version differs.
    pub async fn update(
        &self,
        ctx: &RequestContext,
        target: &Target,
        object: Object,
    ) -> Result<Object, ApiError> {
        self.update_from(ctx, target, ready(Ok(object))).await
    }

    /// Like [`ApiServer::update`], with a body that is received and decoded after authorisation.
    pub(crate) async fn update_from(
        &self,
        ctx: &RequestContext,
        target: &Target,
        body: impl Future<Output = Result<Object, ApiError>>,
    ) -> Result<Object, ApiError> {
        let body = async {
            target.check_scope(true)?;
            target.check_name()?;
            body.await
        };
        let work = move |mut object: Object| async move {
            check_body(ctx, &mut object, target, BodyKind::Whole)?;
            let stored = target.stored();
            let updated = self.commit(ctx, |state| {
                let work = AdmissionContext::new(self, ctx, &stored, state);
                let old = read(state, &stored)?;
                decide(&work, stored_form::encode(target, object.clone(), Some(&old))?, &old)
            });
            updated.await.map(|updated| stored_form::decode(target, updated))
        };
        self.run_with_body(ctx, Verb::Update, target, Selectors::default(), body, work).await
    }
}

/// Stage 4 for the body of an update.
pub(super) fn check_body(
    ctx: &RequestContext,
    object: &mut Object,
    target: &Target,
    sent: BodyKind,
) -> Result<(), ApiError> {
    match target.subresource.as_str() {
        "scale" => scale::check(object, target),
        "" | "status" | "finalize" | "approval" => decode::run(ctx, object, target, sent),
        _ => Err(method_not_allowed(target, "update")),
    }
}

/// Decides the transaction that replaces the stored object `old` by `request`.
pub(super) fn decide(
    work: &AdmissionContext<'_>,
    request: Object,
    old: &Object,
) -> Result<Decision<Object>, ApiError> {
    metadata::check_preconditions(work, &request, old)?;
    let part = |path: &[&str]| subresource::merge(work.target.row, old, &request, path);
    let mut new = match work.target.subresource.as_str() {
        "status" => part(&["status"]),
        "finalize" => part(&["spec", "finalizers"]),
        "approval" => part(&["status", "conditions"]),
        "scale" => scale::apply(old, &request),
        _ => {
            let mut new = request;
            metadata::on_update(work, &mut new, old);
            new
        }
    };
    let whole = matches!(work.target.subresource.as_str(), "" | "scale");
    if whole {
        pipeline::admit(work, &mut new, Some(old))?;
    } else {
        pipeline::admit_part(work, &mut new, old)?;
        subresource::default_status(work.target.row, &mut new);
    }
    let extra = if whole { allocate(work, Some(old), Some(&mut new))? } else { Default::default() };
    new.set(&["metadata", "resourceVersion"], old.resource_version());
    if new == *old {
        return Ok(Decision::without_changes(answer(work, new)));
    }
    if whole {
        metadata::bump_generation(work, &mut new, old);
    }
    record_fields(work, &mut new, Some(old));
    let condition = Precondition::AtRevision(work.target.key(), revision(old));
    if metadata::is_released(&new) {
        return remove(work, new, condition, old);
    }
    let mut decision = store_object(work.target.key(), new, condition, extra);
    if work.target.subresource == "scale" {
        let inner = decision.finish;
        decision.finish = Box::new(move |revisions| scale::from_object(&inner(revisions)));
    }
    Ok(decision)
}

fn answer(work: &AdmissionContext<'_>, object: Object) -> Object {
    if work.target.subresource == "scale" { scale::from_object(&object) } else { object }
}

/// Removes an object whose last finalizer was removed.
fn remove(
    work: &AdmissionContext<'_>,
    object: Object,
    condition: Precondition,
    old: &Object,
) -> Result<Decision<Object>, ApiError> {
    let mut operations = vec![Operation::Delete(work.target.key())];
    operations.extend(allocate(work, Some(old), None)?.operations);
    let transaction = Transaction { preconditions: vec![condition], operations, ..Transaction::default() };
    Ok(Decision { transaction, finish: Box::new(move |_| object) })
}
