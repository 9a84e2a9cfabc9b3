//! Finds dependencies that no source file names, and workspace dependencies that no package has.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::Metadata;

use super::{fail_if_any, source_files};
use crate::suites::ALL_FEATURES_PACKAGE;

/// Dependencies that only generated code uses, as (package, dependency).
const USED_BY_GENERATED_CODE: &[(&str, &str)] = &[
    ("xebec-agent", "prost"),
    ("xebec-agent", "tonic-prost"),
    ("xebec-node-rpc", "prost"),
    ("xebec-node-rpc", "prost-types"),
    ("xebec-node-rpc", "tonic-prost"),
    ("xebec-node-rpc", "xebec-rpc"),
    ("xebec-node-rpc", "xebec-transport"),
    ("xebec-raft", "tonic-prost"),
    ("xebec-rpc", "prost"),
    ("xebec-rpc", "tonic-prost"),
    ("xebec-rpc", "xebec-transport"),
];

/// Checks the manifests of the workspace and of its packages.
///
/// # Errors
/// Lists each unused dependency.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let mut packages = metadata.workspace_packages();
    packages.retain(|package| package.name != ALL_FEATURES_PACKAGE);
    let mut violations = Vec::new();
    for package in &packages {
        let files = source_files::read(metadata, package)?;
        for name in package.dependencies.iter().map(local_name) {
            let is_used = USED_BY_GENERATED_CODE.contains(&(package.name.as_str(), name))
                || files.iter().any(|file| uses_crate(&file.text, name));
            if !is_used {
                violations.push(format!("{} does not use {name}: remove the dependency", package.name));
            }
        }
    }
    let manifest: toml::Table = fs::read_to_string(metadata.workspace_root.join("Cargo.toml"))?.parse()?;
    let declared = manifest["workspace"]["dependencies"].as_table().context("no workspace dependencies")?;
    for name in declared.keys() {
        if !packages.iter().flat_map(|package| &package.dependencies).any(|used| local_name(used) == name) {
            violations.push(format!("no package uses {name}: remove it from [workspace.dependencies]"));
        }
    }
    fail_if_any(violations)
}

/// Whether a path in the source starts with the crate's name.
fn uses_crate(source: &str, package_name: &str) -> bool {
    let prefix = format!("{}::", package_name.replace('-', "_"));
    let continues_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    source.match_indices(&prefix).any(|(start, _)| !source[..start].ends_with(continues_path))
}

/// The key of a dependency in its manifest.
fn local_name(dependency: &cargo_metadata::Dependency) -> &str {
    dependency.rename.as_ref().unwrap_or(&dependency.name)
}

#[cfg(test)]
mod tests {
    use super::uses_crate;

    #[test]
    fn only_the_first_segment_of_a_path_names_a_crate() {
        assert!(uses_crate("use tokio_rustls::TlsAcceptor;", "tokio-rustls"));
        assert!(!uses_crate("use tokio_rustls::TlsAcceptor;", "rustls"));
        assert!(!uses_crate("use nix::libc::c_int;", "libc"));
    }
}
