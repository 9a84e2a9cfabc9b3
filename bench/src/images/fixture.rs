//! Builds the images of the benchmark. Their files are pieces of a real program, so they compress like one.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use tempfile::TempDir;
use xebec_tests::registry::Registry;

use crate::process::run_to_completion;

/// The dimensions of an image.
pub(super) struct ImageShape {
    pub(super) layers: usize,
    pub(super) files_per_layer: usize,
    pub(super) file_bytes: usize,
}

/// Pushes an image with gzip layers, and returns its name.
pub(super) fn push(registry: &Registry, shape: &ImageShape, program: &Path) -> Result<String> {
    let dir = TempDir::with_prefix("xebec-bench-layers-")?;
    let content = fs::read(program)?;
    let mut pieces = content.chunks_exact(shape.file_bytes).cycle();
    // The source for skopeo: `tarball:LAYER:LAYER…`.
    let mut source = "tarball".to_owned();
    for layer in (0..shape.layers).map(|index| index.to_string()) {
        let folder = dir.path().join(&layer);
        fs::create_dir(&folder)?;
        for (index, piece) in pieces.by_ref().take(shape.files_per_layer).enumerate() {
            fs::write(folder.join(index.to_string()), piece)?;
        }
        let archive = folder.with_extension("tar.gz");
        run_to_completion(Command::new("tar").current_dir(&dir).arg("-czf").arg(&archive).arg(&layer))?;
        source = format!("{source}:{}", archive.display());
    }
    registry.copy_from(&source, "bench:1", &[])
}
