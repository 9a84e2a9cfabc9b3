//! Packs a directory into an OCI archive with a single gzip layer.
//!
//! The output is reproducible: entries are sorted, belong to root and have no timestamps.

use std::fs::File;
use std::io::{self, BufWriter, Seek, Write};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::write::GzEncoder;
use oci_spec::image::{Descriptor, MediaType};
use xebec_files::AtomicFile;

use super::archive::unnamed_file;
use super::digest::HashingStream;
use super::{Digest, ImageName, ProcessConfig, encode};
use crate::RuntimeError;

/// The input and settings of an image.
#[derive(Debug, Clone, Default)]
pub struct PackOptions {
    /// The directory that becomes the image's root.
    pub dir: PathBuf,
    /// The image's name.
    pub name: String,
    /// Entrypoint, cmd, env, user, working directory.
    pub process: ProcessConfig,
}

/// Packs a directory into the OCI archive `output`, which is created atomically.
pub fn pack(options: &PackOptions, output: &Path) -> Result<Digest, RuntimeError> {
    let name: ImageName =
        options.name.parse().map_err(|error: super::NameError| RuntimeError::Invalid(error.to_string()))?;
    if !options.dir.is_dir() {
        return Err(RuntimeError::Invalid(format!("{} is not a folder", options.dir.display())));
    }
    write_archive(options, &name, output).map_err(|error| {
        RuntimeError::io(format!("packing {} into {}", options.dir.display(), output.display()), error)
    })
}

fn write_archive(options: &PackOptions, name: &ImageName, output: &Path) -> io::Result<Digest> {
    let mut layer = tempfile_beside(output)?;
    let (diff_id, layer_digest, size) = write_layer(&options.dir, &mut layer)?;
    layer.rewind()?;
    let config = encode::config(options.process.clone(), &diff_id);
    let manifest =
        encode::manifest(&config, vec![Descriptor::new(MediaType::ImageLayerGzip, size, &layer_digest)]);
    let index = encode::index(&manifest, name);
    let digest = Digest::from_bytes(&manifest);

    let mut tar = tar::Builder::new(BufWriter::new(AtomicFile::create_hidden(output, 0o666)?));
    append(&mut tar, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    append(&mut tar, "index.json", &index)?;
    append(&mut tar, &blob_path(&digest), &manifest)?;
    append(&mut tar, &blob_path(&Digest::from_bytes(&config)), &config)?;
    let mut header = file_header(size, 0o644);
    tar.append_data(&mut header, blob_path(&layer_digest), layer)?;
    tar.into_inner()?.into_inner().map_err(|error| error.into_error())?.commit()?;
    Ok(digest)
}

fn tempfile_beside(path: &Path) -> io::Result<File> {
    let dir = match path.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => dir,
        _ => Path::new("."),
    };
    unnamed_file(dir)
}

/// Writes the directory as a gzip layer. Returns the digest of the tar, and the digest and size of
/// the layer.
fn write_layer(dir: &Path, output: &mut File) -> io::Result<(Digest, Digest, u64)> {
    let gzip = GzEncoder::new(HashingStream::new(BufWriter::new(output)), Compression::new(6));
    let mut tar = tar::Builder::new(HashingStream::new(gzip));
    append_tree(&mut tar, dir)?;
    let (gzip, diff_id, _) = tar.into_inner()?.finish();
    let (mut buffer, digest, size) = gzip.finish()?.finish();
    buffer.flush()?;
    Ok((diff_id, digest, size))
}

fn append_tree(tar: &mut tar::Builder<impl Write>, dir: &Path) -> io::Result<()> {
    for entry in walkdir::WalkDir::new(dir).min_depth(1).sort_by_file_name() {
        let entry = entry?;
        let inside = entry.path().strip_prefix(dir).expect("walkdir stays below its folder");
        let metadata = entry.path().symlink_metadata()?;
        let kind = metadata.file_type();
        let mode = metadata.mode() & 0o7777;
        if kind.is_symlink() {
            let mut header = file_header(0, 0o777);
            header.set_entry_type(tar::EntryType::Symlink);
            tar.append_link(&mut header, inside, std::fs::read_link(entry.path())?)?;
        } else if kind.is_dir() {
            let mut header = file_header(0, mode);
            header.set_entry_type(tar::EntryType::Directory);
            tar.append_data(&mut header, inside, io::empty())?;
        } else if kind.is_file() {
            let mut header = file_header(metadata.len(), mode);
            tar.append_data(&mut header, inside, File::open(entry.path())?)?;
        } else if !kind.is_socket() {
            return Err(io::Error::other(format!("{}: devices cannot be packed", inside.display())));
        }
    }
    Ok(())
}

pub(super) fn append(tar: &mut tar::Builder<impl Write>, name: &str, bytes: &[u8]) -> io::Result<()> {
    tar.append_data(&mut file_header(bytes.len() as u64, 0o644), name, bytes)
}

pub(super) fn file_header(size: u64, mode: u32) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_size(size);
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

pub(super) fn blob_path(digest: &Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}
