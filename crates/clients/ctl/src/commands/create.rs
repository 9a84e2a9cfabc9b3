//! `create`: creates objects from manifests or from command-line arguments. It fails if an object already
//! exists.

mod binding;
mod budget;
mod data;
mod deployment;
mod ingress;
mod job;
mod priority;
mod quota;
mod role;
mod secret;
mod service;
mod token;

use std::process::ExitCode;

use anyhow::{Result, anyhow, bail};
use clap::{Args, Subcommand};
use xebec_apimachinery::object::Object;
use xebec_history::without_server_fields;
use xebec_kinds::resource_table;
use xebec_model::object;

use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::commands::apply::describe_error;
use crate::manifest::{self, ManifestArgs};
use crate::output::Output;
use crate::session::Session;
use binding::BindingArgs;
use budget::BudgetArgs;
use data::DataArgs;
use deployment::DeploymentArgs;
use ingress::IngressArgs;
use job::{CronJobArgs, JobArgs};
use priority::PriorityArgs;
use quota::QuotaArgs;
use role::RoleArgs;
use secret::SecretKind;
use service::ServiceKind;
use token::TokenArgs;

/// Arguments of `create`.
#[derive(Args)]
pub(crate) struct CreateArgs {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    #[command(subcommand)]
    pub(crate) kind: Option<CreateKind>,
}

#[derive(Subcommand)]
pub(crate) enum CreateKind {
    /// Create a ConfigMap
    #[command(visible_alias = "cm")]
    Configmap(DataArgs),
    /// Create a Secret
    #[command(subcommand)]
    Secret(SecretKind),
    /// Create a Namespace
    #[command(visible_alias = "ns")]
    Namespace(NameArgs),
    /// Create a Deployment with one container
    #[command(visible_alias = "deploy")]
    Deployment(DeploymentArgs),
    /// Create a Job with one container
    Job(JobArgs),
    /// Create a CronJob with one container
    #[command(visible_alias = "cj")]
    Cronjob(CronJobArgs),
    /// Create an Ingress
    #[command(visible_alias = "ing")]
    Ingress(IngressArgs),
    /// Create a PodDisruptionBudget, which limits evictions
    #[command(visible_alias = "pdb")]
    Poddisruptionbudget(BudgetArgs),
    /// Create a ResourceQuota, which limits the resources of a namespace
    #[command(visible_alias = "resourcequota")]
    Quota(QuotaArgs),
    /// Create a PriorityClass, which sets the scheduling priority of pods
    #[command(visible_alias = "pc")]
    Priorityclass(PriorityArgs),
    /// Request and print a ServiceAccount token; it is not stored
    Token(TokenArgs),
    /// Create a Service for pods with the label app=NAME
    #[command(subcommand, visible_alias = "svc")]
    Service(ServiceKind),
    /// Create a ServiceAccount
    #[command(visible_alias = "sa")]
    Serviceaccount(NameArgs),
    /// Create a Role: permissions in one namespace
    Role(RoleArgs),
    /// Create a ClusterRole: permissions in the whole cluster
    Clusterrole(RoleArgs),
    /// Grant a role in one namespace
    Rolebinding(BindingArgs),
    /// Grant a role in the whole cluster
    Clusterrolebinding(BindingArgs),
}

