//! `set`: changes images, environment variables and resources in pod templates.

mod env;
mod image;
mod resources;

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::field::Field;
use xebec_model::{Container, PodSpec, container, cron_job, pod, pod_spec, workload};

use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::output::Output;
use crate::selection::object_selector::{self, ObjectSelector};
use crate::selection::resource_arg::distinct_plural;
use crate::session::Session;
use crate::session::update::update_with_retry;

#[derive(Subcommand)]
pub(crate) enum SetCommand {
    /// Set container images: set image deployment/web web=example.com/web:2
    Image(SetArgs),
    /// Set or remove environment variables: set env deployment/web COLOR=blue OLD-
    Env(EnvArgs),
    /// Set requests and limits: set resources deployment/web --limits cpu=1,memory=128Mi
    Resources(ResourcesArgs),
}

/// Arguments of every `set` subcommand.
#[derive(Args)]
pub(crate) struct SetArgs {
    /// TYPE NAME or TYPE/NAME, followed by the changes
    #[arg(required_unless_present = "filename", value_name = "ARGS")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

#[derive(Args)]
pub(crate) struct EnvArgs {
    #[command(flatten)]
    pub(crate) common: SetArgs,
    /// The containers to change; * is a wildcard
    #[arg(short, long, default_value = "*")]
    pub(crate) containers: String,
    /// Add a variable for each key of this ConfigMap or Secret
    #[arg(long, value_name = "TYPE/NAME")]
    pub(crate) from: Option<String>,
    /// A prefix for the names of the variables that --from adds
    #[arg(long, default_value = "", requires = "from")]
    pub(crate) prefix: String,
    /// Import only these keys with --from
    #[arg(long, value_delimiter = ',', requires = "from")]
    pub(crate) keys: Vec<String>,
    /// List the variables instead of changing them
    #[arg(long)]
    pub(crate) list: bool,
}

#[derive(Args)]
pub(crate) struct ResourcesArgs {
    #[command(flatten)]
    pub(crate) common: SetArgs,
    /// The containers to change; * is a wildcard
    #[arg(short, long, default_value = "*")]
    pub(crate) containers: String,
    /// The resource requests, such as cpu=500m,memory=64Mi
    #[arg(long, default_value = "")]
    pub(crate) requests: String,
    /// The resource limits, such as cpu=1,memory=128Mi
    #[arg(long, default_value = "")]
    pub(crate) limits: String,
}

/// Runs a `set` subcommand.
pub(crate) async fn run(session: &Session, command: &SetCommand, out: &mut Output) -> Result<()> {
    match command {
        SetCommand::Image(args) => {
            let (words, images) = split_changes(&args.words, image::is_change);
            let images = image::parse_changes(&images)?;
            update_each(session, &words, args, "image updated", out, |o| image::set(o, &images)).await
        }
        SetCommand::Env(args) => {
            let (words, changes) = split_changes(&args.common.words, env::is_change);
            if args.list {
                return env::list(session, &words, &args.common.object_selector, out).await;
            }
            let mut all = Vec::new();
            if let Some(source) = &args.from {
                all = env::variables_from(session, source, &args.prefix, &args.keys).await?;
            }
            if args.from.is_none() || !changes.is_empty() {
                all.extend(env::parse_changes(&changes)?);
            }
            let set = |object: &mut Object| env::set(object, &args.containers, &all);
            update_each(session, &words, &args.common, "env updated", out, set).await
        }
        SetCommand::Resources(args) => {
            let changes = resources::parse_changes(&args.requests, &args.limits)?;
            let set = |object: &mut Object| resources::set(object, &args.containers, &changes);
            let message = "resource requirements updated";
            update_each(session, &args.common.words, &args.common, message, out, set).await
        }
    }
}

fn split_changes(words: &[String], is_change: impl Fn(&str) -> bool) -> (Vec<String>, Vec<String>) {
    words.iter().cloned().partition(|word| !is_change(word))
}

/// Applies an edit to each selected object and prints the objects that changed.
async fn update_each(
    session: &Session,
    words: &[String],
    args: &SetArgs,
    message: &str,
    out: &mut Output,
    edit: impl Fn(&mut Object) -> Result<()>,
) -> Result<()> {
    let mut printer = ChangePrinter::default();
    let writing = args.output_args.dry_run.writing_session(session);
    for (resource, object) in object_selector::fetch_objects(session, words, &args.object_selector).await? {
        pod_spec_field(resource)?;
        let changed = if args.output_args.dry_run.is_client() {
            let mut edited = object.clone();
            edit(&mut edited)?;
            (edited != object).then_some(edited)
        } else {
            update_with_retry(&writing.in_namespace_of(&object), resource, object.name(), &edit).await?
        };
        if let Some(changed) = changed {
            printer.print_change(&args.output_args, resource, changed, message, out)?;
        }
    }
    Ok(())
}

/// The field of the pod spec in objects of this kind.
fn pod_spec_field(resource: &Resource) -> Result<Field<Object, PodSpec>> {
    match resource.built_in_kind().unwrap_or_default() {
        "Pod" => Ok(pod::SPEC),
        "CronJob" => Ok(cron_job::spec::job_template::spec::template::SPEC),
        "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet" | "Job" | "ReplicationController" => {
            Ok(workload::spec::template::SPEC)
        }
        _ => bail!("{} have no containers", distinct_plural(resource)),
    }
}

/// Calls `visit` for the matching containers, then for the matching init containers. At least one must match.
fn for_each_container(
    object: &mut Object,
    pattern: &str,
    mut visit: impl FnMut(&mut Container),
) -> Result<()> {
    let resource = xebec_kinds::resource_table::by_kind(object.api_version(), object.kind());
    let spec = pod_spec_field(resource.ok_or_else(|| anyhow::anyhow!("unknown kind {}", object.kind()))?)?;
    let lists = [pod_spec::CONTAINERS, pod_spec::INIT_CONTAINERS];
    if !lists.iter().flat_map(|list| list.get(spec.get(object))).any(|it| matches_name(pattern, it)) {
        bail!("{} has no container {pattern:?}", object.name());
    }
    for list in lists {
        list.items_mut(spec.ensure(object)).filter(|it| matches_name(pattern, it)).for_each(&mut visit);
    }
    Ok(())
}

/// Returns whether a container's name matches a pattern with at most one `*`.
fn matches_name(pattern: &str, container: &Container) -> bool {
    let name = container::NAME.get(container);
    let Some((before, after)) = pattern.split_once('*') else { return pattern == name };
    name.len() >= before.len() + after.len() && name.starts_with(before) && name.ends_with(after)
}

#[cfg(test)]
mod tests;
