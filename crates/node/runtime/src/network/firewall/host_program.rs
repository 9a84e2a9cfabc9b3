//! Runs the program of a firewall that netlink cannot change.

use std::io::ErrorKind;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

use crate::RuntimeError;

const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns the program's output, or `None` if it is not installed.
pub(super) async fn run(program: &str, arguments: &[&str]) -> Result<Option<String>, RuntimeError> {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).kill_on_drop(true).output();
    let cause = match tokio::time::timeout(TIMEOUT, output).await {
        Ok(Ok(output)) if output.status.success() => {
            return Ok(Some(String::from_utf8_lossy(&output.stdout).into_owned()));
        }
        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Ok(Ok(output)) => format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim()),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no answer within {TIMEOUT:?}"),
    };
    Err(RuntimeError::Network(format!("`{program} {}`: {cause}", arguments.join(" "))))
}
