//! A node's part in backups and restores. A worker process handles the data, see [`xebec_volume_backup`]. The agent
//! opens the volumes for it, passes its messages on, and does what concerns pods.

mod backup;
mod hooks;
mod leader_link;
mod restore;

use std::sync::Arc;

use anyhow::{Result, bail};
use futures::stream::BoxStream;
use tokio::sync::mpsc;
use xebec_client::Cache;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{FromWorker, JobResult, ToWorker, WorkerJob};
use xebec_runtime::Runtime;

use self::leader_link::{LeaderLink, keep_alive};
use crate::volume_folders::VolumeFolders;

#[derive(Clone)]
pub(crate) struct BackupJobs {
    pub(crate) folders: Arc<VolumeFolders>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) pods: Arc<Cache>,
}

impl BackupJobs {
    /// Must run to its end, which comes soon after the leader has left.
    pub(crate) async fn run(
        &self,
        requests: BoxStream<'static, ToWorker>,
        answers: mpsc::Sender<FromWorker>,
    ) {
        let mut leader = LeaderLink::new(requests, answers.clone());
        let outcome = tokio::select! {
            outcome = Box::pin(self.run_job(&mut leader)) => outcome,
            never = keep_alive(&answers) => match never {},
        };
        let last = outcome.map_or_else(|error| Message::Failure(format!("{error:#}")), Message::Result);
        if let Err(error) = leader.send(last).await {
            tracing::info!(%error, "a backup or a restore has ended early");
        }
    }

    async fn run_job(&self, leader: &mut LeaderLink) -> Result<JobResult> {
        let WorkerJob { key, task, .. } = leader.receive_job().await?;
        let job = WorkerJob { key, ..WorkerJob::default() };
        match task {
            Some(Task::BackUp(task)) => Box::pin(self.back_up(leader, job, task)).await,
            Some(Task::Restore(task)) => {
                Box::pin(self.restore(leader, job, task)).await.map(|()| JobResult::default())
            }
            _ => bail!("this node does not know the job: upgrade it"),
        }
    }
}
