//! Parses image indexes, manifests and configs into the types of `oci-spec`.
//!
//! Images often deviate from the specification, which `oci-spec` enforces. A document is therefore first reduced
//! to the fields that the store uses, by the rules of [`go_json`].

use std::io;

use oci_spec::image::{Arch, ImageConfiguration, ImageIndex, ImageManifest, Os, Platform};

use super::go_json::DocumentSource::{self, Outside};
use super::go_json::JsonShape::{self, KeySet, List, Number, Optional, Struct, Text, TextMap};
use super::{Digest, go_json};

/// overlayfs takes 500 layers, and one is kept for [`super::folder_layer`].
pub(super) const MAX_LAYERS: usize = 499;

const PLATFORM: JsonShape = Optional(&Struct(&[("architecture", Text), ("os", Text), ("variant", Text)]));
const DESCRIPTOR: JsonShape = Struct(&[("mediaType", Text), ("digest", Text), ("size", Number)]);
const INDEX_ENTRY: JsonShape =
    Struct(&[("mediaType", Text), ("digest", Text), ("size", Number), ("platform", PLATFORM)]);
const NAMED_INDEX_ENTRY: JsonShape = Struct(&[
    ("mediaType", Text),
    ("digest", Text),
    ("size", Number),
    ("platform", PLATFORM),
    ("annotations", TextMap),
]);
const INDEX: JsonShape = Struct(&[("schemaVersion", Number), ("manifests", Optional(&List(&INDEX_ENTRY)))]);
const NAMED_INDEX: JsonShape = Struct(&[("schemaVersion", Number), ("manifests", List(&NAMED_INDEX_ENTRY))]);
const MANIFEST: JsonShape =
    Struct(&[("schemaVersion", Number), ("config", DESCRIPTOR), ("layers", List(&DESCRIPTOR))]);
const PROCESS: JsonShape = Struct(&[
    ("User", Text),
    ("Env", Optional(&List(&Text))),
    ("Entrypoint", Optional(&List(&Text))),
    ("Cmd", Optional(&List(&Text))),
    ("WorkingDir", Text),
    ("StopSignal", Text),
    ("Volumes", KeySet),
]);
const CONFIG: JsonShape = Struct(&[
    ("architecture", Text),
    ("os", Text),
    ("config", PROCESS),
    ("rootfs", Struct(&[("type", Text), ("diff_ids", List(&Text))])),
]);

/// Fails for a document without `manifests`.
pub(super) fn index(bytes: &[u8]) -> io::Result<ImageIndex> {
    Ok(go_json::parse(bytes, &INDEX, Outside)?)
}

/// The top index of an archive, whose annotations name the images.
pub(super) fn named_index(bytes: &[u8]) -> io::Result<ImageIndex> {
    Ok(go_json::parse(bytes, &NAMED_INDEX, Outside)?)
}

pub(super) fn manifest(bytes: &[u8], source: DocumentSource) -> io::Result<ImageManifest> {
    Ok(go_json::parse(bytes, &MANIFEST, source)?)
}

pub(super) fn config(bytes: &[u8], source: DocumentSource) -> io::Result<ImageConfiguration> {
    let config: ImageConfiguration = go_json::parse(bytes, &CONFIG, source)?;
    let count = config.rootfs().diff_ids().len();
    if source == Outside && count > MAX_LAYERS {
        return Err(io::Error::other(format!(
            "the image has {count} layers, and at most {MAX_LAYERS} can be mounted"
        )));
    }
    Ok(config)
}

/// The digests of the uncompressed layers, lowest first. `oci-spec` does not validate them.
pub(super) fn diff_ids(config: &ImageConfiguration) -> io::Result<Vec<Digest>> {
    config.rootfs().diff_ids().iter().map(|id| id.parse().map_err(io::Error::other)).collect()
}

/// Whether this node runs programs for the platform. As in containerd, case does not matter, the system may be
/// left out, and the architecture may have the name that the kernel gives it.
pub(super) fn is_native(os: &Os, architecture: &Arch) -> bool {
    let architecture = match architecture.to_string().to_lowercase().as_str() {
        "x86_64" | "x86-64" => Arch::Amd64,
        "aarch64" => Arch::ARM64,
        name => name.into(),
    };
    matches!(os.to_string().to_lowercase().as_str(), "" | "linux") && architecture == Arch::default()
}

/// Whether the platform is native and its variant is the first. Later ones, such as amd64/v3, need instructions
/// that this CPU may lack.
pub(super) fn is_baseline(platform: &Platform) -> bool {
    let variant = platform.variant().as_deref().unwrap_or_default().to_lowercase();
    is_native(platform.os(), platform.architecture())
        && matches!(variant.as_str(), "" | "v1" | "8" | "v8" | "v8.0")
}
