//! Delete: removes an object at once, or marks it as terminating.
//!
//! A grace period (for pods) and finalizers hold a terminating object. The request that removes the
//! last of them also removes the object.

use std::future::ready;
use std::time::Duration;

use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::custom::DEFINITIONS;
use xebec_model::object::metadata::{
    DELETION_GRACE_PERIOD_SECONDS, DELETION_TIMESTAMP, FINALIZERS, GENERATION,
};
use xebec_model::{NamespacePhase, namespace, pod};
use xebec_state::Precondition;

use super::{method_not_allowed, read_lossy, remove_object, revision, store_object, stored_form};
use crate::authorizer::namespace_wall;
use crate::custom_kinds::custom_storage;
use crate::object_rules::metadata;
use crate::pipeline::{
    AdmissionContext, DynamicAdmission, ReceivedBody, Selectors, WriteDecision, WriteRequest, forbidden,
};
use crate::{ApiServer, DeleteOptions, Propagation, RequestContext, Target, Verb};

const FOREGROUND: &str = "foregroundDeletion";
const ORPHAN: &str = "orphan";

/// Namespaces that cannot be deleted.
const PROTECTED_NAMESPACES: &[&str] = &["default", "kube-system", "kube-public"];

impl ApiServer {
    /// Deletes an object or marks it as terminating, and returns it.
    ///
    /// # Errors
    /// [`ApiError`]; `Conflict` if a precondition fails.
    pub fn delete<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        options: &'a DeleteOptions,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        Box::pin(self.delete_from(ctx, target, Box::pin(ready(Ok((options.clone(), ctx.dry_run))))))
    }

    /// Like [`ApiServer::delete`], with options that are received and decoded after authorization. The
    /// flag says whether it is a dry run.
    pub(crate) async fn delete_from(
        &self,
        ctx: &RequestContext,
        target: &Target,
        requested: BoxFuture<'_, Result<(DeleteOptions, bool), ApiError>>,
    ) -> Result<Object, ApiError> {
        let handler = move |(options, dry_run): (DeleteOptions, bool)| async move {
            let ctx = RequestContext { dry_run, ..ctx.clone() };
            self.delete_object(&ctx, target, &options).await
        };
        let requested = async { requested.await.map(ReceivedBody::small) };
        self.run_with_body(ctx, Verb::Delete, target, Selectors::default(), requested, handler).await
    }

    /// Like [`ApiServer::delete`], for a user who is already authorized.
    pub(super) async fn delete_object(
        &self,
        ctx: &RequestContext,
        target: &Target,
        options: &DeleteOptions,
    ) -> Result<Object, ApiError> {
        target.check_scope(true)?;
        target.check_name()?;
        if !target.subresource.is_empty() {
            return Err(method_not_allowed(target, "delete"));
        }
        let write = &WriteRequest::new(self.admission_control(), ctx, target);
        let deleted = self.proposer().commit(ctx, |state| async move {
            let admission = write.on(&state);
            let stored = read_lossy(ctx, &state, admission.target)?;
            let old = admission.kinds.convert_one(&admission.target.row, stored).await?;
            let decision = decide(&admission, &old, options).await?;
            if let Some(mut dynamic) = DynamicAdmission::new(&admission, xebec_admission::Operation::Delete) {
                dynamic.admit_delete(&old, options).await?;
            }
            Ok(decision)
        });
        deleted.await.map(|deleted| stored_form::decode(target, deleted))
    }
}

/// Decides the transaction that deletes the stored object `old`.
pub(super) async fn decide(
    admission: &AdmissionContext<'_>,
    old: &Object,
    options: &DeleteOptions,
) -> Result<WriteDecision<Object>, ApiError> {
    refuse_foreign_pod(admission, old)?;
    metadata::check_uid(admission, options.uid.as_deref(), old)?;
    metadata::check_version(admission, options.resource_version.as_deref(), old)?;
    refuse_protected_object(admission, old)?;
    namespace_wall::check_deletion(admission, old)?;
    let mut new = old.clone();
    set_propagation(&mut new, choose_propagation(admission, old, options.propagation), old.is_terminating());
    set_deletion_time(admission, &mut new, old, options);
    if metadata::is_ready_for_removal(&new) {
        return remove_object(admission, old, old.clone());
    }
    if new == *old {
        return Ok(WriteDecision::without_changes(new));
    }
    let condition = Precondition::AtRevision(admission.target.key(), revision(old));
    store_object(admission, admission.target.key(), new, condition, Default::default()).await
}

