//! Checks that the package `xebec-all-features` alone gives each dependency the features that the whole workspace
//! gives it. Otherwise the tests of one package would be built with dependencies of their own.

use std::collections::BTreeSet;

use anyhow::Result;
use cargo_metadata::Metadata;

use super::fail_if_any;
use crate::commands::{cargo_command, read_output};
use crate::suites::ALL_FEATURES_PACKAGE;

/// # Errors
/// Lists each library that the package lacks, or has with fewer features.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let reached = list_features(&["--package", ALL_FEATURES_PACKAGE])?;
    let mut programs = metadata.workspace_packages();
    programs.retain(|package| !package.targets.iter().any(cargo_metadata::Target::is_lib));
    let is_program = |line: &str| programs.iter().any(|it| line.starts_with(&format!("{} v", it.name)));
    let wanted = list_features(&["--workspace"])?;
    let missing = wanted.difference(&reached).filter(|line| !is_program(line));
    fail_if_any(
        missing.map(|line| format!("{ALL_FEATURES_PACKAGE} lacks {line}: add what asks for that")).collect(),
    )
}

/// Returns a line for each package that the tests of a selection need: `tokio v1.0.0 [net,rt]`.
fn list_features(selection: &[&str]) -> Result<BTreeSet<String>> {
    let mut tree = cargo_command();
    tree.args(["tree", "--locked", "--prefix=none", "--format={p} [{f}]"]).args(selection);
    let lines = read_output(&mut tree)?;
    let lines = lines.lines().filter(|line| !line.is_empty());
    Ok(lines.map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}
