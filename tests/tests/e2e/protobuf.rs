//! Decodes every protobuf fixture of the Go module `k8s.io/api` and compares it with the JSON fixture of
//! the same object. Each object also survives a round trip through the encoder.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use xebec_json::{Map, Value};
use xebec_schema::{protobuf, schema_table};
use xebec_tests::{independent_tests, suite};

const MODULE: &str = "k8s.io/api@v0.37.3";

/// Stable kinds that the published schema omits, because clients never send them in a request body.
const NOT_SENT: &[&str] = &[
    "admission.k8s.io/v1 AdmissionReview",
    "apidiscovery.k8s.io/v2 APIGroupDiscovery",
    "v1 CreateOptions",
    "v1 GetOptions",
    "v1 ListOptions",
    "v1 NodeProxyOptions",
    "v1 PatchOptions",
    "v1 PodAttachOptions",
    "v1 PodExecOptions",
    "v1 PodLogOptions",
    "v1 PodPortForwardOptions",
    "v1 PodProxyOptions",
    "v1 PodStatusResult",
    "v1 RangeAllocation",
    "v1 SerializedReference",
    "v1 ServiceProxyOptions",
    "v1 UpdateOptions",
];

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![protobuf_and_json_are_the_same_object])
}

fn protobuf_and_json_are_the_same_object() {
    let mut compared = BTreeSet::new();
    for file in fs::read_dir(fixture_dir()).expect("the directory is accessible") {
        let path = file.expect("the file is accessible").path();
        if path.extension().is_none_or(|extension| extension != "pb") {
            continue;
        }
        let mut expected: Value = read_json(&path.with_extension("json"));
        let version = text(&expected, "apiVersion");
        let kind = text(&expected, "kind");
        let name = format!("{version} {kind}");
        if schema_table::for_kind(&version, &kind).is_none() && kind != "DeleteOptions" {
            let unstable = version.is_empty() || version.contains("alpha") || version.contains("beta");
            assert!(unstable || NOT_SENT.contains(&name.as_str()), "{name} is not known");
            continue;
        }
        let body = fs::read(&path).expect("the file is accessible");
        let decoded = protobuf::decode(&body).unwrap_or_else(|error| panic!("{name}: {error}"));
        let encoded = protobuf::encode(&decoded).unwrap_or_else(|| panic!("{name} is not encoded"));
        assert_eq!(protobuf::decode(&encoded).as_ref(), Ok(&decoded), "{name}");
        let mut decoded = Value::Object(decoded);
        [&mut decoded, &mut expected].into_iter().for_each(strip_unset);
        assert_eq!(decoded, expected, "{name}");
        compared.insert(name);
    }
    assert!(compared.len() >= 71, "only {} kinds: {compared:?}", compared.len());
}

/// Downloads the module and returns its directory of fixtures, one per kind and encoding.
fn fixture_dir() -> PathBuf {
    let mut go = xebec_tests::sandbox::downloading_command("go");
    go.args(["mod", "download", "-json", MODULE]).current_dir(std::env::temp_dir());
    let output = go.output().expect("go (packages: golang-go)");
    let download: Value = serde_json::from_slice(&output.stdout).expect("the JSON is valid");
    let folder = download["Dir"].as_str().unwrap_or_else(|| panic!("go mod download {MODULE}: {download}"));
    Path::new(folder).join("testdata/HEAD")
}

fn read_json(path: &Path) -> Value {
    let text = fs::read(path).expect("the file is readable");
    serde_json::from_slice(&text).expect("the JSON is valid")
}

fn text(value: &Value, key: &str) -> String {
    value[key].as_str().unwrap_or_default().to_owned()
}

/// Removes null fields, which protobuf does not encode, and unset divisors, which the normal form drops.
fn strip_unset(value: &mut Value) {
    match value {
        Value::Object(map) => {
            let kept = std::mem::take(map)
                .into_iter()
                .filter(|(name, value)| !(value.is_null() || name == "divisor" && value == "0"));
            *map = kept.collect::<Map>();
            map.values_mut().for_each(strip_unset);
        }
        Value::Array(items) => items.iter_mut().for_each(strip_unset),
        _ => {}
    }
}
