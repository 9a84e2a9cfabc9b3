//! Drains a node as `xctl drain` does, but waits for nothing: what would hold that command up is reported.

use anyhow::{Result, bail, ensure};
use futures::future::join_all;
use xebec_apimachinery::object::Object;
use xebec_client::{ListParams, Reason};
use xebec_ctl_core::Session;
use xebec_ctl_core::drain::{DrainOptions, evict, find_last_copy, plan_drain, set_unschedulable};
use xebec_ctl_core::error_hints::format_api_error;
use xebec_model::pod;

/// The dialog shows the warnings, so the user's consent stands for the options.
const OPTIONS: DrainOptions =
    DrainOptions { ignore_daemonsets: true, delete_emptydir_data: true, force: true };

/// A drain that waits for the user's consent.
pub(crate) struct PendingDrain {
    node: String,
    /// Only these are evicted, and none that has come since.
    pub(crate) pods: Vec<Object>,
    pub(crate) warnings: Vec<String>,
}

impl PendingDrain {
    pub(super) async fn plan(session: &Session, node: &str) -> Result<Self> {
        refuse_last_copy(session, node).await?;
        let params = ListParams {
            field_selector: format!("{}={node}", pod::spec::NODE_NAME),
            ..ListParams::default()
        };
        let pods = session.client.list(pod::KIND, "", &params).await?.items;
        let plan = plan_drain(&pods, OPTIONS);
        debug_assert!(plan.errors.is_empty(), "every option is set");
        Ok(Self {
            node: node.to_owned(),
            pods: plan.evicted.into_iter().cloned().collect(),
            warnings: plan.warnings,
        })
    }

    pub(super) async fn carry_out(self, session: &Session) -> Result<String> {
        let node = &self.node;
        refuse_last_copy(session, node).await?;
        set_unschedulable(session, node, true).await?;
        let outcomes = join_all(self.pods.iter().map(|pod| evict(session, pod, None))).await;
        let refusals = self.pods.iter().zip(outcomes).filter_map(|(pod, outcome)| {
            // With either reason, the pod is gone already.
            let error =
                outcome.err().filter(|error| !matches!(error.reason, Reason::NotFound | Reason::Conflict))?;
            Some(format!("{}/{}: {}", pod.namespace(), pod.name(), format_api_error(&error)))
        });
        let refusals = Vec::from_iter(refusals);
        ensure!(
            refusals.is_empty(),
            "cordoned {node}, but {} of {} pods stay; drain it again later. {}",
            refusals.len(),
            self.pods.len(),
            refusals.join("; ")
        );
        Ok(format!("Cordoned {node}. Its pods are leaving."))
    }
}

async fn refuse_last_copy(session: &Session, node: &str) -> Result<()> {
    if let Some(claim) = find_last_copy(session, node).await? {
        bail!("{node} has the only current copy of {claim}: drain it when both copies are current");
    }
    Ok(())
}
