//! `drain`: cordons nodes and evicts their pods. The eviction API enforces PodDisruptionBudgets.

mod last_copies;
mod volume_moves;

use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use futures::future::join_all;
use tokio::time::{sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, ListParams, Reason};
use xebec_ctl_core::drain::{DrainOptions, evict, plan_drain};
use xebec_model::pod;

use crate::cli::dry_run::DryRunArgs;
use crate::cli::durations;
use crate::cli::selectors;
use crate::commands::cordon::{self, NodeArgs};
use crate::output::Output;
use crate::session::Session;

/// Delay before a refused eviction is retried, as in kubectl.
const EVICTION_RETRY_DELAY: Duration = Duration::from_secs(5);
/// Interval at which the command checks whether an evicted pod is gone.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `drain`.
#[derive(Args)]
pub(crate) struct DrainArgs {
    #[command(flatten)]
    pub(crate) nodes: NodeArgs,
    /// Skip DaemonSet pods, which would be recreated immediately
    #[arg(long)]
    pub(crate) ignore_daemonsets: bool,
    /// Also evict pods with emptyDir volumes; their data is lost
    #[arg(long, visible_alias = "delete-local-data")]
    pub(crate) delete_emptydir_data: bool,
    /// Also evict pods without a controller; they are not recreated. Do not wait for the second copy of a replicated claim
    #[arg(long)]
    pub(crate) force: bool,
    /// Seconds for each pod to terminate gracefully; -1 uses the pod's own grace period
    #[arg(long, default_value_t = -1, allow_hyphen_values = true)]
    pub(crate) grace_period: i64,
    /// Maximum time to wait; 0 waits forever
    #[arg(long, value_parser = durations::parse_limit, default_value = "0s")]
    pub(crate) timeout: Duration,
    /// Evict only pods with these labels
    #[arg(long, value_parser = selectors::parse_labels)]
    pub(crate) pod_selector: Option<String>,
    /// First move the claims of the built-in classes to other nodes
    #[arg(long)]
    pub(crate) move_volumes: bool,
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
}

/// Drains the nodes one after the other.
pub(crate) async fn run(session: &Session, args: &DrainArgs, out: &mut Output) -> Result<()> {
    for name in args.nodes.names(session).await? {
        let name = name.as_str();
        cordon::set_unschedulable(session, args.dry_run, true, name, out).await?;
        let drained = evict_pods(session, args, name, out);
        let timeout_error =
            |_| anyhow!("unable to drain node {name:?}: global timeout reached: {:?}", args.timeout);
        timeout(args.timeout, drained).await.map_err(timeout_error)??;
        out.line(format!("node/{name} drained{}", args.dry_run.suffix()))?;
    }
    Ok(())
}

async fn evict_pods(session: &Session, args: &DrainArgs, name: &str, out: &mut Output) -> Result<()> {
    let params = ListParams {
        field_selector: format!("spec.nodeName={name}"),
        label_selector: args.pod_selector.clone().unwrap_or_default(),
        ..ListParams::default()
    };
    let pods = session.client.list(pod::KIND, "", &params).await?.items;
    let options = DrainOptions {
        ignore_daemonsets: args.ignore_daemonsets,
        delete_emptydir_data: args.delete_emptydir_data,
        force: args.force,
    };
    let plan = plan_drain(&pods, options);
    if !plan.errors.is_empty() {
        bail!("unable to drain node {name:?}: {}", plan.errors.join(", "));
    }
    for warning in plan.warnings {
        out.note(format!("Warning: {warning}"))?;
    }
    if !args.force {
        Box::pin(last_copies::wait_for_peers(session, name, args.dry_run.is_enabled(), out)).await?;
    }
    if args.move_volumes {
        Box::pin(volume_moves::run(session, args, name, &plan.evicted, out)).await?;
    }
    for pod in &plan.evicted {
        out.line(format!("evicting pod {}/{}{}", pod.namespace(), pod.name(), args.dry_run.suffix()))?;
    }
    if args.dry_run.is_client() {
        return Ok(());
    }
    let evictions = plan.evicted.iter().map(|pod| evict_until_gone(session, args, pod));
    for (outcome, pod) in join_all(evictions).await.into_iter().zip(&plan.evicted) {
        outcome.map_err(|error| anyhow!("pod {}/{}: {error}", pod.namespace(), pod.name()))?;
        out.line(format!("pod/{} evicted", pod.name()))?;
    }
    Ok(())
}

/// Evicts a pod and waits until it is gone. An eviction that a PodDisruptionBudget refuses is retried.
async fn evict_until_gone(session: &Session, args: &DrainArgs, pod: &Object) -> Result<(), ApiError> {
    let session = &args.dry_run.writing_session(session);
    let grace_period_seconds = (args.grace_period >= 0).then_some(args.grace_period);
    loop {
        match evict(session, pod, grace_period_seconds).await {
            Ok(()) => break,
            Err(error) if error.reason == Reason::NotFound => return Ok(()),
            Err(error) if error.reason == Reason::Conflict && is_gone(session, pod).await? => return Ok(()),
            Err(error) if error.reason == Reason::TooManyRequests => sleep(EVICTION_RETRY_DELAY).await,
            Err(error) => return Err(error),
        }
    }
    if !args.dry_run.is_enabled() {
        while !is_gone(session, pod).await? {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

async fn is_gone(session: &Session, pod: &Object) -> Result<bool, ApiError> {
    let found = session.client.find(pod::KIND, pod.namespace(), pod.name()).await?;
    Ok(found.is_none_or(|found| found.uid() != pod.uid()))
}
