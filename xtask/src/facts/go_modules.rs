//! Downloads Go modules with `go`, which verifies and caches them.

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, bail};
use xebec_json::Value;

/// Returns the folder of a module, after downloading it if necessary.
///
/// # Errors
/// When `go` is missing or reports an error.
pub(crate) fn download(module: &str, version: &str) -> Result<PathBuf> {
    let query = format!("{module}@{version}");
    let mut go = Command::new("go");
    // Run outside any module, so that no `go.mod` affects the version.
    go.args(["mod", "download", "-json", &query]).current_dir(std::env::temp_dir());
    let output = go.output().context("cannot run go: install the package golang-go")?;
    let response: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("go mod download {query}: {}", String::from_utf8_lossy(&output.stderr)))?;
    match (response["Dir"].as_str(), response["Error"].as_str()) {
        (Some(dir), None) => Ok(PathBuf::from(dir)),
        (_, error) => bail!("go mod download {query}: {}", error.unwrap_or("no folder")),
    }
}
