//! Tests with archives that deviate from the OCI specification, and of the bytes of packed images.

use std::fs;

use oci_spec::image::{Arch, Descriptor, MediaType};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::RuntimeError;
use crate::image::pack::{append, blob_path};
use crate::image::{Digest, Image, ImageStore, ProcessConfig, encode};

/// The smallest config. `LAYER` stands for the diff id.
const MINIMAL_CONFIG: &str = r#"{"rootfs":{"diff_ids":["LAYER"]}}"#;

/// An OCI archive under construction.
struct TestArchive(tar::Builder<Vec<u8>>);

impl TestArchive {
    fn new() -> TestArchive {
        TestArchive(tar::Builder::new(Vec::new()))
    }

    /// Adds a blob. Returns its descriptor: `fields` with the digest and size.
    fn add_blob(&mut self, bytes: impl AsRef<[u8]>, mut fields: Value) -> Value {
        let digest = Digest::from_bytes(bytes.as_ref());
        append(&mut self.0, &blob_path(&digest), bytes.as_ref()).expect("blob is appended");
        fields["digest"] = json!(digest);
        fields["size"] = json!(bytes.as_ref().len());
        fields
    }

    /// Adds an image with an empty layer, and returns the descriptor of its manifest. `fields` go into
    /// the descriptors of the layer, the config and the manifest.
    fn add_image(&mut self, config: &str, fields: [Value; 3]) -> Value {
        let [layer_fields, config_fields, manifest_fields] = fields;
        let layer = self.add_blob([0; 1024], layer_fields);
        let config = config.replace("LAYER", layer["digest"].as_str().expect("digest is a string"));
        let config = self.add_blob(config, config_fields);
        let manifest = json!({"schemaVersion": 2, "config": config, "layers": [layer], "subject": {}, "annotations": {"a": null}});
        self.add_blob(manifest.to_string(), manifest_fields)
    }

    /// Imports the archive with this entry in its index, and reads the image from the store.
    fn import(mut self, entry: Value) -> Result<Image, RuntimeError> {
        let index = json!({"schemaVersion": 2, "manifests": [entry]}).to_string();
        append(&mut self.0, "index.json", index.as_bytes()).expect("index is appended");
        let dir = TempDir::new().expect("tempdir");
        let path = dir.path().join("image.tar");
        fs::write(&path, self.0.into_inner().expect("archive is finished")).expect("archive is written");
        let store = ImageStore::open(dir.path())?;
        store.import(&path, Some("test"))?;
        assert!(!store.reclaim()?, "every blob and layer is referenced");
        Ok(store.find("test")?.expect("image exists"))
    }
}

fn import(config: &str, descriptor_fields: Value) -> Result<Image, RuntimeError> {
    let mut archive = TestArchive::new();
    let entry = archive.add_image(config, std::array::from_fn(|_| descriptor_fields.clone()));
    archive.import(entry)
}

#[test]
fn missing_and_null_fields_are_accepted() {
    for config in [
        MINIMAL_CONFIG,
        r#"{"config":null,"history":null,"rootfs":{"diff_ids":["LAYER"]}}"#,
        r#"{"config":{"Env":null,"Cmd":null,"Entrypoint":null},"rootfs":{"diff_ids":["LAYER"]}}"#,
    ] {
        let image = import(config, json!({"platform": null})).expect(config);
        assert_eq!((image.process, image.size_bytes), (ProcessConfig::default(), 1024));
    }
}

#[test]
fn unused_fields_may_be_invalid() {
    let config = r#"{"created":0,"author":"\udc80","history":[null],"rootfs":{"diff_ids":["LAYER"]},
        "config":{"User":"web","ExposedPorts":{"80/tcp":null},"Volumes":["/v"],"Labels":{"a":1}}}"#;
    assert_eq!(import(config, json!({"urls": "none"})).expect("import succeeds").process.user, "web");
}

#[test]
fn docker_manifest_list_resolves_to_this_platform() {
    let docker = |kind: &str| json!({"mediaType": format!("application/vnd.docker.{kind}")});
    let kinds = ["image.rootfs.diff.tar", "container.image.v1+json", "distribution.manifest.v2+json"];
    let mut archive = TestArchive::new();
    let mut native = archive.add_image(MINIMAL_CONFIG, kinds.map(docker));
    native["platform"] = json!({"os": "linux", "architecture": Arch::default()});
    let foreign = archive.add_blob("{}", json!({"platform": {"os": "unknown", "architecture": "unknown"}}));
    let list = json!({"schemaVersion": 2, "manifests": [foreign, native]});
    let entry = archive.add_blob(list.to_string(), docker("distribution.manifest.list.v2+json"));
    assert_eq!(json!(archive.import(entry).expect("import succeeds").digest), native["digest"]);
}

#[test]
fn documents_that_earlier_releases_cannot_read_are_rejected() {
    assert!(import(r#"{"config":{"User":null},"rootfs":{"diff_ids":["LAYER"]}}"#, json!({})).is_err());
    assert!(import(r#"{"rootfs":{"diff_ids":["sha256:.."]}}"#, json!({})).is_err());
    assert!(import(MINIMAL_CONFIG, json!({"annotations": null})).is_err());
}

#[test]
fn config_and_manifest_have_the_bytes_of_earlier_releases() {
    let process =
        r#"{"User":"u","Env":["A=b"],"Entrypoint":["e"],"Cmd":["c"],"WorkingDir":"/","StopSignal":"3"}"#;
    let (digest, arch) = (Digest::from_bytes(b""), Arch::default());
    for process in [process, "{}"] {
        let config = encode::config(serde_json::from_str(process).expect("valid JSON"), &digest);
        let rootfs = format!(r#"{{"type":"layers","diff_ids":["{digest}"]}}"#);
        let expected =
            format!(r#"{{"architecture":"{arch}","os":"linux","config":{process},"rootfs":{rootfs}}}"#);
        assert_eq!(String::from_utf8_lossy(&config), expected);
    }
    let manifest = encode::manifest(b"", vec![Descriptor::new(MediaType::ImageLayerGzip, 7, &digest)]);
    let expected = concat!(
        r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","#,
        r#""config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"D","size":0},"#,
        r#""layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar+gzip","digest":"D","size":7}]}"#,
    );
    assert_eq!(String::from_utf8_lossy(&manifest), expected.replace('D', &digest.to_string()));
}

#[test]
fn index_does_not_depend_on_hash_order() {
    let name = "test".parse().expect("valid name");
    let first = encode::index(b"{}", &name);
    assert!((0..32).all(|_| encode::index(b"{}", &name) == first));
}
