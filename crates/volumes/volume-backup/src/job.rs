//! A master's side of a job: it answers the worker's calls, and passes everything else on.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::StreamExt as _;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::{JobResult, JobStep, StepOutcome, StorageCall, ToWorker, to_worker};

use crate::storage::RepositoryStorage;
use crate::worker_channel::{ENDED_EARLY, MAX_OPEN_CALLS, WorkerChannel};

/// A worker reports every second, and so does its agent.
const MAX_SILENCE: Duration = Duration::from_secs(120);
/// A worker whose disk hangs still reports. Both hooks, and the copies between them, take less time than this.
const MAX_STANDSTILL: Duration = Duration::from_secs(6 * 3600);
const CALL_TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// Dropping it ends the job.
pub struct RunningJob {
    worker: WorkerChannel,
    storage: Arc<RepositoryStorage>,
    calls: JoinSet<Result<()>>,
    done_bytes: u64,
    /// When the worker has last made a call, or read or written anything.
    advanced_at: Instant,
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
        Self {
            worker,
            storage: Arc::new(storage),
            calls: JoinSet::new(),
            done_bytes: 0,
            advanced_at: Instant::now(),
        }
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
            match message.context(ENDED_EARLY)??.message {
                None => {}
                Some(Message::Call(call)) => self.begin_call(call),
                Some(Message::DoneBytes(bytes)) => return self.note_progress(bytes),
                Some(Message::Step(step)) => return Ok(JobEvent::Step(step.try_into().unwrap_or_default())),
                Some(Message::Result(result)) => return Ok(JobEvent::Done(result)),
                Some(Message::Failure(cause)) => bail!(cause),
                Some(Message::Answer(_)) => bail!("the worker answers a call that nobody has made"),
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

    fn note_progress(&mut self, bytes: u64) -> Result<JobEvent> {
        if std::mem::replace(&mut self.done_bytes, bytes) != bytes {
            self.advanced_at = Instant::now();
        }
        ensure!(
            self.advanced_at.elapsed() < MAX_STANDSTILL,
            "the worker has made no progress for {} hours: check its disk",
            MAX_STANDSTILL.as_secs() / 3600
        );
        Ok(JobEvent::Progress(bytes))
    }

    fn begin_call(&mut self, call: StorageCall) {
        self.advanced_at = Instant::now();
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

#[cfg(test)]
mod tests {
    use futures::stream;
    use xebec_cluster_backup::BackupLocation;
    use xebec_node_rpc::v1::{FromWorker, WorkerJob};

    use super::*;
    use crate::StorageAccess;

    #[tokio::test(start_paused = true)]
    async fn a_job_fails_once_its_worker_has_stood_still() {
        const WORKING_MINUTES: u64 = 500;
        let reports = stream::iter(1..).then(async |minute: u64| {
            sleep(Duration::from_secs(60)).await;
            Ok(FromWorker { message: Some(Message::DoneBytes(minute.min(WORKING_MINUTES))) })
        });
        let (sender, _queued) = WorkerChannel::queue(WorkerJob::default());
        let root = BackupLocation::Local("/nowhere".into());
        let storage = RepositoryStorage { root, access: StorageAccess::Read };
        let started_at = Instant::now();
        let job = RunningJob::new(WorkerChannel { sender, messages: reports.boxed() }, storage);
        let error = job.finish().await.expect_err("it hangs");
        assert_eq!(error.to_string(), "the worker has made no progress for 6 hours: check its disk");
        assert_eq!(started_at.elapsed().as_secs() / 60, WORKING_MINUTES + 6 * 60);
    }
}
