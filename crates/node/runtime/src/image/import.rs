//! Imports OCI and Docker archives. Verifies every digest, and unpacks each layer once.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use oci_spec::image::{ANNOTATION_REF_NAME, Arch, Descriptor, MediaType};
use serde::Deserialize;
use tokio_util::sync::CancellationToken;

use super::archive::ImageArchive;
use super::encode::ANNOTATION_IMAGE_NAME;
use super::go_json::DocumentSource::Outside;
use super::go_json::JsonShape::{self, List, Struct, Text};
use super::layer::{ADMINISTRATOR, unpack_until};
use super::pack::blob_path;
use super::{Digest, ImageName, ImageStore, decode, encode, go_json};
use crate::RuntimeError;

/// The maximum nesting of indexes.
pub(super) const MAX_INDEX_DEPTH: usize = 4;
/// Docker's media type of an index.
const DOCKER_MANIFEST_LIST: &str = "application/vnd.docker.distribution.manifest.list.v2+json";

impl ImageStore {
    /// Imports all images of an OCI or Docker archive, and returns their normalized names. `name`
    /// replaces the name in the archive, which must then contain a single image.
    pub fn import(&self, path: &Path, name: Option<&str>) -> Result<Vec<String>, RuntimeError> {
        self.import_selected(path, &CancellationToken::new(), |found| apply_name(found, name))
    }

    /// Like [`ImageStore::import`], but refuses an archive with an image that this machine cannot run.
    /// It leaves `spared_names` as they are.
    pub fn import_runnable(
        &self,
        path: &Path,
        spared_names: &[String],
        cancel: &CancellationToken,
    ) -> Result<Vec<String>, RuntimeError> {
        self.import_selected(path, cancel, |found| {
            let is_foreign = |image: &ArchiveImage| {
                decode::config(&image.config, Outside)
                    .is_ok_and(|it| !decode::is_native(it.os(), it.architecture()))
            };
            if found.is_empty() || found.iter().any(|image| !image.names.is_empty() && is_foreign(image)) {
                let arch = Arch::default();
                return Err(io::Error::other(format!(
                    "the archive is not for this node: build it with --platform linux/{arch}"
                )));
            }
            let mut found = apply_name(found, None)?;
            found.retain_mut(|image| {
                image.names.retain(|name| !spared_names.contains(&name.to_string()));
                !image.names.is_empty()
            });
            Ok(found)
        })
    }

    fn import_selected(
        &self,
        path: &Path,
        cancel: &CancellationToken,
        select: impl FnOnce(Vec<ArchiveImage>) -> io::Result<Vec<ArchiveImage>>,
    ) -> Result<Vec<String>, RuntimeError> {
        let fail = |error: io::Error| RuntimeError::Image {
            image: path.display().to_string(),
            message: error.to_string(),
        };
        let archive = ImageArchive::open(path, &self.tmp(), cancel).map_err(fail)?;
        let _lock = self.lock()?;
        self.clear_tmp()?;
        let found = if archive.contains("index.json") {
            oci_images(&archive)
        } else if archive.contains("manifest.json") {
            docker_images(&archive)
        } else {
            Err(io::Error::other("the archive has neither index.json (OCI) nor manifest.json (Docker)"))
        };
        let found = found.and_then(select).map_err(fail)?;
        let mut names = Vec::new();
        for candidate in &found {
            self.import_image(&archive, candidate, cancel).map_err(fail)?;
            names.extend(candidate.names.iter().map(ImageName::to_string));
        }
        Ok(names)
    }

    /// Imports all archives of a directory (`.tar`, `.tar.gz`, `.tgz`, `.tar.zst`, `.oci`) in
    /// alphabetical order. A failed import does not affect the others.
    pub fn import_dir(&self, dir: &Path) -> Vec<(PathBuf, Result<Vec<String>, RuntimeError>)> {
        let is_archive = |path: &PathBuf| {
            let name = path.to_string_lossy();
            [".tar", ".tar.gz", ".tgz", ".tar.zst", ".oci"].iter().any(|end| name.ends_with(end))
        };
        let Ok(entries) = fs::read_dir(dir) else { return Vec::new() };
        let mut paths: Vec<PathBuf> =
            entries.flatten().map(|entry| entry.path()).filter(is_archive).collect();
        paths.sort();
        paths
            .into_iter()
            .map(|path| {
                let imported = self.import(&path, None);
                (path, imported)
            })
            .collect()
    }

