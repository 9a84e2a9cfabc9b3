//! What each fuzz target does with an input. A check panics if its parser does, or if the result breaks a
//! rule. The checks of private parsers are in their crates, behind the feature `fuzz`.

use std::fs;
use std::sync::LazyLock;

use xebec_apimachinery::json_path::{JsonPath, JsonPathTemplate};
pub use xebec_apiserver::rest::check_spdy;
use xebec_cel::{Activation, CostBudget, Environment, Type};
pub use xebec_dns::check_dns;
pub use xebec_ingress::{check_chunks, check_head};
use xebec_json::{Value, json};
use xebec_schema::text_format::yaml;
use xebec_schema::{protobuf, schema_table};

const MAX_JSON_BYTES: usize = 1 << 20;
const CEL_COST_UNITS: u64 = 100_000;

/// The object that expressions and paths read.
static OBJECT: LazyLock<Value> = LazyLock::new(|| {
    json!({
        "metadata": {"name": "größe", "labels": {"a.b/c": "d"}},
        "spec": {"replicas": 3, "ratio": 0.5, "paused": true, "none": null, "items": [{"id": 1}, {"id": 2}]},
    })
});

/// A document is refused or fits its limit, with and without the types of a kind.
pub fn check_yaml(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    for object_type in [None, schema_table::for_kind("v1", "Pod")] {
        if let Ok(parsed) = yaml::parse(text, object_type, MAX_JSON_BYTES) {
            // An escape takes up to six bytes for one.
            assert!(parsed.value.to_string().len() <= 6 * MAX_JSON_BYTES);
        }
    }
}

/// What was decoded can be encoded and decoded again.
pub fn check_protobuf(input: &[u8]) {
    if let Some(encoded) = protobuf::decode(input).ok().and_then(|object| protobuf::encode(&object)) {
        protobuf::decode(&encoded).expect("the encoder's output decodes");
    }
}

/// An expression is refused, or gives the same outcome twice.
pub fn check_cel(input: &[u8]) {
    let Ok(source) = str::from_utf8(input) else { return };
    let Ok(program) = Environment::default().with("object", Type::Dyn).compile(source) else { return };
    let mut activation = Activation::default();
    activation.bind("object", &OBJECT);
    let evaluate = || program.evaluate(&activation, &mut CostBudget::new(CEL_COST_UNITS)).ok();
    assert_eq!(evaluate(), evaluate());
}

/// A path or a template is refused, or can be applied.
pub fn check_json_path(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    std::hint::black_box(JsonPath::parse(text).map(|path| path.text(&OBJECT)).ok());
    std::hint::black_box(JsonPathTemplate::parse(text).map(|template| template.print(&OBJECT)).ok());
}

/// A layer changes nothing beside its own folder, whether it unpacks or not.
pub fn check_layer(input: &[u8]) {
    let dir = tempfile::tempdir().expect("a folder");
    let root = dir.path().join("root");
    let neighbor = dir.path().join("neighbor");
    fs::create_dir(&root).expect("created");
    fs::write(&neighbor, "untouched").expect("written");
    let _ = xebec_runtime::image::unpack_layer(input, &root);
    assert_eq!(fs::read_to_string(&neighbor).expect("the neighbor exists"), "untouched");
    assert_eq!(fs::read_dir(dir.path()).expect("reads").count(), 2);
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    type InputCheck = fn(&[u8]);

    /// The seeds include every input that has made a target fail.
    #[test]
    fn seeds_pass_their_checks() {
        let targets: [(&str, InputCheck); 9] = [
            ("cel", check_cel),
            ("chunks", check_chunks),
            ("dns", check_dns),
            ("head", check_head),
            ("json_path", check_json_path),
            ("layer", check_layer),
            ("protobuf", check_protobuf),
            ("spdy", check_spdy),
            ("yaml", check_yaml),
        ];
        for (target, check) in targets {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds").join(target);
            for seed in fs::read_dir(folder).expect("the target has seeds") {
                let path = seed.expect("reads").path();
                let input = fs::read(&path).expect("reads");
                assert!(std::panic::catch_unwind(|| check(&input)).is_ok(), "{}", path.display());
            }
        }
    }
}
