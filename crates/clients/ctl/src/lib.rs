//! The command-line client `xctl`: kubectl's commands over gRPC, and those for masters, tokens and backups.
//!
//! - `commands/` holds one file for each command.
//! - `cli/` parses the command line, `selection/` resolves its arguments, and `manifest/` reads `-f`.
//! - `session/` talks to the cluster, and `xebec-web-client` to other servers.
//! - Only `output` prints.
//! - Every error ends as one line on stderr with a hint, which `xebec-ctl-core` words.
//!
//! # Invariants
//!
//! - Text from users is printed as text, never as terminal commands. An administrator reads what tenants have written.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod cli;
mod commands;
mod manifest;
mod output;
mod selection;
mod session;
mod signals;
#[cfg(test)]
mod tests;

use std::ffi::OsString;
use std::process::ExitCode;

use anyhow::Result;
use clap::FromArgMatches as _;
use clap::error::ErrorKind;
pub use xebec_ctl_core::durations::parse as parse_duration;

use cli::{Cli, Command, bool_flags, help, usage_errors};
pub use commands::cluster::backup::{BackupArgs, save_backup};
use output::{Output, error_hints};

/// The exit code for errors.
const EXIT_FAILURE: u8 = 1;

/// Runs one command. The first argument is the program's name, as in `std::env::args_os`.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let cli = match parse(args) {
        Ok(cli) => cli,
        Err(error) => return print_parse_error(&error, &mut Output::stdio()),
    };
    let mut out = Output::stdio();
    let failed = error_exit_code(&cli.command);
    let outcome = run(cli, &mut out);
    match outcome {
        Ok(code) => code,
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            out.error(&error_hints::format_error(&error));
            ExitCode::from(failed)
        }
    }
}

/// The definition of the command line, for man pages.
#[must_use]
pub fn command() -> clap::Command {
    help::command()
}

/// The exit code for errors of this command. `diff` uses 1 for differences, so its errors exit with 2.
fn error_exit_code(command: &Command) -> u8 {
    match command {
        Command::Diff(_) => EXIT_FAILURE + 1,
        _ => EXIT_FAILURE,
    }
}

/// Parses a command line. The first word is the program's name.
fn parse(words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
    let words = bool_flags::normalize_bool_flags(help::command(), words);
    help::command().try_get_matches_from(words).and_then(|it| Cli::from_arg_matches(&it))
}

/// Prints help, the version or a usage error, and returns the exit code.
fn print_parse_error(error: &clap::Error, out: &mut Output) -> ExitCode {
    // Help and version are not errors. `xctl rollout` without a subcommand prints its help.
    if !error.use_stderr() || error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        // The reader may have closed the pipe.
        let _ = out.styled_line(error.render().ansi().to_string().trim_end());
        return ExitCode::SUCCESS;
    }
    out.error(&usage_errors::format_usage_error(&error.to_string()));
    ExitCode::from(EXIT_FAILURE)
}

fn run(cli: Cli, out: &mut Output) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let code = runtime.block_on(commands::run(cli, out));
    // Do not wait for a pending read of the terminal.
    runtime.shutdown_background();
    code
}

/// Returns whether the reader closed the pipe, as `head` does.
fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        cause.downcast_ref::<std::io::Error>().is_some_and(|e| e.kind() == std::io::ErrorKind::BrokenPipe)
    })
}