    fn import_image(
        &self,
        archive: &ImageArchive,
        candidate: &ArchiveImage,
        cancel: &CancellationToken,
    ) -> io::Result<()> {
        let diff_ids = decode::diff_ids(&decode::config(&candidate.config, Outside)?)?;
        if diff_ids.len() != candidate.layers.len() {
            return Err(io::Error::other("the config and the manifest list different numbers of layers"));
        }
        for (layer, diff_id) in candidate.layers.iter().zip(&diff_ids) {
            self.put_layer(diff_id, |dir| unpack_verified(archive, layer, diff_id, dir, cancel))?;
        }
        self.put_image(&candidate.config, &candidate.manifest, &candidate.names).map_err(io::Error::other)
    }
}

fn unpack_verified(
    archive: &ImageArchive,
    layer: &ArchiveLayer,
    diff_id: &Digest,
    dir: &Path,
    cancel: &CancellationToken,
) -> io::Result<()> {
    let unpacked = unpack_until(archive.reader(&layer.file)?, dir, ADMINISTRATOR, cancel)?;
    if layer.digest.as_ref().is_some_and(|digest| *digest != unpacked.digest) {
        return Err(io::Error::other(format!("layer {} has the digest {}", layer.file, unpacked.digest)));
    }
    if unpacked.diff_id != *diff_id {
        let found = unpacked.diff_id;
        return Err(io::Error::other(format!("layer {} unpacks to {found}, not {diff_id}", layer.file)));
    }
    Ok(())
}

/// An image in an archive.
struct ArchiveImage {
    names: Vec<ImageName>,
    manifest: Vec<u8>,
    config: Vec<u8>,
    layers: Vec<ArchiveLayer>,
}

struct ArchiveLayer {
    file: String,
    /// `None` for Docker archives, whose layers have arbitrary names.
    digest: Option<Digest>,
}

const DOCKER_MANIFESTS: JsonShape =
    List(&Struct(&[("Config", Text), ("RepoTags", List(&Text)), ("Layers", List(&Text))]));

/// An entry of a Docker archive's `manifest.json`, which is not an OCI document.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerManifest {
    config: String,
    repo_tags: Vec<String>,
    layers: Vec<String>,
}

fn apply_name(mut found: Vec<ArchiveImage>, name: Option<&str>) -> io::Result<Vec<ArchiveImage>> {
    if let Some(name) = name {
        let name = name.parse::<ImageName>().map_err(io::Error::other)?;
        match found.as_mut_slice() {
            [one] => one.names = vec![name],
            several => {
                return Err(io::Error::other(format!(
                    "cannot give one name to the {} images in the archive",
                    several.len()
                )));
            }
        }
    }
    found.retain(|candidate| !candidate.names.is_empty());
    if found.is_empty() {
        return Err(io::Error::other("the archive has no named image: export the image by name and tag"));
    }
    Ok(found)
}

fn oci_images(archive: &ImageArchive) -> io::Result<Vec<ArchiveImage>> {
    let index = decode::named_index(&archive.document("index.json")?)?;
    let mut found = Vec::new();
    for entry in index.manifests() {
        if let Some(descriptor) = manifest_for_platform(archive, entry, MAX_INDEX_DEPTH)? {
            found.push(oci_image(archive, entry, &descriptor)?);
        }
    }
    Ok(found)
}

