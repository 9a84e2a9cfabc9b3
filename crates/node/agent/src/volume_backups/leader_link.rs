//! The leader's call for one job. Calls to the storage and their answers pass through without a look at them.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::{FromWorker, JobResult, JobStep, ToWorker, WorkerJob, to_worker};
use xebec_volume_backup::WorkerChannel;

const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);
const LEFT: &str = "the leader has ended the job";

pub(super) struct LeaderLink {
    requests: BoxStream<'static, ToWorker>,
    answers: mpsc::Sender<FromWorker>,
}

/// A message of the worker that is for the agent.
pub(super) enum WorkerEvent {
    Step(JobStep),
    Done(JobResult),
}

impl LeaderLink {
    pub(super) fn new(requests: BoxStream<'static, ToWorker>, answers: mpsc::Sender<FromWorker>) -> Self {
        Self { requests, answers }
    }

    /// Once `outdated` is canceled, the job ends as if the leader had left.
    pub(super) fn end_on(&mut self, outdated: CancellationToken) {
        let requests = std::mem::replace(&mut self.requests, stream::empty().boxed());
        self.requests = requests.take_until(outdated.cancelled_owned()).boxed();
    }

    pub(super) async fn receive_job(&mut self) -> Result<WorkerJob> {
        match self.requests.next().await.context(LEFT)?.message {
            Some(to_worker::Message::Job(job)) => Ok(job),
            _ => bail!("the call does not begin with a job"),
        }
    }

    pub(super) async fn send(&mut self, message: Message) -> Result<()> {
        self.answers.send(FromWorker { message: Some(message) }).await.ok().context(LEFT)
    }

    pub(super) async fn relay(&mut self, worker: &mut WorkerChannel) -> Result<WorkerEvent> {
        loop {
            let message = tokio::select! {
                request = self.requests.next() => {
                    // If the worker has ended, its last message says why.
                    let _ = worker.sender.send(request.context(LEFT)?).await;
                    continue;
                }
                message = worker.messages.next() => message.context("the worker process has ended early")??,
            };
            match message.message {
                None => {}
                // A slow leader must not hold up the end of a pause.
                progress @ Some(Message::DoneBytes(_)) => {
                    drop(self.answers.try_send(FromWorker { message: progress }))
                }
                Some(call @ Message::Call(_)) => self.send(call).await?,
                Some(Message::Step(step)) => return Ok(WorkerEvent::Step(step.try_into()?)),
                Some(Message::Result(result)) => return Ok(WorkerEvent::Done(result)),
                Some(Message::Failure(cause)) => bail!(cause),
                Some(Message::Answer(_)) => bail!("only a gateway answers calls"),
            }
        }
    }

    /// Has the leader take a step.
    pub(super) async fn take_step(&mut self, step: JobStep) -> Result<()> {
        self.send(Message::Step(step.into())).await?;
        let Some(to_worker::Message::StepOutcome(outcome)) =
            self.requests.next().await.context(LEFT)?.message
        else {
            bail!("the leader does not answer a step with its outcome")
        };
        ensure!(outcome.failure.is_empty(), outcome.failure);
        Ok(())
    }

    /// Runs `work` unless the leader leaves first.
    pub(super) async fn while_present<T>(&mut self, work: impl Future<Output = T>) -> Result<T> {
        tokio::select! {
            outcome = work => Ok(outcome),
            _ = self.requests.next() => bail!(LEFT),
        }
    }
}

/// Shows the leader that the job goes on, also while it waits for a hook or for pods.
pub(super) async fn keep_alive(answers: &mpsc::Sender<FromWorker>) -> Infallible {
    loop {
        sleep(KEEP_ALIVE_INTERVAL).await;
        // A full queue shows it too.
        let _ = answers.try_send(FromWorker::default());
    }
}
