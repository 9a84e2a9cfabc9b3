//! The subresource `eviction` of pods: a delete that a PodDisruptionBudget may refuse.
//!
//! The allowed disruptions are computed from the state that the eviction is decided on. The
//! transaction that deletes the pod also writes them to the budget's status, so the second of two
//! concurrent evictions is decided again.

use xebec_admission::disruption::{self, DisruptionBudgetStatus};
use xebec_apimachinery::error::{ApiError, FieldError, Reason};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::pod::{self, is_active, is_ready, phase};
use xebec_model::{PodPhase, UnhealthyPodPolicy, eviction, pod_disruption_budget};
use xebec_state::{Key, Precondition, State};

use super::{delete, read_lossy, revision};
use crate::pipeline::WriteRequest;
use crate::request::option_parsing;
use crate::selection::projection::FieldProjection;
use crate::store::{codec, lookup};
use crate::{ApiServer, RequestContext, Target};

const BUDGETS: &str = "policy/poddisruptionbudgets";

impl ApiServer {
    pub(super) async fn create_eviction(
        &self,
        ctx: &RequestContext,
        target: &Target,
        eviction: &Object,
    ) -> Result<Object, ApiError> {
        target.check_name()?;
        // kubectl asks for a dry run in the body, and not in the query.
        let (options, is_dry_run) =
            option_parsing::parse_delete_options(eviction::DELETE_OPTIONS.get(eviction))?;
        let ctx = &RequestContext { dry_run: ctx.dry_run || is_dry_run, ..ctx.clone() };
        let pod = &target.clone().subresource("");
        let options = &options;
        let write = &WriteRequest::new(self.admission_control(), ctx, pod);
        self.proposer()
            .commit(ctx, |state| async move {
                let admission = write.on(&state);
                let mut old = read_lossy(ctx, &state, pod)?;
                let updated_budget = update_budget(&state, &old)?;
                if is_active(&old) {
                    disruption::mark_target(
                        &mut old,
                        "EvictionByEvictionAPI",
                        "Eviction API: evicting",
                        admission.now,
                    );
                }
                let mut decision = delete::decide(&admission, &old, options).await?;
                if let Some((key, budget)) = updated_budget {
                    let transaction = &mut decision.transaction;
                    transaction.preconditions.push(Precondition::AtRevision(key.clone(), revision(&budget)));
                    transaction.operations.push(codec::put(key, &budget));
                }
                Ok(decision)
            })
            .await?;
        let success =
            json!({"apiVersion": "v1", "kind": "Status", "metadata": {}, "status": "Success", "code": 201});
        Ok(Object::from_typed(&success))
    }
}

/// The pod's budget, updated for the eviction. `None` if no budget applies.
fn update_budget(state: &State, pod: &Object) -> Result<Option<(Key, Object)>, ApiError> {
    // These pods do not count as available.
    if !is_active(pod) || phase(pod) == PodPhase::Pending {
        return Ok(None);
    }
    let mut budgets = state
        .list(BUDGETS, Some(pod.namespace()))
        .map(|(_, _, entry)| entry)
        .filter(|entry| disruption::covers(&codec::decode_lossy(entry), pod));
    let Some(entry) = budgets.next() else { return Ok(None) };
    // The budget is written back, so all of it must be readable.
    let mut budget = codec::decode(entry)?;
    if budgets.next().is_some() {
        let detail = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
        return Err(ApiError::new(Reason::InternalError, detail));
    }
    let pods = covered_pods(state, &budget)?;
    let find = |resource: &str, name: &str| lookup::find(state, resource, pod.namespace(), name);
    let mut status = disruption::compute_status(&budget, &pods, find).map_err(refused)?;
    if !is_ready(pod) && may_evict_unready(&budget, &status) {
        return Ok(None);
    }
    if status.allowed() == 0 {
        let DisruptionBudgetStatus { desired, healthy, .. } = status;
        let name = budget.name();
        return Err(refused(format!(
            "The disruption budget {name} needs {desired} healthy pods and has {healthy} currently"
        )));
    }
    status.healthy -= i64::from(is_ready(pod));
    status.write_to(&mut budget);
    Ok(Some((Key::new(BUDGETS, budget.namespace(), budget.name()), budget)))
}

/// The pods of a budget, with only the fields that its status depends on.
fn covered_pods(state: &State, budget: &Object) -> Result<Vec<Object>, ApiError> {
    let fields = FieldProjection::from_paths(&[
        metadata::DELETION_TIMESTAMP.path(),
        metadata::OWNER_REFERENCES.path(),
        pod::status::CONDITIONS.path(),
        pod::status::PHASE.path(),
    ]);
    let selector = pod_disruption_budget::spec::SELECTOR.get(budget).parse();
    lookup::select(state, "pods", budget.namespace(), &selector).map(|entry| fields.decode(entry)).collect()
}

/// Whether an unhealthy pod may be evicted without checking the budget.
fn may_evict_unready(budget: &Object, status: &DisruptionBudgetStatus) -> bool {
    let always = pod_disruption_budget::spec::UNHEALTHY_POD_EVICTION_POLICY
        .is(budget, UnhealthyPodPolicy::AlwaysAllow);
    always || status.desired > 0 && status.healthy >= status.desired
}

/// The error of a refused eviction. By its message, as in Kubernetes, clients distinguish it from an
/// overloaded server.
fn refused(detail: String) -> ApiError {
    let message = "Cannot evict pod as it would violate the pod's disruption budget.";
    let mut error = ApiError::new(Reason::TooManyRequests, message);
    error.causes.push(FieldError::new("DisruptionBudget", "", detail));
    // With a retry delay clients retry silently. Without one they print the reason.
    error.details.insert("retryAfterSeconds", 0.into());
    error
}
