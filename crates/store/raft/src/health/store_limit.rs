//! Keeps the cluster's [`GrowthLimit`] current, and holds proposals against it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_state::Transaction;

use crate::health::growth::GrowthLimit;
use crate::node::raft_handle::{ProposeError, RaftHandle};

/// How long a refusal of growth is repeated before its figures are computed again.
const REFUSAL_LIFETIME: Duration = Duration::from_secs(2);

/// The last explanation of the limit. Computing one reads every object.
pub(super) struct GrowthRefusal {
    text: String,
    computed_at: Instant,
}

impl RaftHandle {
    /// Refuses a transaction that a full store has no room for.
    pub(crate) fn check_growth(&self, transaction: &Transaction) -> Result<(), ProposeError> {
        if self.health.limit.load().admits(&self.published.state.load(), transaction) {
            return Ok(());
        }
        Err(ProposeError::Full(self.explain_limit()))
    }

    pub(super) fn growth_refusal(&self) -> Option<String> {
        (self.published.state.load().object_bytes() >= self.health.limit_bytes())
            .then(|| self.explain_limit())
    }

    pub(super) fn set_quota(&self, bytes: u64) {
        self.health.knowledge().quota_bytes = bytes;
        self.update_limit();
    }

    pub(super) fn update_limit(&self) {
        let own = self.own_report();
        let knowledge = self.health.knowledge();
        let all = knowledge.peers.current(Instant::now()).chain([(self.peers.own_id, &own)]);
        let reports = all.filter(|(id, _)| own.voters.contains(id)).map(|(_, report)| report).collect();
        self.health.limit.store(Arc::new(GrowthLimit::from_reports(reports, own.voters.len())));
    }

    fn explain_limit(&self) -> String {
        if let Some(last) = &self.health.knowledge().refusal
            && last.computed_at.elapsed() < REFUSAL_LIFETIME
        {
            return last.text.clone();
        }
        let text = self.health.limit.load().explain(&self.published.state.load_full());
        self.health.knowledge().refusal =
            Some(GrowthRefusal { text: text.clone(), computed_at: Instant::now() });
        text
    }
}
