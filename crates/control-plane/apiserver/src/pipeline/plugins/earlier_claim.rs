//! Gives the data of a deleted claim only to those who may see that claim in the history.
//!
//! Nodes and controllers compare the namespace's name. But an earlier namespace of that name may have been another
//! tenant's, and the uid of a claim is no secret: it is in the name of its volume.

use std::ops::ControlFlow;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_history::{HistoryQuery, HistoryRecord, RecordSelection, namespace_uid};
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_volume_records::local_path::EARLIER_CLAIM;

use crate::AccessRequest;
use crate::pipeline::{AdmissionContext, forbidden};

pub(crate) async fn check(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    if admission.target.row.built_in_kind() != Some(CLAIMS.name) {
        return Ok(());
    }
    let Some(uid) = new.annotation(EARLIER_CLAIM) else { return Ok(()) };
    let is_unchanged = old.is_some_and(|old| old.annotation(EARLIER_CLAIM) == Some(uid));
    if is_unchanged
        || reads_all_namespaces(admission, new)
        || Box::pin(was_in_namespace(admission, new, uid)).await?
    {
        return Ok(());
    }
    let detail = format!(
        "the annotation {EARLIER_CLAIM} names no claim in the history of this namespace: remove it, and use `xctl undo`"
    );
    Err(forbidden(&admission.target.row, new.name(), &detail))
}

/// The rights of a controller do not count, since it copies the annotations of a user's template.
fn reads_all_namespaces(admission: &AdmissionContext<'_>, claim: &Object) -> bool {
    let access = AccessRequest::new("get", "", CLAIMS.plural, "", claim.name());
    admission.ctx.is_from_client()
        && admission.authorizer.allows_by_role(admission.state, &admission.ctx.user, &access)
}

async fn was_in_namespace(
    admission: &AdmissionContext<'_>,
    claim: &Object,
    uid: &str,
) -> Result<bool, ApiError> {
    let Some(namespace) = namespace_uid(admission.state, claim.namespace()) else { return Ok(false) };
    let query = HistoryQuery {
        selection: RecordSelection::Changes,
        revisions: 0..admission.state.revision() + 1,
        after: None,
        resources: Some(vec![CLAIMS.plural.to_owned()]),
        namespace: Some(claim.namespace().to_owned()),
        name: Some(claim.name().to_owned()),
    };
    let mut is_found = false;
    let search = |record: HistoryRecord| {
        is_found = record.before.is_some_and(|json| Object::from_json_lossy(&json).uid() == uid);
        if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    match admission.history.visit(query, namespace, search).await {
        // The history is switched off.
        Err(error) if error.reason == Reason::MethodNotAllowed => Ok(false),
        outcome => outcome.map(|()| is_found),
    }
}
