//! One attempt at what an object needs: find the driver, write, call, and write again.

use xebec_apimachinery::error::ApiError;
use xebec_controllers::csi::{self, CallFailure, CsiTask, CsiWork, PreparedCall};
use xebec_controllers::{ObjectKey, Plan};

use super::call_queue::AttemptOutcome;
use super::driver_connection::DriverConnection;
use super::live_view::LiveView;
use crate::leader::LeaderTerm;
use crate::leader::driver::is_refusal;
use crate::leader::execute::execute;

/// Why a task has not reached its end.
enum TaskError {
    /// The objects have changed.
    Stale,
    /// Users must hear of this.
    Failed(CallFailure),
}

impl From<CallFailure> for TaskError {
    fn from(failure: CallFailure) -> Self {
        Self::Failed(failure)
    }
}

impl From<ApiError> for TaskError {
    fn from(error: ApiError) -> Self {
        if is_refusal(&error) { CallFailure::uncertain(error.message).into() } else { Self::Stale }
    }
}

pub(super) async fn attempt(
    term: &LeaderTerm,
    view: &LiveView<'_>,
    key: &ObjectKey,
    work: CsiWork,
) -> AttemptOutcome {
    let task = match work {
        CsiWork::Writes(plan) => {
            return write(term, plan).await.map_or(AttemptOutcome::Stale, |()| AttemptOutcome::Idle);
        }
        CsiWork::Task(task) => task,
    };
    match Box::pin(perform(term, view, key, &task)).await {
        Ok(()) => AttemptOutcome::Done,
        Err(TaskError::Stale) => AttemptOutcome::Stale,
        Err(TaskError::Failed(failure)) => {
            let driver = &task.driver;
            let volume = &task.volume_name;
            tracing::warn!(driver, volume, error = failure.message, "a CSI call failed; will retry");
            // If the report fails too, the next attempt makes another.
            let _ = write(term, task.conclude(view, Err(failure), term.context.clock.now())).await;
            AttemptOutcome::Failed
        }
    }
}

async fn perform(
    term: &LeaderTerm,
    view: &LiveView<'_>,
    key: &ObjectKey,
    task: &CsiTask,
) -> Result<(), TaskError> {
    let api = &term.context.api;
    let clock = &term.context.clock;
    let nodes = task.nodes(view)?;
    let driver = DriverConnection::open_any(api, &task.driver, &nodes).await?;
    // The term fences writes, but no call. So a call must still be due on a state with every acknowledged write.
    api.store().barrier().await.map_err(|_| TaskError::Stale)?;
    if !matches!(csi::find_work(view, key), Some(CsiWork::Task(due)) if *due == *task) {
        return Err(TaskError::Stale);
    }
    let PreparedCall { writes, call } = task.prepare(view, &driver.node, driver.capabilities, clock.now())?;
    write(term, writes).await?;
    let Some((request, secrets)) = call else { return Ok(()) };
    let answer = driver.call(request, &secrets).await?;
    Ok(write(term, task.conclude(view, Ok(answer), clock.now())).await?)
}

async fn write(term: &LeaderTerm, plan: Plan) -> Result<(), ApiError> {
    let outcome = Box::pin(execute(term, csi::COMPONENT, plan.actions)).await;
    outcome.inspect_err(|error| tracing::debug!(%error, "a write for a CSI call failed; will retry"))
}
