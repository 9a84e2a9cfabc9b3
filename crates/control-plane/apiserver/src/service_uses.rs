//! Records in a workload that may sleep that one of its Services is in use. [`xebec_sleep`] has the states.

mod client_verdict;

use std::collections::BTreeMap;

use futures::future::{BoxFuture, join_all};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_model::well_known::SERVICE_NAME;
use xebec_rpc::v1::report_uses_response::Outcome;
use xebec_rpc::v1::{ReportUsesRequest, ReportUsesResponse, ServiceUse};
use xebec_service_routes::waking::{MAX_REPORTED_USES, SLEEPERS};
use xebec_sleep::{SleepState, sleep_after};
use xebec_state::{Key, State};

use self::client_verdict::{ClientJudge, ClientVerdict};
use crate::store::decode_entry;
use crate::{ApiServer, RequestContext, Target, long_work};

pub(crate) const PROXY_ACCOUNT: &str = "system:serviceaccount:kube-system:kube-proxy";

/// What a report asks of this master.
#[derive(Default)]
struct PlannedRecords {
    /// The workloads with their new states.
    writes: BTreeMap<Key, Object>,
    /// For each use, the workloads that must be written, or why it counts for none.
    uses: Vec<Result<Vec<Key>, Outcome>>,
}

/// Records the uses that a proxy reports.
///
/// # Errors
/// `Forbidden` for another caller, and `BadRequest` for too many uses.
pub fn record<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    request: &'a ReportUsesRequest,
) -> BoxFuture<'a, Result<ReportUsesResponse, ApiError>> {
    Box::pin(async move {
        if ctx.user.name != PROXY_ACCOUNT {
            return Err(ApiError::new(Reason::Forbidden, "only the proxy may report the use of Services"));
        }
        if request.uses.len() > MAX_REPORTED_USES {
            return Err(bad_request(format!("uses: must have at most {MAX_REPORTED_USES} items")));
        }
        let planned = long_work::run(request.uses.len() > 16, || plan(server, request));
        let writes = planned.writes.into_iter().map(|(key, workload)| async move {
            let outcome = write_status(server, workload).await;
            let is_written =
                outcome.inspect_err(|error| tracing::debug!(?key, %error, "cannot record a use")).is_ok();
            (key, is_written)
        });
        let written = BTreeMap::from_iter(join_all(writes).await);
        let outcomes = planned.uses.into_iter().map(|needed| match needed {
            Ok(keys) if keys.iter().all(|key| written[key]) => Outcome::Recorded,
            Ok(_) => Outcome::NotRecorded,
            Err(outcome) => outcome,
        });
        Ok(ReportUsesResponse { outcomes: outcomes.map(Into::into).collect() })
    })
}

fn plan(server: &ApiServer, request: &ReportUsesRequest) -> PlannedRecords {
    let state = server.state();
    let now = server.settings().clock.now();
    let mut judge = ClientJudge::new(&state, &request.node);
    let mut planned = PlannedRecords::default();
    for used in &request.uses {
        let mut workloads = sleepers(&state, used);
        match judge.keep_reachable(used, &mut workloads) {
            ClientVerdict::Allowed => {}
            ClientVerdict::Denied => {
                planned.uses.push(Err(Outcome::Denied));
                continue;
            }
            ClientVerdict::UnknownPod => {
                planned.uses.push(Err(Outcome::NotRecorded));
                continue;
            }
        }
        let mut keys = Vec::new();
        for (key, mut workload) in workloads {
            let stored = SleepState::find(&workload).zip(sleep_after(&workload));
            if let Some(next) = stored.and_then(|(state, sleep_after)| state.after_use(sleep_after, now)) {
                next.write_to(&mut workload);
                planned.writes.insert(key.clone(), workload);
                keys.push(key);
            }
        }
        planned.uses.push(Ok(keys));
    }
    planned
}

/// The workloads that the slices of a Service name.
fn sleepers(state: &State, used: &ServiceUse) -> Vec<(Key, Object)> {
    let namespace = used.namespace.as_str();
    let label = [(SERVICE_NAME, used.service.as_str())];
    let slices = state.list_labeled("discovery.k8s.io/endpointslices", Some(namespace), &label, None);
    let mut slices = slices.filter_map(|(.., entry)| decode_entry(entry));
    let is_marked =
        |slice: &Object| slice.labels().any(|it| it == label[0]) && slice.annotation(SLEEPERS).is_some();
    let slice = slices.find(is_marked).unwrap_or_default();
    let names = slice.annotation(SLEEPERS).unwrap_or_default().split(',');
    let workloads = names.filter_map(|name| {
        let key = match name.split_once('/')? {
            ("Deployment", name) => Key::new("apps/deployments", namespace, name),
            ("StatefulSet", name) => Key::new("apps/statefulsets", namespace, name),
            _ => return None,
        };
        let workload = decode_entry(state.get(&key)?)?;
        Some((key, workload))
    });
    workloads.collect()
}

/// Fails if the workload has changed since it was read, so a use and the leader's decision to sleep exclude each other.
async fn write_status(server: &ApiServer, workload: Object) -> Result<(), ApiError> {
    let target = Target::from_object(&workload)?.subresource("status");
    server.update(&RequestContext::internal("sleep"), &target, workload).await.map(drop)
}
