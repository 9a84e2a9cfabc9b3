//! HTTP requests with curl.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

/// Runs curl with a timeout of three seconds and returns the response body.
///
/// # Errors
/// If the request fails or its status is 400 or higher.
pub fn curl(args: &[&str]) -> Result<String> {
    curl_with_timeout(Duration::from_secs(3), args)
}

/// Like [`curl`], with the given timeout.
///
/// # Errors
/// If the request fails or its status is 400 or higher.
pub fn curl_with_timeout(timeout: Duration, args: &[&str]) -> Result<String> {
    let mut command = Command::new("curl");
    command.args(["-fsS", "--max-time", &timeout.as_secs().to_string()]).args(args);
    let output = command.output().context("cannot run curl")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
