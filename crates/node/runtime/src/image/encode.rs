//! Builds the index, manifest and config of an image for this machine's platform.
//!
//! Equal input gives equal bytes, since the digest of an image depends on them.
//!
//! <https://github.com/opencontainers/image-spec/blob/v1.1.0/spec.md>

use oci_spec::image::{
    ANNOTATION_REF_NAME, Descriptor, ImageConfiguration, ImageIndex, ImageManifestBuilder, MediaType,
    Platform, SCHEMA_VERSION,
};
use serde::Serialize;

use super::{Digest, ImageName, ProcessConfig};

/// The annotation with an image's full name, as written by containerd and Docker.
pub(super) const ANNOTATION_IMAGE_NAME: &str = "io.containerd.image.name";

/// The config of an image with a single layer.
pub(super) fn config(process: ProcessConfig, diff_id: &Digest) -> Vec<u8> {
    let mut config = ImageConfiguration::default();
    config.set_config(Some(process.into()));
    config.rootfs_mut().set_diff_ids(vec![diff_id.to_string()]);
    to_json(&config)
}

/// The manifest of a config and its layers, lowest first.
pub(super) fn manifest(config: &[u8], layers: Vec<Descriptor>) -> Vec<u8> {
    let manifest = ImageManifestBuilder::default()
        .schema_version(SCHEMA_VERSION)
        .media_type(MediaType::ImageManifest)
        .config(descriptor(MediaType::ImageConfig, config))
        .layers(layers)
        .build();
    to_json(&manifest.expect("all required fields are set"))
}

/// The index of an archive with a single image.
pub(super) fn index(manifest: &[u8], name: &ImageName) -> Vec<u8> {
    let annotations =
        [ANNOTATION_REF_NAME, ANNOTATION_IMAGE_NAME].map(|key| (key.to_owned(), name.to_string()));
    let mut entry = descriptor(MediaType::ImageManifest, manifest);
    entry.set_platform(Some(Platform::default())).set_annotations(Some(annotations.into()));
    let mut index = ImageIndex::default();
    index.set_media_type(Some(MediaType::ImageIndex)).set_manifests(vec![entry]);
    // The annotations are a `HashMap`, whose order is random.
    let sorted = xebec_json::to_value(index).expect("all keys are strings");
    to_json(&sorted)
}

fn descriptor(media_type: MediaType, blob: &[u8]) -> Descriptor {
    Descriptor::new(media_type, blob.len() as u64, &Digest::from_bytes(blob))
}

fn to_json(document: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(document).expect("all keys are strings")
}
