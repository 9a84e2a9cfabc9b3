//! `xctl` for `cargo install`, which cannot make a symbolic link. Runs the `xebec` beside it under this name.

#![allow(clippy::print_stderr, reason = "fatal errors are printed to stderr")]

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let xebec = std::env::current_exe().unwrap_or_default().with_file_name("xebec");
    let error =
        Command::new(&xebec).arg0(xebec.with_file_name("xctl")).args(std::env::args_os().skip(1)).exec();
    eprintln!("error: cannot run {}: {error}: keep xctl and xebec in one folder", xebec.display());
    ExitCode::FAILURE
}
