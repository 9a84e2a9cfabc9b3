//! `undo`: takes changes back. A master plans, and this sends the plan as ordinary writes.

use std::io;

use anyhow::{Result, ensure};
use clap::Args;
use xebec_ctl_core::undo::{check_needs, execute, object_reference, renew_preconditions};
use xebec_history::answers::{UndoPlan, UndoStep, WriteAction};

use crate::cli::dry_run::DryRunArgs;
use crate::commands::history::{HistorySubject, print_diff};
use crate::output::{Output, error_hints};
use crate::session::Session;

/// The arguments of `undo`.
#[derive(Args)]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    subject: HistorySubject,
    /// Take back all changes after this time, such as 10m, 14:02 or a revision (default: only the last one)
    #[arg(long, value_name = "TIME|REVISION")]
    to: Option<String>,
    /// Also bring back Jobs and pods that had finished, which then run again
    #[arg(long)]
    run_finished: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

/// Prints the plan and carries it out. It asks first, unless the plan is for one named object and destroys nothing.
pub(crate) async fn run(session: &Session, args: &UndoArgs, out: &mut Output) -> Result<()> {
    let request = args.subject.request(session, args.to.as_deref()).await?;
    let is_named = request.target.as_ref().is_some_and(|target| !target.name.is_empty());
    ensure!(
        is_named || args.to.is_some(),
        "name an object, or a time with --to: `xctl history` lists the changes"
    );
    let mut plan = session.plan_undo(&request).await?;
    if args.run_finished {
        plan.run_finished();
    }
    ensure!(!is_named || plan.notes.is_empty(), "{}", plan.notes.join("; "));
    print_plan(&plan, out)?;
    if plan.steps.is_empty() {
        ensure!(plan.notes.is_empty(), "none of these changes can be taken back");
        return Ok(out.note(
            "Everything is as it was then. To take a change back, name a time or a revision before it.",
        )?);
    }
    if args.dry_run.is_client() {
        return Ok(());
    }
    let may_destroy = |step: &UndoStep| {
        step.action == WriteAction::Delete || step.action == WriteAction::Update && !step.warnings.is_empty()
    };
    let is_risky = !is_named || plan.steps.iter().any(may_destroy);
    if is_risky && !args.yes && !args.dry_run.is_enabled() {
        confirm(out).await?;
        renew_preconditions(&mut plan, session.plan_undo(&request).await?)?;
    }
    let session = args.dry_run.writing_session(session);
    let mut failed = Vec::new();
    for step in &plan.steps {
        let name = object_reference(&step.target);
        let outcome = match check_needs(step, &failed) {
            Ok(()) => execute(&session, step).await,
            refusal => refusal,
        };
        match outcome {
            Ok(()) => out.line(format!("{name} {}{}", step.action.past_verb(), args.dry_run.suffix()))?,
            Err(error) if is_named => return Err(error),
            Err(error) => {
                out.error(&format!("{name}: {}", error_hints::format_error(&error)));
                failed.push(step);
            }
        }
    }
    ensure!(
        failed.is_empty(),
        "{} of {} writes failed; a second run plans only what is left",
        failed.len(),
        plan.steps.len()
    );
    Ok(())
}

fn print_plan(plan: &UndoPlan, out: &mut Output) -> Result<()> {
    for step in &plan.steps {
        out.line(format!("{} {}", step.action.verb(), object_reference(&step.target)))?;
        print_diff(&step.diff, out)?;
        out.lines(step.warnings.iter().map(|warning| format!("    ! {warning}")))?;
        out.lines(step.security_warning.iter().map(|warning| format!("    ! SECURITY: {warning}")))?;
    }
    out.lines(plan.security_summary().iter().map(|summary| format!("! {summary}")))?;
    Ok(out.lines(plan.notes.iter().map(|note| format!("! {note}")))?)
}

async fn confirm(out: &mut Output) -> Result<()> {
    ensure!(out.is_interactive, "nothing was changed: add --yes to carry out this plan");
    out.write_error_bytes(b"Carry out this plan? [y/N] ")?;
    // Another thread waits for the answer, so that this one keeps the connection to the master alive.
    let answer = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await??;
    ensure!(
        matches!(answer.unwrap_or_default().trim().to_lowercase().as_str(), "y" | "yes"),
        "nothing was changed"
    );
    Ok(())
}
