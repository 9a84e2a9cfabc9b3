//! One file for each command. A command parses its arguments, calls the API through the [`Session`] and
//! prints through [`Output`].

pub(crate) mod api_resources;
pub(crate) mod api_versions;
pub(crate) mod apply;
pub(crate) mod attach;
pub(crate) mod auth;
pub(crate) mod autoscale;
pub(crate) mod backups;
pub(crate) mod certificate;
pub(crate) mod cluster;
pub(crate) mod cluster_info;
pub(crate) mod complete;
pub(crate) mod config;
pub(crate) mod cordon;
pub(crate) mod cp;
pub(crate) mod create;
pub(crate) mod debug;
pub(crate) mod delete;
pub(crate) mod describe;
pub(crate) mod diff;
pub(crate) mod drain;
pub(crate) mod edit;
pub(crate) mod events;
pub(crate) mod exec;
pub(crate) mod explain;
pub(crate) mod expose;
pub(crate) mod get;
pub(crate) mod history;
pub(crate) mod image;
pub(crate) mod label;
pub(crate) mod logs;
pub(crate) mod net;
pub(crate) mod node;
pub(crate) mod patch;
pub(crate) mod port_forward;
pub(crate) mod replace;
pub(crate) mod rollout;
pub(crate) mod run;
pub(crate) mod scale;
pub(crate) mod set;
pub(crate) mod taint;
pub(crate) mod token;
pub(crate) mod top;
pub(crate) mod ui;
pub(crate) mod undo;
pub(crate) mod version;
pub(crate) mod volume;
pub(crate) mod wait;
pub(crate) mod why;

use std::process::ExitCode;

use anyhow::{Result, bail};
use xebec_model::object::metadata;

use crate::cli::kubeconfig_paths::KubeconfigPaths;
use crate::cli::{Cli, Command};
use crate::output::Output;
use crate::session::{Session, connection};

/// Runs a command against the cluster of the kubeconfig.
pub(crate) async fn run(cli: Cli, out: &mut Output) -> Result<ExitCode> {
    match &cli.command {
        Command::Config(command) => config::run(&cli.global, command, out)?,
        Command::Explain(args)
            if !args.needs_cluster() || KubeconfigPaths::select(&cli.global).to_read().is_err() =>
        {
            explain::run_offline(args, out)?;
        }
        Command::Version(args) => Box::pin(version::run(&cli.global, args, out)).await?,
        Command::Completion(args) => complete::print_script(args, out)?,
        Command::Complete(args) => Box::pin(complete::run(&cli.global, args, out)).await?,
        Command::Cluster(cluster::ClusterCommand::Restore(args)) => {
            Box::pin(cluster::restore::run(args, out)).await?;
        }
        Command::Cluster(cluster::ClusterCommand::Backup(command))
            if let Some((source, passphrase)) = command.verification() =>
        {
            Box::pin(cluster::backup::verify::run(source, passphrase, out)).await?;
        }
        _ => {
            let (session, warning) = connection::open_session_with_warning(&cli.global)?;
            if let Some(warning) = warning {
                crate::output::warning(&warning);
            }
            return execute(&session, cli.command, out).await;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs a command in an existing session.
pub(crate) async fn execute(session: &Session, command: Command, out: &mut Output) -> Result<ExitCode> {
    match command {
        Command::Apply(args) => return Box::pin(apply::run(session, &args, out)).await,
        Command::Create(args) => return Box::pin(create::run(session, &args, out)).await,
        Command::Delete(args) => return Box::pin(delete::run(session, &args, out)).await,
        Command::Exec(args) => return Box::pin(exec::run(session, &args, out)).await,
        Command::Why(args) => Box::pin(why::run(session, &args, out)).await?,
        Command::History(args) => Box::pin(history::run(session, &args, out)).await?,
        Command::Ui(args) => Box::pin(ui::run(session, &args, out)).await?,
        Command::Undo(args) => Box::pin(undo::run(session, &args, out)).await?,
        Command::Auth(command) => return Box::pin(auth::run(session, &command, out)).await,
        Command::Drain(args) => Box::pin(drain::run(session, &args, out)).await?,
        Command::Replace(args) => return Box::pin(replace::run(session, &args, out)).await,
        Command::Edit(args) => Box::pin(edit::run(session, &args, out)).await?,
        Command::Events(args) => Box::pin(events::run(session, &args, out)).await?,
        Command::Expose(args) => Box::pin(expose::run(session, &args, out)).await?,
        Command::Patch(args) => Box::pin(patch::run(session, &args, out)).await?,
        Command::Set(command) => Box::pin(set::run(session, &command, out)).await?,
        Command::Taint(args) => Box::pin(taint::run(session, &args, out)).await?,
        Command::Image(command) => Box::pin(image::run(session, command, out)).await?,
        Command::Backups(command) => return Box::pin(backups::run(session, &command, out)).await,
        Command::Volume(command) => Box::pin(volume::run(session, &command, out)).await?,
        Command::Top(command) => Box::pin(top::run(session, &command, out)).await?,
        Command::Wait(args) => Box::pin(wait::run(session, &args, out)).await?,
        Command::Run(args) => return Box::pin(run::run(session, &args, out)).await,
        Command::Debug(args) => return Box::pin(debug::run(session, &args, out)).await,
        Command::Attach(args) => Box::pin(attach::run(session, &args, out)).await?,
        Command::Cp(args) => Box::pin(cp::run(session, &args, out)).await?,
        Command::PortForward(args) => Box::pin(port_forward::run(session, &args, out)).await?,
        Command::Get(args) => Box::pin(get::run(session, &args, out)).await?,
        Command::Describe(args) => Box::pin(describe::run(session, &args, out)).await?,
        Command::Logs(args) => Box::pin(logs::run(session, &args, out)).await?,
        Command::Scale(args) => Box::pin(scale::run(session, &args, out)).await?,
        Command::Autoscale(args) => Box::pin(autoscale::run(session, &args, out)).await?,
        Command::Rollout(command) => Box::pin(rollout::run(session, &command, out)).await?,
        Command::Label(args) => Box::pin(label::run(session, metadata::LABELS, &args, out)).await?,
        Command::Annotate(args) => Box::pin(label::run(session, metadata::ANNOTATIONS, &args, out)).await?,
        Command::Cordon(args) => Box::pin(cordon::run(session, true, &args, out)).await?,
        Command::Uncordon(args) => Box::pin(cordon::run(session, false, &args, out)).await?,
        Command::Certificate(command) => Box::pin(certificate::run(session, &command, out)).await?,
        Command::Net(command) => return Box::pin(net::run(session, &command, out)).await,
        Command::Node(command) => Box::pin(node::run(session, &command, out)).await?,
        Command::Token(command) => Box::pin(token::run(session, &command, out)).await?,
        Command::Cluster(command) => return Box::pin(cluster::run(session, &command, out)).await,
        Command::ClusterInfo => Box::pin(cluster_info::run(session, out)).await?,
        Command::ApiVersions => Box::pin(api_versions::run(session, out)).await?,
        Command::Explain(args) => Box::pin(explain::run(session, &args, out)).await?,
        Command::Diff(args) => return Box::pin(diff::run(session, &args, out)).await,
        Command::Config(_) | Command::Completion(_) | Command::Complete(_) | Command::Version(_) => {
            bail!("this command runs without a session")
        }
        Command::ApiResources(args) => Box::pin(api_resources::run(session, &args, out)).await?,
    }
    Ok(ExitCode::SUCCESS)
}
