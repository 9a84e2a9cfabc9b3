//! Builds images of any shape as an OCI layout, which `skopeo` pushes unchanged.

use std::io::{self, Read, Write as _};

use oci_spec::image::Arch;
use xebec_json::{Value, json};

use super::*;
use crate::image::pack::{blob_path, file_header};

#[derive(Clone)]
pub(super) struct TestLayer {
    pub(super) blob: Vec<u8>,
    pub(super) diff_id: Digest,
    pub(super) format: &'static str,
}

/// Writes a tar of files with the given names and size. The current user owns them.
pub(super) fn write_tar<W: io::Write>(output: W, names: &[impl AsRef<Path>], size_bytes: u64) -> W {
    let mut tar = tar::Builder::new(output);
    let mut header = file_header(size_bytes, 0o644);
    header.set_uid(nix::unistd::getuid().as_raw().into());
    header.set_gid(nix::unistd::getgid().as_raw().into());
    let zeros = fs::File::open("/dev/zero").expect("opens");
    for name in names {
        tar.append_data(&mut header, name, (&zeros).take(size_bytes)).expect("appends");
    }
    tar.into_inner().expect("finishes")
}

impl TestLayer {
    /// An uncompressed layer with one file.
    pub(super) fn new(name: &str, size_bytes: u64) -> TestLayer {
        TestLayer::from_tar(write_tar(Vec::new(), &[name], size_bytes))
    }

    pub(super) fn from_tar(blob: Vec<u8>) -> TestLayer {
        TestLayer { diff_id: Digest::from_bytes(&blob), blob, format: "tar" }
    }

    pub(super) fn gzip(self) -> TestLayer {
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(&self.blob).expect("compresses");
        TestLayer { blob: encoder.finish().expect("compresses"), format: "tar+gzip", ..self }
    }

    pub(super) fn zstd(self) -> TestLayer {
        TestLayer { blob: zstd::encode_all(&*self.blob, 1).expect("compresses"), format: "tar+zstd", ..self }
    }

    pub(super) fn digest(&self) -> String {
        Digest::from_bytes(&self.blob).to_string()
    }
}

/// The methods that add something return its descriptor.
pub(super) struct OciLayout(TempDir);

impl OciLayout {
    pub(super) fn new() -> OciLayout {
        let dir = TempDir::new().expect("tempdir");
        fs::create_dir_all(dir.path().join("blobs/sha256")).expect("mkdir");
        OciLayout(dir)
    }

    pub(super) fn add_image(&self, architecture: Arch, layers: &[TestLayer]) -> Value {
        let diff_ids: Vec<_> = layers.iter().map(|layer| &layer.diff_id).collect();
        let rootfs = json!({"type": "layers", "diff_ids": diff_ids});
        let config = json!({"os": "linux", "architecture": architecture, "rootfs": rootfs});
        let config = self.add_document("config", &config);
        let layers: Vec<_> = layers
            .iter()
            .map(|layer| self.add_blob(&format!("layer.v1.{}", layer.format), &layer.blob))
            .collect();
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": layers});
        let mut descriptor = self.add_document("manifest", &manifest);
        descriptor["platform"] = json!({"os": "linux", "architecture": architecture});
        descriptor
    }

    pub(super) fn add_index(&self, manifests: &[&Value]) -> Value {
        self.add_document("index", &json!({"schemaVersion": 2, "manifests": manifests}))
    }

    fn add_document(&self, kind: &str, document: &Value) -> Value {
        self.add_blob(&format!("{kind}.v1+json"), document.to_string().as_bytes())
    }

    fn add_blob(&self, kind: &str, bytes: &[u8]) -> Value {
        let digest = Digest::from_bytes(bytes);
        fs::write(self.0.path().join(blob_path(&digest)), bytes).expect("write");
        json!({"mediaType": format!("application/vnd.oci.image.{kind}"), "digest": digest, "size": bytes.len()})
    }

    pub(super) fn push(&self, registry: &Registry, name: &str, root: &Value) -> String {
        self.push_with_flag(registry, name, root, "--preserve-digests")
    }

    pub(super) fn push_with_flag(&self, registry: &Registry, name: &str, root: &Value, flag: &str) -> String {
        let index = json!({"schemaVersion": 2, "manifests": [root]});
        fs::write(self.0.path().join("index.json"), index.to_string()).expect("write");
        registry.copy_from(&format!("oci:{}", self.0.path().display()), name, &[flag]).expect("pushes")
    }
}

/// Pushes an image for this platform, and returns its full name.
pub(super) fn push(registry: &Registry, name: &str, layers: &[TestLayer]) -> String {
    let layout = OciLayout::new();
    layout.push(registry, name, &layout.add_image(Arch::default(), layers))
}
