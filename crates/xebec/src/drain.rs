//! `xebec drain`: asks this host's agent to stop its pods, or to start them again. It needs no master.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use anyhow::Context as _;
use tokio_util::sync::CancellationToken;
use xebec_agent::{DrainCommand, request_drain};

use crate::node_args::NodeArgs;

/// The arguments of `xebec drain`.
#[derive(clap::Args)]
pub(crate) struct DrainArgs {
    /// End the drain: start the pods again and accept new ones. A reboot does the same.
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    node: NodeArgs,
}

/// Waits until the agent has done it.
pub(crate) async fn run(args: DrainArgs, stop: CancellationToken) -> anyhow::Result<()> {
    let (command, result) = if args.resume {
        (DrainCommand::Resume, "node resumed: its pods are starting")
    } else {
        (DrainCommand::Drain, "node drained: it runs pods again after `xebec drain --resume` or a reboot")
    };
    let outcome = stop.run_until_cancelled(request_drain(&args.node.node_dir()?, command)).await;
    outcome.context("interrupted, but the agent goes on: `xebec drain --resume` ends a drain")??;
    println!("{result}");
    Ok(())
}
