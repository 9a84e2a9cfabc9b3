//! Tests with archives that deviate from the OCI specification, and of the bytes of packed images.

use std::fs;

use oci_spec::image::{Arch, Descriptor, MediaType};
use tempfile::TempDir;
use xebec_json::{Value, json};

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

/// The process of a config that has these fields before its `rootfs`, as JSON.
fn process_of(fields: &str) -> Result<String, String> {
    let imported = import(&format!(r#"{{{fields},"RootFS":{{"DIFF_IDS":["LAYER"]}}}}"#), json!({}));
    imported.map(|image| json!(image.process).to_string()).map_err(|error| error.to_string())
}

#[test]
fn config_is_read_as_go_reads_it() {
    for (fields, expected) in [
        (r#""config":{"user":"1000"}"#, r#"{"User":"1000"}"#),
        (r#""CONFIG":{"uſer":"1000","Wor\u212aingdir":"/w"}"#, r#"{"User":"1000","WorkingDir":"/w"}"#),
        (r#""config":{"User":null,"WorkingDir":null,"StopSignal":null},"os":null"#, "{}"),
        (r#""config":{"User":"","user":"1000"}"#, r#"{"User":"1000"}"#),
        (r#""config":{"user":"1000","User":null}"#, r#"{"User":"1000"}"#),
        (
            r#""config":{"User":"1000"},"Config":{"Cmd":["a"]},"config":null"#,
            r#"{"Cmd":["a"],"User":"1000"}"#,
        ),
        (r#""config":{"Cmd":["a","b","c"],"cmd":[null,"d"]}"#, r#"{"Cmd":["a","d"]}"#),
        (r#""config":{"Cmd":["a"],"cmd":null,"Entrypoint":[null]}"#, r#"{"Entrypoint":[""]}"#),
        (
            r#""config":{"Env":["A=\udc80\ud800b\ud83d\ude00"],"\udc80":1e999}"#,
            "{\"Env\":[\"A=\u{fffd}\u{fffd}b😀\"]}",
        ),
    ] {
        let expected: Value = serde_json::from_str(expected).expect("valid JSON");
        assert_eq!(process_of(fields), Ok(expected.to_string()), "{fields}");
    }
    let error = process_of(r#""config":{"user":1000}"#).expect_err("it must not run as root");
    assert!(error.contains("config: User: invalid type: integer `1000`, expected a string"), "{error}");
}

#[test]
fn index_and_manifest_are_read_as_go_reads_them() {
    let mut archive = TestArchive::new();
    let layer = archive.add_blob([0; 1024], json!({"mediaType": null, "annotations": null}));
    let config = MINIMAL_CONFIG.replace("LAYER", layer["digest"].as_str().expect("digest is a string"));
    let config = archive.add_blob(config, json!({}));
    let manifest = json!({"Config": {"DIGEST": config["digest"]}, "Layers": [layer], "mediaType": null});
    let platform = json!({"OS": "Linux", "Architecture": std::env::consts::ARCH});
    let manifest = archive.add_blob(manifest.to_string(), json!({"Platform": platform}));
    let index = json!({"Manifests": [manifest]}).to_string();
    let entry =
        archive.add_blob(index, json!({"mediatype": MediaType::ImageIndex, "annotations": {"a": null}}));
    assert_eq!(json!(archive.import(entry).expect("import succeeds").digest), manifest["digest"]);
}

#[test]
fn documents_are_validated_and_bounded() {
    let rootfs = |diff_ids: Value| json!({"rootfs": {"diff_ids": diff_ids}}).to_string();
    for (config, expected) in [
        (rootfs(json!(["sha256:.."])), "is malformed"),
        (rootfs(json!(vec!["LAYER"; 500])), "the image has 500 layers, and at most 499 can be mounted"),
        (json!({"config": {"Env": vec![""; 2_000_000]}}).to_string(), "config: Env: more than 10000 items"),
    ] {
        let error = import(&config, json!({})).expect_err("is refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn stored_image_stays_usable_although_it_would_be_refused_now() {
    let dir = TempDir::new().expect("tempdir");
    let store = ImageStore::open(dir.path()).expect("opens");
    let diff_id = Digest::from_bytes(b"");
    fs::create_dir(store.layer_path(&diff_id)).expect("mkdir");
    let process = json!({"user": 1000, "Env": vec!["A=b"; 20_000]});
    let config = json!({"config": process, "rootfs": {"diff_ids": vec![&diff_id; 600]}}).to_string();
    let names = ["old".parse().expect("valid name")];
    store
        .put_image(config.as_bytes(), &encode::manifest(config.as_bytes(), Vec::new()), &names)
        .expect("stores");
    assert!(!store.reclaim().expect("reclaims"));
    let image = store.find("old").expect("reads").expect("exists");
    assert_eq!(store.layers_to_mount(&image).expect("has layers"), [store.layer_path(&diff_id)]);
    assert_eq!(image.process.env.map(|variables| variables.len()), Some(20_000));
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
fn config_and_manifest_have_the_bytes_of_earlier_releases() {
    let process =
        r#"{"User":"u","Env":["A=b"],"Entrypoint":["e"],"Cmd":["c"],"WorkingDir":"/","StopSignal":"3"}"#;
    let digest = Digest::from_bytes(b"");
    let arch = Arch::default();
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
