//! Gives the folder and the backups of a deleted claim only to those who may see that claim in the history.
//!
//! Nodes and controllers compare the namespace's name. But an earlier namespace of that name may have been another
//! tenant's, and the uid of a claim is no secret: it is in the name of its volume.

use std::ops::ControlFlow;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_history::{HistoryQuery, HistoryRecord, RecordSelection, namespace_uid};
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_volume_records::lineage::{LINEAGE, Lineage};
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
    let is_new = |key: &str| {
        new.annotation(key).is_some() && new.annotation(key) != old.and_then(|it| it.annotation(key))
    };
    // The binder copies the lineage from the claim's volume.
    let is_from_volume = old.is_some() && !admission.ctx.is_from_client();
    let has_new_lineage = is_new(LINEAGE) && !is_from_volume;
    if !is_new(EARLIER_CLAIM) && !has_new_lineage || reads_all_namespaces(admission, new) {
        return Ok(());
    }
    let refuse = |key: &str| {
        let detail = format!(
            "the annotation {key} names no claim in the history of this namespace: remove it, and use `xctl undo`"
        );
        Err(forbidden(&admission.target.row, new.name(), &detail))
    };
    let is_earlier = |past: &Object| Some(past.uid()) == new.annotation(EARLIER_CLAIM);
    if is_new(EARLIER_CLAIM) && !Box::pin(was_in_namespace(admission, new, is_earlier)).await? {
        return refuse(EARLIER_CLAIM);
    }
    let origin_uid = Lineage::from_claim(new).origin_uid;
    let has_origin = |past: &Object| Lineage::from_claim(past).origin_uid == origin_uid;
    if has_new_lineage && !Box::pin(was_in_namespace(admission, new, has_origin)).await? {
        return refuse(LINEAGE);
    }
    Ok(())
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
    is_wanted: impl Fn(&Object) -> bool + Sync,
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
        is_found = record.before.is_some_and(|json| is_wanted(&Object::from_json_lossy(&json)));
        if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    match admission.history.visit(query, namespace, search).await {
        // The history is switched off.
        Err(error) if error.reason == Reason::MethodNotAllowed => Ok(false),
        outcome => outcome.map(|()| is_found),
    }
}