/// Resolves a descriptor to the manifest for this machine's platform. `None` if it is for another
/// platform.
fn manifest_for_platform(
    archive: &ImageArchive,
    entry: &Descriptor,
    depth: usize,
) -> io::Result<Option<Descriptor>> {
    let matches_platform = |entry: &Descriptor| {
        entry
            .platform()
            .as_ref()
            .is_none_or(|platform| decode::is_native(platform.os(), platform.architecture()))
    };
    if !matches_platform(entry) {
        return Ok(None);
    }
    if ![MediaType::ImageIndex, DOCKER_MANIFEST_LIST.into()].contains(entry.media_type()) {
        return Ok(Some(entry.clone()));
    }
    if depth == 0 {
        return Err(io::Error::other("the archive's indexes are nested too deeply"));
    }
    let index = decode::index(&blob(archive, entry)?)?;
    for inner in index.manifests().iter().filter(|inner| matches_platform(inner)) {
        if archive.contains(&blob_path(&Digest::from_descriptor(inner)?)) {
            return manifest_for_platform(archive, inner, depth - 1);
        }
    }
    Err(io::Error::other(format!("the archive has no image for linux/{}", Arch::default())))
}

fn oci_image(
    archive: &ImageArchive,
    entry: &Descriptor,
    descriptor: &Descriptor,
) -> io::Result<ArchiveImage> {
    let bytes = blob(archive, descriptor)?;
    let manifest = decode::manifest(&bytes, Outside)?;
    let config = blob(archive, manifest.config())?;
    let layer = |layer: &Descriptor| {
        let digest = Digest::from_descriptor(layer)?;
        Ok(ArchiveLayer { file: blob_path(&digest), digest: Some(digest) })
    };
    let layers = manifest.layers().iter().map(layer).collect::<io::Result<_>>()?;
    Ok(ArchiveImage { names: oci_names(entry)?, manifest: bytes, config, layers })
}

fn oci_names(entry: &Descriptor) -> io::Result<Vec<ImageName>> {
    let annotation = |key: &str| entry.annotations().as_ref()?.get(key);
    // Some tools write only a tag into the reference annotation, which is not a name.
    let full = annotation(ANNOTATION_IMAGE_NAME);
    let short = annotation(ANNOTATION_REF_NAME).filter(|name| name.contains(['/', ':']));
    match full.or(short) {
        Some(name) => Ok(vec![name.parse().map_err(io::Error::other)?]),
        None => Ok(Vec::new()),
    }
}

fn blob(archive: &ImageArchive, descriptor: &Descriptor) -> io::Result<Vec<u8>> {
    let digest = Digest::from_descriptor(descriptor)?;
    let bytes = archive.document(&blob_path(&digest))?;
    let found = Digest::from_bytes(&bytes);
    if found == digest {
        Ok(bytes)
    } else {
        Err(io::Error::other(format!("blob {digest} has the digest {found}")))
    }
}

fn docker_images(archive: &ImageArchive) -> io::Result<Vec<ArchiveImage>> {
    let entries: Vec<DockerManifest> =
        go_json::parse(&archive.document("manifest.json")?, &DOCKER_MANIFESTS, Outside)?;
    entries.into_iter().map(|entry| docker_image(archive, entry)).collect()
}

fn docker_image(archive: &ImageArchive, entry: DockerManifest) -> io::Result<ArchiveImage> {
    let config = archive.document(&entry.config)?;
    let diff_ids = decode::diff_ids(&decode::config(&config, Outside)?)?;
    let names = entry.repo_tags.iter().map(|tag| tag.parse::<ImageName>().map_err(io::Error::other));
    // A Docker archive has no OCI manifest, so this creates one for its layers.
    let descriptors = diff_ids
        .iter()
        .zip(&entry.layers)
        .map(|(diff_id, file)| Descriptor::new(MediaType::ImageLayer, archive.size(file), diff_id));
    let manifest = encode::manifest(&config, descriptors.collect());
    let layers = entry.layers.iter().map(|file| ArchiveLayer { file: file.clone(), digest: None }).collect();
    Ok(ArchiveImage { names: names.collect::<Result<_, _>>()?, manifest, config, layers })
}
