//! [`Object`]: a Kubernetes object as a JSON map that keeps all fields, including unknown ones.
//! Keys are sorted, so equal objects have equal bytes.

use serde::{Deserialize, Serialize};
use xebec_json::{Map, Value};

/// The maximum size of all annotation keys and values together, in bytes.
pub const MAX_ANNOTATIONS_BYTES: usize = 256 * 1024;
/// The annotation in which client-side apply keeps the last manifest.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The room with which encoding begins.
const USUAL_JSON_BYTES: usize = 1024;

/// The namespace and the name of an object whose kind is known.
pub type NamespacedName = (String, String);

/// A Kubernetes object, with cheap accessors for `metadata`. The crate `xebec_model` has the other
/// fields of each kind. Clones share all parts that neither has changed.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Object(Map);

/// The input is not a JSON object.
#[derive(Debug, thiserror::Error)]
#[error("expected a JSON object: {0}")]
pub struct ObjectError(#[source] serde_json::Error);

impl ObjectError {
    /// The message for a stored object, of which only this part can be read.
    #[must_use]
    pub fn describe_stored(&self, part: &Object) -> String {
        let namespace = part.namespace();
        let slash = if namespace.is_empty() { "" } else { "/" };
        format!(
            "the stored {} {namespace}{slash}{} cannot be read whole ({}): delete it, and create it again",
            part.kind(),
            part.name(),
            self.0
        )
    }
}

impl Object {
    /// Creates an object from a map.
    #[must_use]
    pub fn from_map(map: Map) -> Self {
        Self(map)
    }

    /// Parses JSON.
    ///
    /// # Errors
    /// The input is not a JSON object.
    pub fn from_json(json: &[u8]) -> Result<Self, ObjectError> {
        xebec_json::parse_as(json).map_err(ObjectError)
    }

    /// Like [`Object::from_json`], with `null` in place of what cannot be read, such as values that are nested too
    /// deeply. Input that is no JSON object at all gives an empty object.
    #[must_use]
    pub fn from_json_lossy(json: &[u8]) -> Self {
        Self::from_json(json).unwrap_or_else(|_| match xebec_json::salvage(&String::from_utf8_lossy(json)) {
            Value::Object(map) => Self::from_map(map),
            _ => Self::default(),
        })
    }

    /// Converts a value that serializes to a map, such as a `json!` literal.
    pub fn from_typed<T: Serialize>(value: &T) -> Self {
        match xebec_json::to_value(value) {
            Ok(Value::Object(map)) => Self::from_map(map),
            other => unreachable!("an object serializes to a map: {other:?}"),
        }
    }

    /// Encodes canonical JSON: sorted keys and no whitespace.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let mut json = Vec::with_capacity(USUAL_JSON_BYTES);
        serde_json::to_writer(&mut json, self.as_map()).expect("a map of JSON values always serializes");
        json
    }

    /// The underlying map.
    #[must_use]
    pub fn as_map(&self) -> &Map {
        &self.0
    }

    /// The underlying map, mutable.
    pub fn as_map_mut(&mut self) -> &mut Map {
        &mut self.0
    }

    /// Converts the object to a JSON value.
    #[must_use]
    pub fn into_value(self) -> Value {
        Value::Object(self.0)
    }

    /// The value at a path of keys, such as `["spec", "replicas"]`.
    #[must_use]
    pub fn get(&self, path: &[&str]) -> Option<&Value> {
        let (first, rest) = path.split_first()?;
        rest.iter().try_fold(self.0.get(first)?, |value, key| value.get(key))
    }

    /// The string at a path, `""` if there is none.
    #[must_use]
    pub fn text(&self, path: &[&str]) -> &str {
        self.get(path).and_then(Value::as_str).unwrap_or_default()
    }

    /// Sets the value at a path and creates missing maps. Replaces values on the path that are not
    /// maps.
    ///
    /// # Panics
    /// If the path is empty.
    pub fn set(&mut self, path: &[&str], value: impl Into<Value>) {
        let (last, parents) = path.split_last().expect("a path has at least one key");
        let mut map = self.as_map_mut();
        for key in parents {
            map = map.entry(*key).or_default().make_object();
        }
        map.insert(*last, value.into());
    }

    /// Removes the value at a path.
    pub fn remove(&mut self, path: &[&str]) -> Option<Value> {
        let (last, parents) = path.split_last()?;
        // A shared map is copied only if there is something to remove.
        self.get(path)?;
        let mut map = self.as_map_mut();
        for key in parents {
            map = map.get_mut(key)?.as_object_mut()?;
        }
        map.remove(last)
    }

    /// `apiVersion`, such as `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> &str {
        self.text(&["apiVersion"])
    }

    /// `kind`, such as `Deployment`.
    #[must_use]
    pub fn kind(&self) -> &str {
        self.text(&["kind"])
    }

    /// `metadata.name`.
    #[must_use]
    pub fn name(&self) -> &str {
        self.text(&["metadata", "name"])
    }

    /// `metadata.namespace`, `""` for cluster scope.
    #[must_use]
    pub fn namespace(&self) -> &str {
        self.text(&["metadata", "namespace"])
    }

    /// `metadata.uid`.
    #[must_use]
    pub fn uid(&self) -> &str {
        self.text(&["metadata", "uid"])
    }

    /// `metadata.resourceVersion`, `""` when unset.
    #[must_use]
    pub fn resource_version(&self) -> &str {
        self.text(&["metadata", "resourceVersion"])
    }

    /// `metadata.generation`, 0 when unset.
    #[must_use]
    pub fn generation(&self) -> i64 {
        self.get(&["metadata", "generation"]).and_then(Value::as_i64).unwrap_or_default()
    }

    /// Whether `metadata.deletionTimestamp` is set.
    #[must_use]
    pub fn is_terminating(&self) -> bool {
        self.get(&["metadata", "deletionTimestamp"]).is_some_and(|value| !value.is_null())
    }

    /// The labels, as pairs.
    pub fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text_map(&["metadata", "labels"])
    }

    /// The annotations, as pairs.
    pub fn annotations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.text_map(&["metadata", "annotations"])
    }

    /// The value of an annotation.
    #[must_use]
    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.get(&["metadata", "annotations", key])?.as_str()
    }

    /// The uid of the owner with `controller: true`.
    #[must_use]
    pub fn controller_uid(&self) -> Option<&str> {
        let owners = self.get(&["metadata", "ownerReferences"])?.as_array()?;
        let owner = owners.iter().find(|owner| owner.get("controller") == Some(&Value::Bool(true)))?;
        owner.get("uid")?.as_str()
    }

    /// The string entries of the map at a path. Other entries are skipped.
    pub fn text_map<'a>(&'a self, path: &[&str]) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let map = self.get(path).and_then(Value::as_object);
        map.into_iter().flatten().filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
    }
}
