//! Who wants the node drained: its administrator, its host, or both. Each withdraws only its own request.
//!
//! The administrator's request is a file with the host's boot ID, so it outlasts the agent but not a reboot.

use std::path::PathBuf;

use tokio::sync::watch;
use xebec_files::{boot_id, if_found};

use crate::node::drain_order::{DrainOrder, DrainStage, ShutdownWindow};

/// The requests, and what became of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DrainState {
    is_manual: bool,
    pub(super) shutdown: Option<ShutdownWindow>,
    /// `None` until the drain for these requests has ended.
    pub(super) outcome: Option<Result<(), String>>,
}

impl DrainState {
    /// The order with which the drain begins; `None` if nobody wants one.
    pub(crate) fn first_order(&self) -> Option<DrainOrder> {
        let order = DrainOrder { stage: DrainStage::Ordinary, window: self.shutdown };
        (self.is_manual || self.shutdown.is_some()).then_some(order)
    }
}

/// Requests drains. Clones share their state.
#[derive(Clone)]
pub(crate) struct DrainRequests {
    state: watch::Sender<DrainState>,
    marker: PathBuf,
}

impl DrainRequests {
    /// Continues a drain that an earlier agent recorded in `marker` during this boot.
    pub(crate) fn load(marker: PathBuf) -> Self {
        let is_manual = std::fs::read_to_string(&marker).is_ok_and(|recorded| recorded == boot_id());
        Self { state: watch::Sender::new(DrainState { is_manual, shutdown: None, outcome: None }), marker }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<DrainState> {
        self.state.subscribe()
    }

    /// Drains the node for its administrator, and waits for the outcome.
    pub(crate) async fn drain(&self) -> Result<(), String> {
        if let Err(error) = std::fs::write(&self.marker, boot_id()) {
            // A full disk is a reason to drain a node.
            tracing::warn!(%error, "failed to record the drain: it ends when the agent restarts");
        }
        self.state.send_modify(|state| (state.is_manual, state.outcome) = (true, None));
        self.outcome().await
    }

    /// Withdraws the administrator's request.
    pub(crate) fn resume(&self) -> Result<(), String> {
        if self.is_shutting_down() {
            return Err("the host is shutting down: its pods start again after the next boot".to_owned());
        }
        if let Err(error) = if_found(std::fs::remove_file(&self.marker)) {
            return Err(format!("cannot remove {}: {error}", self.marker.display()));
        }
        self.state.send_modify(|state| (state.is_manual, state.outcome) = (false, None));
        Ok(())
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        self.state.borrow().shutdown.is_some()
    }

    /// Sets or withdraws the host's request. A shutdown that is announced twice keeps its first window.
    pub(crate) fn set_shutdown(&self, window: Option<ShutdownWindow>) {
        if window.is_some() != self.is_shutting_down() {
            self.state.send_modify(|state| (state.shutdown, state.outcome) = (window, None));
        }
    }

    /// Waits until the drain has ended or nobody wants it anymore.
    pub(crate) async fn outcome(&self) -> Result<(), String> {
        let mut states = self.subscribe();
        let ended = states.wait_for(|state| state.outcome.is_some() || state.first_order().is_none()).await;
        let outcome = ended.ok().and_then(|state| state.outcome.clone());
        outcome.unwrap_or_else(|| Err("the node was resumed before its pods had stopped".to_owned()))
    }

    /// Publishes the outcome of a drain, unless the requests have changed since it began.
    pub(super) fn finish(&self, began_with: &DrainState, outcome: Result<(), String>) {
        self.state.send_modify(|state| {
            if state == began_with {
                state.outcome = Some(outcome);
            }
        });
    }
}