#[derive(Args)]
pub(crate) struct NameArgs {
    /// The name of the new object
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Creates one object from arguments, or the objects of manifests.
pub(crate) async fn run(session: &Session, args: &CreateArgs, out: &mut Output) -> Result<ExitCode> {
    let Some(kind) = &args.kind else {
        if args.files.is_empty() {
            bail!("specify -f FILE or a kind to create: see `xctl create --help`");
        }
        return create_from_manifests(session, args, out).await;
    };
    if !args.files.is_empty() {
        bail!("-f cannot be combined with a kind and a name");
    }
    if let CreateKind::Token(args) = kind {
        return token::run(session, args, out).await;
    }
    let (object, output_args) = build_object(session, kind).await?;
    // The options may also come before the kind.
    let output_args = &args.output_args.with_defaults(output_args);
    let resource = resource_table::by_kind(object.api_version(), object.kind())
        .ok_or_else(|| anyhow!("the resource table lacks this kind"))?;
    let object = output_args.dry_run.create(session, resource, object).await?;
    ChangePrinter::default().print_change(output_args, resource, object, "created", out)?;
    Ok(ExitCode::SUCCESS)
}

/// Builds the object from its arguments, without a namespace.
async fn build_object<'a>(session: &Session, kind: &'a CreateKind) -> Result<(Object, &'a DryRunOutputArgs)> {
    Ok(match kind {
        CreateKind::Namespace(args) => (new_object("v1", "Namespace", &args.name), &args.output_args),
        CreateKind::Serviceaccount(args) => {
            (new_object("v1", "ServiceAccount", &args.name), &args.output_args)
        }
        CreateKind::Configmap(args) => (data::build_config_map(args)?, &args.output_args),
        CreateKind::Secret(kind) => secret::build_secret(kind)?,
        CreateKind::Deployment(args) => (deployment::build_deployment(args), &args.output_args),
        CreateKind::Job(args) => (job::build_job(session, args).await?, &args.output_args),
        CreateKind::Cronjob(args) => (job::build_cron_job(args), &args.output_args),
        CreateKind::Ingress(args) => (ingress::build_ingress(args)?, &args.output_args),
        CreateKind::Poddisruptionbudget(args) => (budget::build_budget(args)?, &args.output_args),
        CreateKind::Quota(args) => (quota::build_quota(args)?, &args.output_args),
        CreateKind::Priorityclass(args) => (priority::build_priority_class(args), &args.output_args),
        CreateKind::Token(_) => bail!("a token is requested from the server, not built as an object"),
        CreateKind::Service(kind) => service::build_service(kind)?,
        CreateKind::Role(args) => (role::build_role(session, "Role", args).await?, &args.output_args),
        CreateKind::Clusterrole(args) => {
            (role::build_role(session, "ClusterRole", args).await?, &args.output_args)
        }
        CreateKind::Rolebinding(args) => {
            (binding::build_binding(session, "RoleBinding", args)?, &args.output_args)
        }
        CreateKind::Clusterrolebinding(args) => {
            (binding::build_binding(session, "ClusterRoleBinding", args)?, &args.output_args)
        }
    })
}

async fn create_from_manifests(session: &Session, args: &CreateArgs, out: &mut Output) -> Result<ExitCode> {
    let mut code = ExitCode::SUCCESS;
    let mut printer = ChangePrinter::default();
    let dry_run = args.output_args.dry_run;
    let session = &dry_run.writing_session(session);
    for document in manifest::read_documents(session, &args.files).await? {
        let outcome = match document {
            Ok((resource, object)) if dry_run.is_client() => Ok((resource, object)),
            Ok((resource, object)) => {
                let created = session.client.create(resource, &without_server_fields(&object)).await;
                created
                    .map(|created| (resource, created))
                    .map_err(|error| describe_error(resource, &object, &error))
            }
            Err(error) => Err(error),
        };
        match outcome {
            Ok((resource, object)) => {
                session.await_established(&object).await;
                printer.print_change(&args.output_args, resource, object, "created", out)?
            }
            Err(error) => {
                out.error(&error);
                code = ExitCode::FAILURE;
            }
        }
    }
    Ok(code)
}

pub(super) fn new_object(api_version: &str, kind: &str, name: &str) -> Object {
    let mut object = Object::default();
    object::API_VERSION.set(&mut object, api_version);
    object::KIND.set(&mut object, kind);
    object::metadata::NAME.set(&mut object, name);
    object
}

/// Groups the values by key. Keys and values stay in the order of the arguments.
fn group_in_order<K: PartialEq, V>(pairs: impl IntoIterator<Item = (K, V)>) -> Vec<(K, Vec<V>)> {
    let mut groups: Vec<(K, Vec<V>)> = Vec::new();
    for (key, value) in pairs {
        match groups.iter_mut().find(|(known, _)| *known == key) {
            Some((_, values)) => values.push(value),
            None => groups.push((key, vec![value])),
        }
    }
    groups
}
