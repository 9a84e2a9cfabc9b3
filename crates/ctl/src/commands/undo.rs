//! `undo`: takes changes back. A master plans, and this sends the plan as ordinary writes.
//!
//! Each write holds only for the version that the plan has seen, so a change in the meantime is never overwritten.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal as _};

use anyhow::{Result, bail, ensure};
use clap::Args;
use xebec_api::object::Object;
use xebec_client::{DeleteParams, Reason, ResourceName};
use xebec_history::answers::{UndoPlan, UndoStep, WriteAction};

use crate::cli::dry_run::DryRunArgs;
use crate::commands::history::{HistorySubject, object_reference, print_diff};
use crate::output::{Output, error_hints};
use crate::session::Session;

/// The arguments of `undo`.
#[derive(Args)]
pub(crate) struct UndoArgs {
    #[command(flatten)]
    subject: HistorySubject,
    /// Take back all changes after this, such as 10m, 14:02 or a revision (default: only the last one)
    #[arg(long, value_name = "TIME|REVISION")]
    to: Option<String>,
    /// Do not ask
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

/// Asks first, unless the plan only brings one named object back.
pub(crate) async fn run(session: &Session, args: &UndoArgs, out: &mut Output) -> Result<()> {
    let request = args.subject.request(session, args.to.as_deref()).await?;
    let is_named = request.target.as_ref().is_some_and(|target| !target.name.is_empty());
    ensure!(
        is_named || args.to.is_some(),
        "name an object, or a time with --to: `xctl history` lists the changes"
    );
    let mut plan = session.plan_undo(&request).await?;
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
        renew_preconditions(&mut plan, session.plan_undo(&request).await?);
    }
    let session = args.dry_run.writing_session(session);
    let mut failed = 0;
    for step in &plan.steps {
        let name = object_reference(&step.target);
        match execute(&session, step).await {
            Ok(()) => out.line(format!("{name} {}{}", step.action.past_verb(), args.dry_run.suffix()))?,
            Err(error) if is_named => return Err(error),
            Err(error) => {
                out.error(&format!("{name}: {}", error_hints::format_error(&error)));
                failed += 1;
            }
        }
    }
    ensure!(
        failed == 0,
        "{failed} of {} writes failed; a second run plans only what is left",
        plan.steps.len()
    );
    Ok(())
}

/// A workload in trouble gets a new status while the user reads the plan. Its generation shows that nothing else is new.
pub(crate) fn renew_preconditions(plan: &mut UndoPlan, newer: UndoPlan) {
    let spec_version = |step: &UndoStep| {
        let object = Object::from_json(step.object.get().as_bytes()).ok().filter(|it| it.generation() > 0)?;
        Some((object.uid().to_owned(), object.generation()))
    };
    let mut newer: BTreeMap<_, _> =
        newer.steps.into_iter().filter_map(|step| Some((spec_version(&step)?, step))).collect();
    for step in &mut plan.steps {
        if let Some(same) = spec_version(step).and_then(|version| newer.remove(&version))
            && (same.action, &same.diff) == (step.action, &step.diff)
        {
            *step = same;
        }
    }
}

fn print_plan(plan: &UndoPlan, out: &mut Output) -> Result<()> {
    for step in &plan.steps {
        out.line(format!("{} {}", step.action.verb(), object_reference(&step.target)))?;
        print_diff(&step.diff, out)?;
        out.lines(step.warnings.iter().map(|warning| format!("    ! {warning}")))?;
    }
    Ok(out.lines(plan.notes.iter().map(|note| format!("! {note}")))?)
}

async fn confirm(out: &mut Output) -> Result<()> {
    ensure!(
        io::stdin().is_terminal() && !cfg!(test),
        "nothing was changed: add --yes to carry out this plan"
    );
    out.write_error_bytes(b"Carry out this plan? [y/N] ")?;
    // The connection must go on answering pings.
    let answer = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await??;
    ensure!(
        matches!(answer.unwrap_or_default().trim().to_lowercase().as_str(), "y" | "yes"),
        "nothing was changed"
    );
    Ok(())
}

pub(crate) async fn execute(session: &Session, step: &UndoStep) -> Result<()> {
    let client = &session.client;
    let target = &step.target;
    let object = Object::from_json(step.object.get().as_bytes())?;
    let version = object.api_version().rsplit('/').next().unwrap_or_default();
    let [group, plural, version] =
        [&target.group, &target.resource, version].map(|text| text.to_owned().into());
    let resource = &ResourceName { group, plural, version };
    let outcome = match step.action {
        WriteAction::Create => match client.create(resource, &object).await {
            // A controller makes this one as soon as its namespace is back.
            Err(error)
                if error.reason == Reason::AlreadyExists
                    && object_reference(target) == "serviceaccount/default" =>
            {
                client.update(resource, &object).await
            }
            created => created,
        },
        WriteAction::Update => client.update(resource, &object).await,
        WriteAction::Delete => {
            let [uid, resource_version] = [object.uid(), object.resource_version()].map(str::to_owned);
            let params = DeleteParams { uid, resource_version, ..DeleteParams::default() };
            client.delete(resource, &target.namespace, &target.name, &params).await
        }
    };
    match outcome {
        Err(error) if matches!(error.reason, Reason::Conflict | Reason::AlreadyExists) => {
            bail!("the object has changed since the plan was made: look at its history, and try again")
        }
        outcome => Ok(outcome.map(drop)?),
    }
}
