//! Resolves a tag or digest to the manifest, config and layers for this node's platform.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io;

use oci_spec::image::{Arch, Descriptor, ImageConfiguration, ImageIndex, ImageManifest, Platform};

use crate::image::go_json::DocumentSource::Outside;
use crate::image::import::MAX_INDEX_DEPTH;
use crate::image::registry::Repository;
use crate::image::{Digest, PullError, PullErrorKind, decode};

pub(super) struct RemoteImage {
    /// The digest of the index, or of the manifest if there is no index.
    pub(super) registry_digest: Digest,
    pub(super) manifest: Vec<u8>,
    pub(super) config: Vec<u8>,
    /// Without duplicates. The largest comes first, since it determines the duration of the pull.
    pub(super) layers: Vec<RemoteLayer>,
}

#[derive(Clone)]
pub(super) struct RemoteLayer {
    pub(super) digest: Digest,
    pub(super) diff_id: Digest,
    pub(super) size_bytes: u64,
}

pub(super) async fn resolve(repository: &Repository<'_>, reference: &str) -> Result<RemoteImage, PullError> {
    let invalid = |error| PullError::corrupt("not a valid OCI or Docker schema 2 image", error);
    let mut manifest = repository.manifest(reference).await?;
    let registry_digest = Digest::from_bytes(&manifest);
    for _ in 0..MAX_INDEX_DEPTH {
        let Ok(index) = decode::index(&manifest) else { break };
        let digest = Digest::from_descriptor(select_manifest(&index)?).map_err(invalid)?;
        manifest = repository.manifest(&digest.to_string()).await?;
    }
    let parsed_manifest = decode::manifest(&manifest, Outside).map_err(invalid)?;
    let config =
        repository.config(&Digest::from_descriptor(parsed_manifest.config()).map_err(invalid)?).await?;
    let parsed_config = decode::config(&config, Outside).map_err(invalid)?;
    check_platform(&parsed_config)?;
    let layers = distinct_layers(&parsed_manifest, &parsed_config).map_err(invalid)?;
    Ok(RemoteImage { registry_digest, manifest, config, layers })
}

/// The first entry for this platform, or else the first that names no platform.
fn select_manifest(index: &ImageIndex) -> Result<&Descriptor, PullError> {
    let entries = || index.manifests().iter();
    entries()
        .find(|entry| entry.platform().as_ref().is_some_and(decode::is_baseline))
        .or_else(|| entries().find(|entry| entry.platform().is_none()))
        .ok_or_else(|| {
            let platforms = entries().filter_map(|entry| entry.platform().as_ref()).map(platform_name);
            // Attestations have the platform unknown/unknown.
            let platforms: Vec<String> = platforms.filter(|name| name != "unknown/unknown").collect();
            unsupported_platform(&platforms.join(", "))
        })
}

fn platform_name(platform: &Platform) -> String {
    let variant = platform.variant().as_deref().unwrap_or_default();
    format!("{}/{}/{variant}", platform.os(), platform.architecture()).trim_end_matches('/').to_owned()
}

/// Some tools leave the platform empty, which is accepted.
fn check_platform(config: &ImageConfiguration) -> Result<(), PullError> {
    let os = config.os();
    let architecture = config.architecture();
    let assumed = if architecture.to_string().is_empty() { &Arch::default() } else { architecture };
    if decode::is_native(os, assumed) {
        return Ok(());
    }
    Err(unsupported_platform(&format!("{os}/{architecture}")))
}

fn unsupported_platform(available: &str) -> PullError {
    let message =
        format!("this node needs linux/{}, but the image is for [{available:.200}]", Arch::default());
    PullError::new(PullErrorKind::Platform, message)
}

fn distinct_layers(manifest: &ImageManifest, config: &ImageConfiguration) -> io::Result<Vec<RemoteLayer>> {
    let diff_ids = decode::diff_ids(config)?;
    if diff_ids.len() != manifest.layers().len() {
        return Err(io::Error::other("the config and the manifest list different numbers of layers"));
    }
    let mut layers = Vec::new();
    let mut seen = BTreeSet::new();
    for (layer, diff_id) in manifest.layers().iter().zip(diff_ids) {
        if seen.insert(diff_id.clone()) {
            layers.push(RemoteLayer {
                digest: Digest::from_descriptor(layer)?,
                diff_id,
                size_bytes: layer.size(),
            });
        }
    }
    layers.sort_by_key(|layer| Reverse(layer.size_bytes));
    Ok(layers)
}
