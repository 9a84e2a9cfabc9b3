//! Unpacks a layer into a directory, with the result of containerd's overlay snapshotter.
//!
//! ```text
//! bytes -> hash -> decompress -> hash -> tar_reader -> extract -> layer_dir
//! ```
//!
//! No entry can write outside the directory, and memory does not grow with the size of the layer.

mod decompress;
mod error;
mod extract;
mod layer_dir;
mod tar_reader;
#[cfg(test)]
mod tests;
mod volume_archive;
mod volume_attributes;

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use tokio_util::sync::CancellationToken;
use xebec_file_tree::remove_tree;
use xebec_files::rename_durably;

pub(super) use self::decompress::{ADMINISTRATOR, decompress, is_compressed};
use self::error::LayerError;
pub(super) use self::layer_dir::{LayerDir, MAX_DEPTH, is_opaque, is_whiteout};
pub use self::volume_archive::{ArchiveRoom, unpack_volume};
use super::Digest;
use super::digest::HashingStream;
use crate::disk::HeadroomReader;

const BUFFER_BYTES: usize = 256 << 10;

/// The verified digests of an unpacked layer.
#[derive(Debug)]
pub(super) struct UnpackedLayer {
    /// The digest of the layer as it was read, possibly compressed.
    pub(super) digest: Digest,
    /// The digest of the uncompressed tar.
    pub(super) diff_id: Digest,
}

/// Unpacks a layer, compressed or not, into the empty directory `dir`.
#[cfg(any(test, feature = "fuzz"))]
pub(super) fn unpack(source: impl Read, dir: &Path) -> io::Result<UnpackedLayer> {
    unpack_until(source, dir, ADMINISTRATOR, &CancellationToken::new())
}

/// Unpacks a layer, and fails soon after a cancellation.
pub(super) fn unpack_until(
    source: impl Read,
    dir: &Path,
    tenant: &str,
    cancel: &CancellationToken,
) -> io::Result<UnpackedLayer> {
    let mut compressed = HashingStream::new(source);
    let diff_id = {
        let mut plain = HashingStream::new(decompress(&mut compressed, tenant, cancel)?);
        let guarded = HeadroomReader { source: &mut plain, target: dir };
        extract::extract(BufReader::with_capacity(BUFFER_BYTES, guarded), dir, extract::MAX_FILES)?;
        // Both digests include the padding after the last entry.
        io::copy(&mut plain, &mut io::sink())?;
        plain.finish().1
    };
    io::copy(&mut compressed, &mut io::sink())?;
    Ok(UnpackedLayer { digest: compressed.finish().1, diff_id })
}

/// Moves a verified layer into the store. If a concurrent pull or import was faster, its copy stays,
/// since a container may have mounted it.
pub(super) fn publish_layer(partial: &Path, target: &Path) -> io::Result<()> {
    rustix::fs::syncfs(File::open(partial)?)?;
    if !target.is_dir() {
        match rename_durably(partial, target) {
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOTEMPTY | libc::EEXIST)) => {}
            renamed => return renamed,
        }
    }
    remove_tree(partial)
}
