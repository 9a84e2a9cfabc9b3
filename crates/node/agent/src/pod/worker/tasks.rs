//! The tasks that run beside a pod's worker. They end with it.

use std::collections::BTreeMap;

use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};

use super::image_pulls::RunningPulls;
use crate::pod::model::WorkerMessage;
use crate::pod::probe::ProbeTasks;

pub(super) struct PodTasks {
    /// Leads to the worker's inbox.
    pub(super) messages: mpsc::Sender<WorkerMessage>,
    pub(super) probes: ProbeTasks,
    pub(super) pulls: RunningPulls,
    pub(super) hooks: JoinSet<()>,
    /// Running `preStop` hooks, by run ID.
    pub(super) pre_stops: BTreeMap<String, AbortHandle>,
    /// Keeps the pod's volumes up to date.
    refresher: JoinHandle<()>,
}

impl PodTasks {
    pub(super) fn new(messages: mpsc::Sender<WorkerMessage>, refresher: JoinHandle<()>) -> Self {
        Self {
            messages,
            probes: Default::default(),
            pulls: Default::default(),
            hooks: Default::default(),
            pre_stops: Default::default(),
            refresher,
        }
    }

    /// Must be called before the volumes are removed, so that nothing writes to them.
    pub(super) async fn stop_refresher(&mut self) {
        self.refresher.abort();
        if !self.refresher.is_finished() {
            // The task was aborted, so an error is expected.
            let _ = (&mut self.refresher).await;
        }
    }

    pub(super) async fn stop(&mut self) {
        self.stop_refresher().await;
        self.hooks.shutdown().await;
        self.pulls.stop().await;
        self.probes.stop().await;
    }
}
