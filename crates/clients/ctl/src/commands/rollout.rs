//! `rollout`: shows, restarts, pauses and reverts rollouts of workloads.

mod history;
mod progress;
mod undo;

use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use clap::{Args, Subcommand};
use tokio::sync::broadcast::error::RecvError;
use tokio::time::timeout;
use xebec_client::ListParams;
use xebec_ctl_core::workloads::restart;
use xebec_kinds::resource::Resource;
use xebec_model::deployment;

use crate::cli::durations;
use crate::cli::selectors;
use crate::output::Output;
use crate::selection::resource_arg::distinct_plural;
use crate::session::update::update_with_retry;
use crate::session::{Session, reference};
use progress::RolloutProgress;

#[derive(Subcommand)]
pub(crate) enum RolloutCommand {
    /// Watch a rollout until it finishes
    Status(StatusArgs),
    /// Replace all pods with a new rollout
    Restart(WorkloadArgs),
    /// Roll back to an earlier revision
    Undo(UndoArgs),
    /// List the revisions
    History(HistoryArgs),
    /// Stop rolling out changes to a Deployment's template
    Pause(WorkloadArgs),
    /// Resume a paused Deployment
    Resume(WorkloadArgs),
}

#[derive(Args)]
pub(crate) struct WorkloadArgs {
    /// TYPE NAME…, TYPE/NAME…, or TYPE for all workloads of that kind
    #[arg(required = true, value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    /// Select workloads by label, such as app=web
    #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
    pub(crate) selector: Option<String>,
}

#[derive(Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) workloads: WorkloadArgs,
    /// Wait until the rollout finishes
    #[arg(short, long, default_value_t = true, action = clap::ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub(crate) watch: bool,
    /// Maximum time to wait; 0 waits forever
    #[arg(long, value_parser = durations::parse_limit, default_value = "0s")]
    pub(crate) timeout: Duration,
}

#[derive(Args)]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    pub(crate) workloads: WorkloadArgs,
    /// The revision to roll back to; 0 for the previous one
    #[arg(long, default_value_t = 0)]
    pub(crate) to_revision: i64,
}

#[derive(Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    pub(crate) workloads: WorkloadArgs,
    /// Print the template of this revision
    #[arg(long, default_value_t = 0)]
    pub(crate) revision: i64,
}

/// Runs a `rollout` subcommand.
pub(crate) async fn run(session: &Session, command: &RolloutCommand, out: &mut Output) -> Result<()> {
    match command {
        RolloutCommand::Status(args) => {
            for (resource, name) in resolve_workloads(session, &args.workloads).await? {
                let followed = follow_status(session, args.watch, resource, &name, out);
                timeout(args.timeout, followed).await.map_err(|_| {
                    let workload = reference(resource, &name);
                    anyhow!("{workload} is not rolled out yet: see `xctl describe` for details")
                })??;
            }
        }
        RolloutCommand::Restart(args) => {
            for (resource, name) in resolve_workloads(session, args).await? {
                restart(session, resource, &name).await?;
                out.line(format!("{} restarted", reference(resource, &name)))?;
            }
        }
        RolloutCommand::History(args) => {
            for (resource, name) in resolve_workloads(session, &args.workloads).await? {
                history::run(session, resource, &name, args.revision, out).await?;
            }
        }
        RolloutCommand::Pause(args) => set_paused(session, args, true, out).await?,
        RolloutCommand::Resume(args) => set_paused(session, args, false, out).await?,
        RolloutCommand::Undo(args) => {
            for (resource, name) in resolve_workloads(session, &args.workloads).await? {
                let message = undo::run(session, resource, &name, args.to_revision).await?;
                out.line(format!("{} {message}", reference(resource, &name)))?;
            }
        }
    }
    Ok(())
}

/// Resolves the named workloads, or all of a kind in the namespace.
async fn resolve_workloads(
    session: &Session,
    args: &WorkloadArgs,
) -> Result<Vec<(&'static Resource, String)>> {
    let mut workloads = Vec::new();
    for arg in session.resource_args(&args.words).await? {
        let resource = arg.resource;
        if resource.group() != "apps"
            || !matches!(resource.kind(), "Deployment" | "DaemonSet" | "StatefulSet")
        {
            let plural = distinct_plural(resource);
            bail!("{plural} have no rollouts: only deployments, daemonsets and statefulsets do");
        }
        if !arg.names.is_empty() {
            if args.selector.is_some() {
                bail!("names cannot be combined with -l");
            }
            workloads.extend(arg.names.into_iter().map(|name| (resource, name)));
            continue;
        }
        let params =
            ListParams { label_selector: args.selector.clone().unwrap_or_default(), ..ListParams::default() };
        let list = session.client.list(resource, &session.namespace, &params).await?;
        workloads.extend(list.items.iter().map(|object| (resource, object.name().to_owned())));
    }
    if workloads.is_empty() {
        bail!("no matching workloads in namespace {}", session.namespace);
    }
    Ok(workloads)
}

async fn set_paused(session: &Session, args: &WorkloadArgs, paused: bool, out: &mut Output) -> Result<()> {
    let action = if paused { "paused" } else { "resumed" };
    for (resource, name) in resolve_workloads(session, args).await? {
        if resource.kind() != "Deployment" {
            bail!("{} cannot be {action}: only deployments can", resource.plural());
        }
        let changed = update_with_retry(session, resource, &name, |object| {
            deployment::spec::PAUSED.set_or_omit(object, paused);
            Ok(())
        });
        if changed.await?.is_none() {
            let state = if paused { "already paused" } else { "not paused" };
            bail!("{} is {state}", reference(resource, &name));
        }
        out.line(format!("{} {action}", reference(resource, &name)))?;
    }
    Ok(())
}

async fn follow_status(
    session: &Session,
    watch: bool,
    resource: &'static Resource,
    name: &str,
    out: &mut Output,
) -> Result<()> {
    let object = session.client.get(resource, &session.namespace, name).await?;
    if !watch {
        let (RolloutProgress::Waiting(text) | RolloutProgress::Done(text) | RolloutProgress::Failed(text)) =
            progress::rollout_progress(&object);
        return Ok(out.line(text)?);
    }
    let (cache, mut changes) = session.watch_object(resource, &session.namespace, name);
    cache.synced().await;
    let mut live = out.progress();
    let outcome = loop {
        let Some(object) = cache.get(&session.namespace, name) else {
            break Err(anyhow!("{} was deleted during the rollout", reference(resource, name)));
        };
        match progress::rollout_progress(&object) {
            RolloutProgress::Waiting(text) => live.update(out, text)?,
            RolloutProgress::Done(text) => break Ok(text),
            RolloutProgress::Failed(text) => break Err(anyhow!("{text}: see `xctl describe` for details")),
        }
        if let Err(RecvError::Closed) = changes.recv().await {
            break Err(anyhow!("the watch ended: run the command again"));
        }
    };
    live.finish();
    cache.stop().await;
    Ok(out.line(outcome?)?)
}
