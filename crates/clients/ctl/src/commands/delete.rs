//! `delete`: deletes objects and waits until they are gone.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, anyhow};
use clap::{ArgAction, Args, ValueEnum};
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::{ApiError, DeleteParams, Propagation, Reason};
use xebec_kinds::resource::Resource;

use crate::cli::dry_run::DryRunArgs;
use crate::cli::durations;
use crate::output::{Output, error_hints};
use crate::selection::object_selector::{self, ObjectRef, ObjectSelector};
use crate::session::{Session, reference};

/// Arguments of `delete`.
#[derive(Args)]
pub(crate) struct DeleteArgs {
    /// TYPE NAME…, TYPE/NAME…, or TYPE with -l or --all
    #[arg(required_unless_present = "filename", conflicts_with = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
    /// Seconds to terminate gracefully; if omitted or -1, the object's own grace period
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) grace_period: Option<i64>,
    /// Delete immediately; the same as --grace-period 0
    #[arg(long)]
    pub(crate) force: bool,
    /// The same as --grace-period 1
    #[arg(long, conflicts_with_all = ["grace_period", "force"])]
    pub(crate) now: bool,
    /// Wait until the objects are gone
    #[arg(long, default_value_t = true, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub(crate) wait: bool,
    /// Maximum time to wait; 0 waits forever
    #[arg(long, value_parser = durations::parse_limit, default_value = "0s")]
    pub(crate) timeout: Duration,
    /// How to handle dependent objects
    #[arg(long, value_enum, default_value_t = Cascade::Background, num_args = 0..=1, default_missing_value = "background", require_equals = true)]
    pub(crate) cascade: Cascade,
    /// Ignore objects that do not exist
    #[arg(long)]
    pub(crate) ignore_not_found: bool,
    /// Print TYPE/NAME only
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<NameFormat>,
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
}

/// The only output format: TYPE/NAME.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum NameFormat {
    /// TYPE/NAME only
    Name,
}

/// What happens to dependent objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Cascade {
    /// Delete dependents after their owner
    Background,
    /// Delete dependents before their owner
    Foreground,
    /// Keep dependents
    Orphan,
}

/// Deletes all selected objects, then waits for all of them.
pub(crate) async fn run(session: &Session, args: &DeleteArgs, out: &mut Output) -> Result<ExitCode> {
    let mut code = ExitCode::SUCCESS;
    let mut deleted_objects: Vec<(&'static Resource, Object)> = Vec::new();
    let targets = object_selector::resolve_targets(session, &args.words, &args.object_selector).await?;
    if targets.is_empty() {
        out.note("No resources found")?;
    }
    for target in targets {
        let outcome = match target {
            Ok(ObjectRef { resource, namespace, name }) => {
                delete_object(session, args, resource, &namespace, &name).await.map(|o| (resource, o))
            }
            Err(error) => Err(error),
        };
        match outcome {
            Ok((resource, Some(object))) => {
                let name = reference(resource, object.name());
                let deleted = if grace_period_seconds(args) == Some(0) { "force deleted" } else { "deleted" };
                match args.output {
                    Some(NameFormat::Name) => out.line(name)?,
                    None => out.line(format!("{name} {deleted}{}", args.dry_run.suffix()))?,
                }
                deleted_objects.push((resource, object));
            }
            Ok((_, None)) => {}
            Err(error) => {
                out.error(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    if args.wait && !args.dry_run.is_enabled() {
        wait_for_deletion(session, args, &deleted_objects, out).await?;
    }
    Ok(code)
}

fn grace_period_seconds(args: &DeleteArgs) -> Option<u32> {
    if args.now {
        return Some(1);
    }
    let seconds = args.grace_period.or(args.force.then_some(0));
    seconds.and_then(|seconds| u32::try_from(seconds.min(u32::MAX.into())).ok())
}

async fn delete_object(
    session: &Session,
    args: &DeleteArgs,
    resource: &'static Resource,
    namespace: &str,
    name: &str,
) -> Result<Option<Object>, String> {
    let propagation = match args.cascade {
        Cascade::Background => Propagation::Background,
        Cascade::Foreground => Propagation::Foreground,
        Cascade::Orphan => Propagation::Orphan,
    };
    let params = DeleteParams {
        grace_period_seconds: grace_period_seconds(args),
        propagation,
        ..DeleteParams::default()
    };
    let writing = args.dry_run.writing_session(session);
    let deleted = match session.client.get(resource, namespace, name).await {
        Ok(object) if args.dry_run.is_client() => Ok(object),
        Ok(object) => delete_found(&writing, resource, &object, params).await,
        // The user may have permission to delete the object without permission to read it.
        Err(error) if error.reason == Reason::Forbidden && !args.dry_run.is_client() => {
            writing.client.delete(resource, namespace, name, &params).await
        }
        Err(error) => Err(error),
    };
    match deleted {
        Ok(object) => Ok(Some(object)),
        Err(error) if error.reason == Reason::NotFound && args.ignore_not_found => Ok(None),
        Err(error) => Err(error_hints::format_api_error(&error)),
    }
}

/// Deletes exactly this object, by its uid. A retry after a lost answer cannot delete a new object of the
/// same name. An object that is already gone counts as deleted.
pub(super) async fn delete_found(
    session: &Session,
    resource: &'static Resource,
    object: &Object,
    params: DeleteParams,
) -> Result<Object, ApiError> {
    let params = DeleteParams { uid: object.uid().to_owned(), ..params };
    match session.client.delete(resource, object.namespace(), object.name(), &params).await {
        Err(error) if error.reason == Reason::NotFound => Ok(object.clone()),
        outcome => outcome,
    }
}

async fn wait_for_deletion(
    session: &Session,
    args: &DeleteArgs,
    deleted_objects: &[(&'static Resource, Object)],
    out: &mut Output,
) -> Result<()> {
    let all = async {
        for (resource, object) in deleted_objects {
            wait_until_gone(session, resource, object).await?;
        }
        Ok::<(), ApiError>(())
    };
    out.write_bytes(b"")?;
    let timeout_message =
        "timed out waiting for the deletion: use `xctl get` to check for finalizers or a grace period";
    Ok(timeout(args.timeout, all).await.map_err(|_| anyhow!(timeout_message))??)
}

/// Waits until the object is gone. A new object of the same name counts as gone.
pub(super) async fn wait_until_gone(
    session: &Session,
    resource: &'static Resource,
    object: &Object,
) -> Result<(), ApiError> {
    match session.client.find(resource, object.namespace(), object.name()).await? {
        Some(found) if found.uid() == object.uid() => {}
        _ => return Ok(()),
    }
    let (cache, mut changes) = session.watch_object(resource, object.namespace(), object.name());
    cache.synced().await;
    while cache.get(object.namespace(), object.name()).is_some_and(|found| found.uid() == object.uid()) {
        if let Err(tokio::sync::broadcast::error::RecvError::Closed) = changes.recv().await {
            break;
        }
    }
    cache.stop().await;
    Ok(())
}
