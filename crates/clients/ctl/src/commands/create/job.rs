//! `create job` and `create cronjob`: one container that runs to completion. `create job --from` runs the
//! template of a CronJob now.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::cron_job::spec::{SCHEDULE, job_template};
use xebec_model::object::metadata;
use xebec_model::{Container, PodSpec, RestartPolicy, container, job};

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::selection::resource_arg;
use crate::session::Session;

/// Marks a Job that a user created from a CronJob.
const INSTANTIATE_ANNOTATION: &str = "cronjob.kubernetes.io/instantiate";

#[derive(Args)]
pub(crate) struct JobArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The container image
    #[arg(long, required_unless_present = "from", conflicts_with = "from")]
    pub(crate) image: Option<String>,
    /// Use the template of this CronJob
    #[arg(long, value_name = "cronjob/NAME", conflicts_with = "command")]
    pub(crate) from: Option<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    /// The command to run instead of the image's default
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

#[derive(Args)]
pub(crate) struct CronJobArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The container image
    #[arg(long)]
    pub(crate) image: String,
    /// The schedule in cron format, such as '*/5 * * * *'
    #[arg(long)]
    pub(crate) schedule: String,
    /// The restart policy: OnFailure or Never
    #[arg(long, default_value = "OnFailure")]
    pub(crate) restart: String,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    /// The command to run instead of the image's default
    #[arg(last = true)]
    pub(crate) command: Vec<String>,
}

/// Builds the Job.
pub(super) async fn build_job(session: &Session, args: &JobArgs) -> Result<Object> {
    if let Some(from) = &args.from {
        return job_from_cron_job(session, &args.name, from).await;
    }
    let image = args.image.as_deref().unwrap_or_default();
    let mut object = new_object("batch/v1", "Job", &args.name);
    let spec = pod_spec(&args.name, image, &args.command, RestartPolicy::Never.as_str());
    job::spec::template::SPEC.set(&mut object, spec);
    Ok(object)
}

/// Builds the CronJob.
pub(super) fn build_cron_job(args: &CronJobArgs) -> Object {
    let spec = pod_spec(&args.name, &args.image, &args.command, &args.restart);
    let mut object = new_object("batch/v1", "CronJob", &args.name);
    SCHEDULE.set(&mut object, &args.schedule);
    job_template::metadata::NAME.set(&mut object, &args.name);
    job_template::spec::template::SPEC.set(&mut object, spec);
    object
}

fn pod_spec(name: &str, image: &str, command: &[String], restart: &str) -> PodSpec {
    let mut container = Container::from(json!({"name": name, "image": image}));
    container::COMMAND.set_or_omit(&mut container, json!(command));
    json!({"containers": [container], "restartPolicy": restart}).into()
}

async fn job_from_cron_job(session: &Session, name: &str, from: &str) -> Result<Object> {
    let syntax_error = || anyhow!("--from {from}: expected cronjob/NAME");
    let (kind, cron_job_name) = from.split_once('/').ok_or_else(syntax_error)?;
    let resource = resource_arg::resolve_kind(kind)?;
    if resource.kind() != "CronJob" {
        bail!(syntax_error());
    }
    let cron_job = session.client.get(resource, &session.namespace, cron_job_name).await?;
    let mut job = new_object("batch/v1", "Job", name);
    job_template::metadata::LABELS.copy_to(&cron_job, metadata::LABELS, &mut job);
    job_template::metadata::ANNOTATIONS.copy_to(&cron_job, metadata::ANNOTATIONS, &mut job);
    metadata::ANNOTATIONS.insert(&mut job, INSTANTIATE_ANNOTATION, "manual");
    let owner = json!({"apiVersion": resource.api_version(), "kind": resource.kind(), "name": cron_job.name(),
        "uid": cron_job.uid(), "controller": true});
    metadata::OWNER_REFERENCES.push(&mut job, owner);
    job_template::SPEC.copy_to(&cron_job, job::SPEC, &mut job);
    Ok(job)
}
