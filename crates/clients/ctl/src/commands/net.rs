//! `net`: what stops a connection, and the policies that would allow those that were seen.

mod policy;
mod trace;

use std::process::ExitCode;

use anyhow::Result;
use clap::Subcommand;

use self::policy::PolicyArgs;
use self::trace::TraceArgs;
use crate::output::Output;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum NetCommand {
    /// Follow a connection through DNS, Service, policies and tunnel, and try it. Exits with 1 if something stops it
    Trace(TraceArgs),
    /// Print NetworkPolicies that allow the calls into a namespace that were seen, and no others
    Policy(PolicyArgs),
}

pub(crate) async fn run(session: &Session, command: &NetCommand, out: &mut Output) -> Result<ExitCode> {
    match command {
        NetCommand::Trace(args) => trace::run(session, args, out).await,
        NetCommand::Policy(args) => policy::run(session, args, out).await.map(|()| ExitCode::SUCCESS),
    }
}
