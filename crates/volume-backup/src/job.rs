//! A master's side of a job: it answers the worker's calls, and passes everything else on.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use futures::StreamExt as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use xebec_rpc::node::v1::from_worker::Message;
use xebec_rpc::node::v1::{JobResult, JobStep, StepOutcome, StorageCall, ToWorker, to_worker};

use crate::storage::RepositoryStorage;
use crate::worker_channel::{MAX_OPEN_CALLS, WorkerChannel};

/// A worker reports every second, and so does its agent.
const MAX_SILENCE: Duration = Duration::from_secs(120);
const CALL_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// Dropping it ends the job.
pub struct RunningJob {
    worker: WorkerChannel,
    storage: Arc<RepositoryStorage>,
    calls: JoinSet<Result<()>>,
}

/// What a job reports.
pub enum JobEvent {
    /// It has read or restored so many bytes.
    Progress(u64),
    /// It waits for [`RunningJob::finish_step`].
    Step(JobStep),
    /// It has succeeded.
    Done(JobResult),
}

impl RunningJob {
    /// Calls are taken only while [`RunningJob::next_event`] runs.
    #[must_use]
    pub fn new(worker: WorkerChannel, storage: RepositoryStorage) -> Self {
        Self { worker, storage: Arc::new(storage), calls: JoinSet::new() }
    }

    /// May be canceled.
    ///
    /// # Errors
    /// Why the job has failed.
    pub async fn next_event(&mut self) -> Result<JobEvent> {
        loop {
            let has_room = self.calls.len() < MAX_OPEN_CALLS;
            let message = tokio::select! {
                biased;
                Some(answered) = self.calls.join_next() => {
                    answered??;
                    continue;
                }
                message = self.worker.messages.next(), if has_room => message,
                () = sleep(MAX_SILENCE), if has_room => bail!("the worker has been silent for {MAX_SILENCE:?}"),
            };
            match message.context("the worker process has ended early")??.message {
                None => {}
                Some(Message::Call(call)) => self.begin_call(call),
                Some(Message::DoneBytes(bytes)) => return Ok(JobEvent::Progress(bytes)),
                Some(Message::Step(step)) => return Ok(JobEvent::Step(step.try_into().unwrap_or_default())),
                Some(Message::Result(result)) => return Ok(JobEvent::Done(result)),
                Some(Message::Failure(cause)) => bail!(cause),
            }
        }
    }

    /// Lets the job go on. If it has ended, the next event says why.
    pub async fn finish_step(&mut self, outcome: StepOutcome) {
        let _ = self
            .worker
            .sender
            .send(ToWorker { message: Some(to_worker::Message::StepOutcome(outcome)) })
            .await;
    }

    /// Runs a job that has no steps to its end.
    ///
    /// # Errors
    /// Why it has failed.
    pub async fn finish(mut self) -> Result<JobResult> {
        loop {
            match self.next_event().await? {
                JobEvent::Progress(_) => {}
                JobEvent::Step(step) => bail!("the worker asks for the unexpected step {step:?}"),
                JobEvent::Done(result) => return Ok(result),
            }
        }
    }

    fn begin_call(&mut self, call: StorageCall) {
        let storage = self.storage.clone();
        let sender = self.worker.sender.clone();
        let serve = async move {
            let answer = Box::pin(storage.answer(call)).await?;
            // If the worker has ended, its last message says why.
            let _ = sender.send(ToWorker { message: Some(to_worker::Message::Answer(answer)) }).await;
            Ok(())
        };
        self.calls.spawn(async { timeout(CALL_TIMEOUT, serve).await.context("the target does not answer")? });
    }
}
