//! Reads the Rust files of a package for the checks that inspect sources.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::{Metadata, Package};
use walkdir::WalkDir;

/// A Rust file and its content.
pub(super) struct SourceFile {
    /// Relative to the workspace root.
    pub(super) path: String,
    pub(super) text: String,
}

impl SourceFile {
    /// Whether the file belongs to the product. It may still end with a module of tests.
    pub(super) fn is_product(&self) -> bool {
        self.path.starts_with("crates/")
            && !self.path.split(['/', '.']).any(|part| matches!(part, "tests" | "fake"))
    }
}

/// Reads all Rust files below the package's folder, sorted by path.
pub(super) fn read(metadata: &Metadata, package: &Package) -> Result<Vec<SourceFile>> {
    let folder = package.manifest_path.parent().expect("a manifest has a parent folder");
    let mut files = Vec::new();
    for entry in WalkDir::new(folder).sort_by_file_name() {
        let path = entry?.into_path();
        if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(SourceFile {
                text: fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?,
                path: path.strip_prefix(&metadata.workspace_root)?.display().to_string(),
            });
        }
    }
    Ok(files)
}
