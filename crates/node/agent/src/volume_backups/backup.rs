//! Holds the volumes of a backup, and runs the hooks and the pause that its worker asks for.
//!
//! However the job ends, the pause ends with it, and post hooks follow pre hooks.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_model::storage::uses_volume;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{BackupTask, JobResult, JobStep, StepOutcome, ToWorker, WorkerJob, to_worker};
use xebec_volume_backup::WorkerChannel;

use super::BackupJobs;
use super::hooks::{self, HookPhase};
use super::leader_link::{LeaderLink, WorkerEvent};
use crate::pod::volumes::holds::{HoldAccess, VolumeHold};
use crate::volume_folders::writer_pause::WriterPause;

struct BackupSteps<'a> {
    jobs: &'a BackupJobs,
    holds: Vec<VolumeHold>,
    pause_limit: Duration,
    /// Those whose post hooks are still to run.
    hooked_pods: Vec<Arc<Object>>,
    pause: Option<WriterPause>,
}

impl BackupJobs {
    pub(super) async fn back_up(
        &self,
        leader: &mut LeaderLink,
        mut job: WorkerJob,
        mut task: BackupTask,
    ) -> Result<JobResult> {
        let mut steps = BackupSteps {
            jobs: self,
            holds: Vec::new(),
            pause_limit: Duration::from_millis(task.pause_limit_millis.into()),
            hooked_pods: Vec::new(),
            pause: None,
        };
        for source in &mut task.sources {
            tracing::info!(volume = source.volume, "backing up a volume");
            let hold = Box::pin(self.folders.pod_volumes.hold(&source.volume, HoldAccess::Shared)).await?;
            source.folder = hold.files.display().to_string();
            steps.holds.push(hold);
        }
        job.task = Some(Task::BackUp(task));
        let run = |scratch: PathBuf| async move {
            job.scratch = scratch.display().to_string();
            job.min_free_bytes = steps.jobs.folders.eviction.min_free_bytes(&scratch)?;
            let outcome = steps.serve(leader, WorkerChannel::spawn(job)?).await;
            for step in [JobStep::ResumePods, JobStep::RunPostHooks] {
                if let Err(error) = steps.take(step).await {
                    tracing::warn!(?step, "a step after a failed backup has failed: {error:#}");
                }
            }
            outcome
        };
        self.folders.with_scratch(run).await
    }
}

impl BackupSteps<'_> {
    async fn serve(&mut self, leader: &mut LeaderLink, mut worker: WorkerChannel) -> Result<JobResult> {
        loop {
            // The guard ends a pause at its limit, unless it is killed.
            let patience = if self.pause.is_some() { self.pause_limit * 2 } else { Duration::MAX };
            let Ok(event) = timeout(patience, leader.relay(&mut worker)).await else {
                self.pause.iter().for_each(WriterPause::thaw);
                continue;
            };
            let step = match event? {
                WorkerEvent::Done(result) => return Ok(result),
                WorkerEvent::Step(step) => step,
            };
            let failure = self.take(step).await.err().map(|error| format!("{error:#}")).unwrap_or_default();
            tracing::debug!(?step, failure, "took a step of a backup");
            let outcome = to_worker::Message::StepOutcome(StepOutcome { failure });
            // If the worker has ended, its last message says why.
            let _ = worker.sender.send(ToWorker { message: Some(outcome) }).await;
        }
    }

    async fn take(&mut self, step: JobStep) -> Result<()> {
        let BackupJobs { folders, runtime, pods } = self.jobs;
        match step {
            JobStep::RunPreHooks => {
                self.hooked_pods = pods.list();
                self.hooked_pods.retain(|pod| self.holds.iter().any(|hold| uses_volume(pod, &hold.volume)));
                hooks::run_all(&**runtime, &self.hooked_pods, HookPhase::Pre).await
            }
            JobStep::PausePods => {
                let pause =
                    WriterPause::begin(&folders.pod_volumes, &**runtime, &self.holds, self.pause_limit);
                self.pause = Some(pause.await?);
                Ok(())
            }
            JobStep::ResumePods => match self.pause.take() {
                Some(pause) => Ok(pause.end().await?),
                None => Ok(()),
            },
            JobStep::RunPostHooks => {
                let pods = std::mem::take(&mut self.hooked_pods);
                hooks::run_all(&**runtime, &pods, HookPhase::Post).await
            }
            JobStep::CloseVolume | JobStep::ReplaceVolume | JobStep::Unknown => {
                bail!("a backup has no step {step:?}")
            }
        }
    }
}
