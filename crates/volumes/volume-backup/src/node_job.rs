//! A job on a node, and the gateway that stands between its worker and the repository.
//!
//! The node gets neither the repository's key nor any of its files. Its calls go to a second worker, on the master,
//! which shows it a repository with only the data of the job's own claims.

use anyhow::{Context as _, Result, bail, ensure};
use futures::stream::{self, StreamExt as _};
use ring::hmac;
use rustic_core::repofile::MasterKey;
use tokio::sync::mpsc;
use xebec_node_rpc::v1::from_worker::Message;
use xebec_node_rpc::v1::worker_job::Task;
use xebec_node_rpc::v1::{FromWorker, GatewayTask, RepositoryKey, ToWorker, WorkerJob, to_worker};

use crate::worker_channel::{ENDED_EARLY, MAX_OPEN_CALLS, QUEUED_MESSAGES, WorkerChannel};

/// The two halves of a backup or a restore.
pub struct NodeJob {
    /// For the worker on the node.
    pub on_node: WorkerJob,
    /// For a worker on this master.
    pub gateway: WorkerJob,
}

impl NodeJob {
    /// # Errors
    /// For a task that no node does.
    pub fn new(key: RepositoryKey, task: Task) -> Result<Self> {
        let mut shown = GatewayTask::default();
        match &task {
            Task::BackUp(backup) => {
                let parents = backup.sources.iter().map(|source| source.parent_id.clone());
                shown.parent_ids = parents.filter(|id| !id.is_empty()).collect();
            }
            Task::Restore(restore) => shown.restored_id = restore.backup.as_ref().map(|it| it.id.clone()),
            Task::Measure(measure) => shown.restored_id = measure.backup.as_ref().map(|it| it.id.clone()),
            _ => bail!("only backups and restores run on a node"),
        }
        let node_key =
            RepositoryKey { master_key: serde_json::to_string(&derive_node_key(&key))?, ..key.clone() };
        Ok(Self {
            on_node: WorkerJob { key: Some(node_key), task: Some(task), ..WorkerJob::default() },
            gateway: WorkerJob { key: Some(key), task: Some(Task::Gateway(shown)), ..WorkerJob::default() },
        })
    }

    /// Makes one worker of the two: the node does the work, and the gateway makes the calls.
    #[must_use]
    pub fn connect(node: WorkerChannel, gateway: WorkerChannel) -> WorkerChannel {
        let (sender, from_master) = mpsc::channel(QUEUED_MESSAGES);
        let router = MessageRouter { node, gateway, from_master, open_calls: 0, has_node_ended: false };
        let messages = stream::unfold(router, async |mut router| Some((router.next_message().await, router)));
        WorkerChannel { sender, messages: messages.boxed() }
    }
}

/// The key of what a gateway shows. It opens nothing at the target.
///
/// It is the same in each job, because a backup tells by it which files are unchanged.
pub(crate) fn derive_node_key(key: &RepositoryKey) -> MasterKey {
    let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA512, key.master_key.as_bytes()), b"jobs on nodes");
    let (encrypt, mac) = derived.as_ref().split_at(32);
    let (k, r) = mac.split_at(16);
    let mut node_key = MasterKey::new();
    (node_key.encrypt, node_key.mac.k, node_key.mac.r) = (encrypt.to_vec(), k.to_vec(), r.to_vec());
    node_key
}

struct MessageRouter {
    node: WorkerChannel,
    gateway: WorkerChannel,
    from_master: mpsc::Receiver<ToWorker>,
    /// Those of the node that the gateway has not answered yet.
    open_calls: usize,
    /// The gateway has its result, and ends the job.
    has_node_ended: bool,
}

impl MessageRouter {
    async fn next_message(&mut self) -> Result<FromWorker> {
        loop {
            let for_master = tokio::select! {
                Some(request) = self.from_master.recv() => {
                    let is_answer = matches!(request.message, Some(to_worker::Message::Answer(_)));
                    let worker = if is_answer { &self.gateway } else { &self.node };
                    send(&worker.sender, request.message).await;
                    None
                }
                message = self.gateway.messages.next() => {
                    self.route_from_gateway(message.context(ENDED_EARLY)??).await
                }
                message = self.node.messages.next(), if !self.has_node_ended => {
                    self.route_from_node(message.context(ENDED_EARLY)??).await?
                }
            };
            if let Some(message) = for_master {
                return Ok(message);
            }
        }
    }

    /// Returns the message if it is for the master.
    async fn route_from_node(&mut self, FromWorker { message }: FromWorker) -> Result<Option<FromWorker>> {
        let for_gateway = match message {
            Some(Message::Call(call)) => {
                self.open_calls += 1;
                ensure!(self.open_calls <= MAX_OPEN_CALLS, "the node makes too many calls at once");
                to_worker::Message::NodeCall(call)
            }
            Some(Message::Result(result)) => {
                self.has_node_ended = true;
                to_worker::Message::NodeResult(result)
            }
            message => return Ok(Some(FromWorker { message })),
        };
        send(&self.gateway.sender, Some(for_gateway)).await;
        Ok(None)
    }

    /// Returns the message if it is for the master.
    async fn route_from_gateway(&mut self, FromWorker { message }: FromWorker) -> Option<FromWorker> {
        match message {
            Some(Message::Answer(answer)) => {
                self.open_calls = self.open_calls.saturating_sub(1);
                send(&self.node.sender, Some(to_worker::Message::Answer(answer))).await;
                None
            }
            // The gateway's signs of life must not hide the silence of the node.
            Some(Message::DoneBytes(_)) => self.has_node_ended.then(FromWorker::default),
            message => Some(FromWorker { message }),
        }
    }
}

async fn send(worker: &mpsc::Sender<ToWorker>, message: Option<to_worker::Message>) {
    // If the worker has ended, its last message says why.
    let _ = worker.send(ToWorker { message }).await;
}
