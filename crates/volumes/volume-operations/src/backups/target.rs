//! The target of backups with its keys, and the jobs on its repository.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow};
use futures::{StreamExt as _, TryStreamExt as _};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use xebec_cluster_backup::BackupLocation;
use xebec_cluster_backup::s3::RetryPolicy;
use xebec_node_rpc::v1::folders_client::FoldersClient;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{JobResult, RepositoryKey, WorkerJob};
use xebec_volume_backup::{
    MAX_MESSAGE_BYTES, NodeJob, RepositoryStorage, RunningJob, StorageAccess, StorageFence, WorkerChannel,
};

use super::settings::{BackupKeys, BackupSettings};
use super::writer_mark::WriterMark;
use crate::master::VolumeMaster;

pub(crate) const NOT_ENABLED: &str =
    "backups are not enabled: an administrator runs `xctl backups enable TARGET`";

pub(crate) struct BackupTarget {
    pub(crate) folder: BackupLocation,
    pub(crate) keys: BackupKeys,
    pub(crate) repository_id: String,
    /// The IDs of this cluster's ancestors, and its own.
    pub(crate) own_clusters: Vec<String>,
}

impl BackupTarget {
    /// For a target whose repository is still to be opened.
    pub(crate) fn new(target: &str, keys: BackupKeys) -> Result<Self> {
        let folder = BackupLocation::parse(Path::new(target), |name| keys.variables.get(name).cloned())?;
        Ok(Self { folder, keys, repository_id: String::new(), own_clusters: Vec::new() })
    }

    pub(crate) fn load(master: &VolumeMaster) -> Result<Self> {
        let settings = BackupSettings::load(&master.state()).context(NOT_ENABLED)?;
        let keys = BackupKeys::unseal(&settings.sealed_keys, &*master.host)?;
        let own_clusters = settings.ancestors.into_iter().chain([master.cluster_id.clone()]).collect();
        Ok(Self { repository_id: settings.repository_id, own_clusters, ..Self::new(&settings.target, keys)? })
    }

    /// Nothing can tell a user who waits why a bucket takes minutes.
    pub(crate) fn for_user(self) -> Self {
        Self { folder: self.folder.with_retries(RetryPolicy::BRIEF), ..self }
    }

    pub(crate) fn storage(&self, access: StorageAccess) -> RepositoryStorage {
        RepositoryStorage { root: self.folder.join("volumes/"), access }
    }

    /// Has a worker of this master do a job.
    pub(crate) async fn run_here(&self, task: Task, access: StorageAccess) -> Result<JobResult> {
        let job = WorkerJob { key: Some(self.key()), task: Some(task), ..WorkerJob::default() };
        RunningJob::new(WorkerChannel::spawn(job)?, self.storage(access)).finish().await
    }

    pub(crate) async fn start_on_node(
        &self,
        master: &VolumeMaster,
        node: &str,
        task: Task,
        access: StorageAccess,
    ) -> Result<RunningJob> {
        let channel = master.api.outbound().node_channel(node).await?;
        let mut folders = FoldersClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
        let job = NodeJob::new(self.key(), task)?;
        let (sender, queued) = WorkerChannel::queue(job.on_node);
        let messages =
            folders.run_job(ReceiverStream::new(queued)).await.map_err(|it| node_error(node, &it))?;
        let node = node.to_owned();
        let messages = messages.into_inner().map_err(move |status| node_error(&node, &status)).boxed();
        let worker = NodeJob::connect(WorkerChannel { sender, messages }, WorkerChannel::spawn(job.gateway)?);
        Ok(RunningJob::new(worker, self.storage(access)))
    }

    /// Fails unless a majority confirms this master's term, and no other cluster has taken the target.
    pub(crate) fn leader_fence(&self, master: &Arc<VolumeMaster>, term: u64) -> StorageFence {
        let captured = (master.clone(), self.folder.clone());
        Arc::new(move || {
            let (master, folder) = captured.clone();
            Box::pin(async move {
                master.host.confirm_term(term).await?;
                WriterMark::check_not_taken(&folder, &master.cluster_id).await
            })
        })
    }

    /// Lets a worker change the repository behind [`Self::leader_fence`].
    pub(crate) fn leader_access(&self, master: &Arc<VolumeMaster>, term: u64) -> StorageAccess {
        StorageAccess::Lead(self.leader_fence(master, term))
    }

    fn key(&self) -> RepositoryKey {
        RepositoryKey { repository_id: self.repository_id.clone(), master_key: self.keys.master_key.clone() }
    }
}

pub(crate) fn node_error(node: &str, status: &Status) -> anyhow::Error {
    anyhow!("node {node}: {}", status.message())
}