/// A node is authorized to delete a pod that does not exist, but the pod may have been created since.
fn refuse_foreign_pod(admission: &AdmissionContext<'_>, old: &Object) -> Result<(), ApiError> {
    let row = &admission.target.row;
    match admission.ctx.user.node() {
        Some(node) if row.built_in_kind() == Some("Pod") && pod::node_name(old) != Some(node) => {
            Err(forbidden(row, old.name(), &format!("node {node:?} may delete only its own pods")))
        }
        _ => Ok(()),
    }
}

fn refuse_protected_object(admission: &AdmissionContext<'_>, old: &Object) -> Result<(), ApiError> {
    let row = &admission.target.row;
    let why = match row.built_in_kind() {
        Some("Namespace") if PROTECTED_NAMESPACES.contains(&old.name()) => {
            "this namespace may not be deleted"
        }
        Some("PriorityClass") if pod::SYSTEM_PRIORITIES.iter().any(|(name, _)| *name == old.name()) => {
            "a system priority class may not be deleted"
        }
        _ => return Ok(()),
    };
    Err(forbidden(row, old.name(), why))
}

/// As in Kubernetes, two kinds keep their pods unless the request or a finalizer says otherwise.
fn choose_propagation(admission: &AdmissionContext<'_>, old: &Object, requested: Propagation) -> Propagation {
    let row = &admission.target.row;
    let orphans_by_default =
        matches!((row.group(), row.kind()), ("", "ReplicationController") | ("batch", "Job"));
    let is_decided = requested != Propagation::Unspecified
        || old.is_terminating()
        || FINALIZERS.get(old).contains(FOREGROUND);
    if is_decided || !orphans_by_default {
        return requested;
    }
    admission.ctx.warnings.add(format!(
        "the pods of this {} stay: set propagationPolicy=Background to delete them",
        row.kind()
    ));
    Propagation::Orphan
}

/// Sets the finalizer that makes the garbage collector act before the object is removed. A repeated
/// delete without a propagation policy keeps the first one's.
fn set_propagation(new: &mut Object, propagation: Propagation, is_repeated: bool) {
    let requested = match propagation {
        Propagation::Foreground => Some(FOREGROUND),
        Propagation::Orphan => Some(ORPHAN),
        Propagation::Background if is_repeated => return,
        Propagation::Background => None,
        Propagation::Unspecified => return,
    };
    FINALIZERS.retain(new, |finalizer| finalizer != FOREGROUND && finalizer != ORPHAN);
    match requested {
        Some(finalizer) => FINALIZERS.push(new, finalizer),
        None if FINALIZERS.get(new).is_empty() => drop(FINALIZERS.remove(new)),
        None => {}
    }
}

/// Sets the deletion time. A later delete can only make it earlier.
fn set_deletion_time(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: &Object,
    options: &DeleteOptions,
) {
    let grace = grace_seconds(admission, old, options.grace_seconds);
    if let Some(at) = DELETION_TIMESTAMP.json(old).and_then(Value::as_str) {
        let before = DELETION_GRACE_PERIOD_SECONDS.json(old).and_then(Value::as_u64).unwrap_or(0);
        let shorter = options.grace_seconds.is_some() && grace < before;
        if shorter {
            let started_at = at.parse::<Timestamp>().ok().and_then(|at| at.checked_sub(seconds(before)).ok());
            let at = started_at.and_then(|started_at| started_at.checked_add(seconds(grace)).ok());
            DELETION_TIMESTAMP.set(new, at.unwrap_or(admission.now));
            DELETION_GRACE_PERIOD_SECONDS.set(new, grace);
        }
        return;
    }
    let at = admission.now.checked_add(seconds(grace)).unwrap_or(admission.now);
    DELETION_TIMESTAMP.set(new, at);
    DELETION_GRACE_PERIOD_SECONDS.set(new, grace);
    GENERATION.set(new, old.generation() + 1);
    if admission.target.row.storage_name() == "namespaces" {
        namespace::status::PHASE.set(new, NamespacePhase::Terminating);
    }
    if admission.target.row.storage_name() == DEFINITIONS {
        custom_storage::hold_for_cleanup(admission.state, new);
    }
}

fn seconds(count: u64) -> SignedDuration {
    SignedDuration::try_from(Duration::from_secs(count)).unwrap_or(SignedDuration::ZERO)
}

/// The grace period. Only pods that may be running on a node have one.
fn grace_seconds(admission: &AdmissionContext<'_>, object: &Object, requested: Option<u64>) -> u64 {
    let row = &admission.target.row;
    let own = row.strategy.default_grace_seconds(object).map(u64::from);
    if row.storage_name() != "pods" {
        return own.map_or(0, |own| requested.unwrap_or(own));
    }
    if pod::is_terminal(object) || pod::node_name(object).is_none() {
        return 0;
    }
    requested.or(own).unwrap_or(30)
}
