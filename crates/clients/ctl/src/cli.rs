//! The command line's definition: the global options and the list of commands. Doc comments of fields and
//! variants are the help texts.

pub(crate) mod bool_flags;
pub(crate) mod completion;
pub(crate) mod dry_run;
pub(crate) mod dry_run_output;
pub(crate) mod help;
pub(crate) mod kubeconfig_paths;
pub(crate) mod pairs;
pub(crate) mod selectors;
pub(crate) mod usage_errors;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
pub(crate) use xebec_ctl_core::durations;

use crate::commands::*;
use crate::session::container_process::ProcessArgs;

/// Controls a Xebec cluster.
#[derive(Parser)]
#[command(name = "xctl", bin_name = "xctl", version)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalArgs,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Options that every command accepts.
#[derive(Args)]
pub(crate) struct GlobalArgs {
    /// Path to the kubeconfig (default: $KUBECONFIG, /etc/xebec/admin.kubeconfig, ~/.kube/config)
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Kubeconfig context to use (default: the current context)
    #[arg(long, global = true, value_name = "NAME")]
    pub(crate) context: Option<String>,
    /// Namespace to use (default: the context's namespace)
    #[arg(short, long, global = true)]
    pub(crate) namespace: Option<String>,
    /// How long to wait for a response from the server
    #[arg(long, global = true, value_parser = durations::parse, default_value = "10s")]
    pub(crate) request_timeout: Duration,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    /// List or print objects
    Get(get::GetArgs),
    /// Show the details and events of objects
    Describe(describe::DescribeArgs),
    /// Explain why an object is unhealthy and how to fix it
    Why(why::WhyArgs),
    /// Show who changed what, and when
    History(history::HistoryArgs),
    /// Take back changes, including deletions
    Undo(undo::UndoArgs),
    /// Show the cluster in the browser
    Ui(ui::UiArgs),
    /// Find out why a pod does not reach something
    #[command(subcommand)]
    Net(net::NetCommand),
    /// Create or update objects from manifests
    Apply(apply::ApplyArgs),
    /// Create objects from manifests or arguments
    Create(create::CreateArgs),
    /// Delete objects and wait until they are gone
    Delete(delete::DeleteArgs),
    /// Print the logs of containers
    Logs(logs::LogsArgs),
    /// Run a command in a container
    Exec(exec::ExecArgs),
    /// Replace objects with the content of manifests
    Replace(replace::ReplaceArgs),
    /// Update fields of objects
    Patch(patch::PatchArgs),
    /// Edit an object in your editor
    Edit(edit::EditArgs),
    /// Set images, environment variables or resources
    #[command(subcommand)]
    Set(set::SetCommand),
    /// Create a Service for a workload or a pod
    Expose(expose::ExposeArgs),
    /// Wait for a condition on objects
    Wait(wait::WaitArgs),
    /// List events
    Events(events::EventsArgs),
    /// Show the CPU and memory usage of nodes and pods
    #[command(subcommand)]
    Top(top::TopCommand),
    /// Put images on nodes without a registry
    #[command(subcommand)]
    Image(image::ImageCommand),
    /// List, move, back up and restore the data of claims
    #[command(subcommand)]
    Volume(volume::VolumeCommand),
    /// Cordon nodes and evict their pods
    Drain(drain::DrainArgs),
    /// Set or remove taints on nodes
    Taint(taint::TaintArgs),
    /// Run one pod from an image
    Run(run::RunArgs),
    /// Attach to a running container
    Attach(ProcessArgs),
    /// Add a container with tools to a running pod
    Debug(debug::DebugArgs),
    /// Copy files to or from a container
    Cp(cp::CpArgs),
    /// Forward local ports to a pod
    PortForward(port_forward::PortForwardArgs),
    /// Set the number of replicas
    Scale(scale::ScaleArgs),
    /// Let the number of replicas follow the load
    Autoscale(autoscale::AutoscaleArgs),
    /// Watch, restart or undo a rollout
    #[command(subcommand)]
    Rollout(rollout::RolloutCommand),
    /// Set or remove labels
    Label(label::LabelArgs),
    /// Set or remove annotations
    Annotate(label::LabelArgs),
    /// Mark nodes as unschedulable
    Cordon(cordon::CordonArgs),
    /// Mark nodes as schedulable
    Uncordon(cordon::CordonArgs),
    /// Lock nodes out of the cluster
    #[command(subcommand)]
    Node(node::NodeCommand),
    /// Manage join tokens for nodes and masters
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Approve or deny certificate signing requests
    #[command(subcommand)]
    Certificate(certificate::CertificateCommand),
    /// Show the addresses of the cluster
    ClusterInfo,
    /// Manage masters and backups
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// Back up all claims and objects on a schedule
    #[command(subcommand)]
    Backups(backups::BackupsCommand),
    /// Show what apply would change
    Diff(diff::DiffArgs),
    /// Show or edit the kubeconfig
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Show your identity and permissions
    #[command(subcommand)]
    Auth(auth::AuthCommand),
    /// Show the documentation of a kind and its fields
    Explain(explain::ExplainArgs),
    /// Print a shell completion script
    Completion(complete::CompletionArgs),
    #[command(name = "__complete", hide = true)]
    Complete(complete::CompleteArgs),
    /// List the kinds of objects
    ApiResources(api_resources::ApiResourcesArgs),
    /// List the groups and versions of the API
    ApiVersions,
    /// Show the versions of client and server
    Version(version::VersionArgs),
}
