//! Parses image indexes, manifests and configs into the types of `oci-spec`.
//!
//! Archives often deviate from the specification, which `oci-spec` enforces. A document is therefore
//! first reduced to the fields that the store uses, with defaults for missing strings.
//!
//! Manifests and configs are stored as they arrive, and earlier releases must be able to read them
//! after a downgrade. So `null` is accepted only where those releases accept it.

use std::collections::BTreeMap;
use std::io;

use oci_spec::image::{ImageConfiguration, ImageIndex, ImageManifest};
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use self::JsonShape::{Any, KeySet, List, Object, StringMap, StringOrEmpty};
use super::Digest;

/// The parts of a JSON value that are passed to `oci-spec`.
enum JsonShape {
    /// The whole value.
    Any,
    /// A string, which is empty if the field is missing.
    StringOrEmpty,
    /// An object with string values.
    StringMap,
    /// The keys of an object. Any other value has none, since earlier releases stored it without a check.
    KeySet,
    /// These fields of an object, or `null`. Other fields are not parsed.
    Object(&'static [(&'static str, JsonShape)]),
    /// A list with items of this shape.
    List(&'static JsonShape),
}

const DESCRIPTOR: JsonShape = Object(&[
    ("mediaType", StringOrEmpty),
    ("digest", Any),
    ("size", Any),
    ("platform", Object(&[("architecture", Any), ("os", Any)])),
    ("annotations", StringMap),
]);
const INDEX: JsonShape = Object(&[("schemaVersion", Any), ("manifests", List(&DESCRIPTOR))]);
const DESCRIPTOR_WITH_VARIANT: JsonShape = Object(&[
    ("mediaType", StringOrEmpty),
    ("digest", Any),
    ("size", Any),
    ("platform", Object(&[("architecture", Any), ("os", Any), ("variant", Any)])),
]);
const MANIFEST: JsonShape = Object(&[
    ("schemaVersion", Any),
    ("mediaType", StringOrEmpty),
    ("config", DESCRIPTOR),
    ("layers", List(&DESCRIPTOR)),
]);
const PROCESS: JsonShape = Object(&[
    ("User", StringOrEmpty),
    ("Env", Any),
    ("Entrypoint", Any),
    ("Cmd", Any),
    ("WorkingDir", StringOrEmpty),
    ("StopSignal", StringOrEmpty),
    ("Volumes", KeySet),
]);
const CONFIG: JsonShape = Object(&[
    ("architecture", StringOrEmpty),
    ("os", StringOrEmpty),
    ("config", PROCESS),
    ("rootfs", Object(&[("type", StringOrEmpty), ("diff_ids", Any)])),
]);

pub(super) fn index(bytes: &[u8]) -> io::Result<ImageIndex> {
    parse(bytes, &INDEX)
}

/// An index with what a pull needs: CPU variants, but no annotations.
pub(super) fn index_with_variants(bytes: &[u8]) -> io::Result<ImageIndex> {
    parse(bytes, &Object(&[("schemaVersion", Any), ("manifests", List(&DESCRIPTOR_WITH_VARIANT))]))
}

pub(super) fn manifest(bytes: &[u8]) -> io::Result<ImageManifest> {
    parse(bytes, &MANIFEST)
}

pub(super) fn config(bytes: &[u8]) -> io::Result<ImageConfiguration> {
    parse(bytes, &CONFIG)
}

/// The digests of the uncompressed layers, lowest first. `oci-spec` does not validate them.
pub(super) fn diff_ids(config: &ImageConfiguration) -> io::Result<Vec<Digest>> {
    config.rootfs().diff_ids().iter().map(|id| id.parse().map_err(io::Error::other)).collect()
}

fn parse<T: DeserializeOwned>(bytes: &[u8], shape: &JsonShape) -> io::Result<T> {
    Ok(serde_json::from_value(reduce(&String::from_utf8_lossy(bytes), shape)?)?)
}

fn reduce(json: &str, shape: &JsonShape) -> serde_json::Result<Value> {
    match shape {
        Any => serde_json::from_str(json),
        StringOrEmpty => serde_json::from_str(json).map(Value::String),
        StringMap => serde_json::from_str(json).map(Value::Object),
        KeySet => {
            let object: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();
            Ok(object.into_keys().map(|key| (key, Map::new())).collect())
        }
        Object(fields) => reduce_object(json, fields),
        List(item_shape) => {
            let items: Vec<&RawValue> = serde_json::from_str(json)?;
            items.iter().map(|item| reduce(item.get(), item_shape)).collect()
        }
    }
}

fn reduce_object(json: &str, fields: &[(&str, JsonShape)]) -> serde_json::Result<Value> {
    let object: Option<BTreeMap<String, &RawValue>> = serde_json::from_str(json)?;
    let Some(object) = object else { return Ok(Value::Null) };
    let mut reduced = Map::new();
    for (name, shape) in fields {
        let value = match (object.get(*name), shape) {
            (Some(value), _) => reduce(value.get(), shape)
                .map_err(|error| serde::de::Error::custom(format!("{name}: {error}")))?,
            (None, StringOrEmpty) => Value::from(""),
            (None, _) => continue,
        };
        reduced.insert((*name).to_owned(), value);
    }
    Ok(Value::Object(reduced))
}
