//! [`KindDefinition`]: what all versions of a custom kind share.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_model::untyped::pod::condition;

use super::{DerivedValues, SchemaCompiler, VersionSchema, text, texts};
use crate::resource_table;

/// One revision of an established CustomResourceDefinition.
pub struct KindDefinition {
    /// The name, such as `boats.example.com`.
    pub name: String,
    /// The uid.
    pub uid: String,
    /// The revision of the last change.
    pub revision: u64,
    /// A hash of the uid, the spec and the accepted names. Valid only within one process.
    pub fingerprint: u64,
    /// `status.acceptedNames`.
    pub accepted_names: Value,
    /// Whether all names of the spec are accepted, and the status says so.
    pub has_all_names: bool,
    /// The kind of lists.
    pub list_kind: String,
    /// The categories, such as `all`.
    pub categories: Vec<String>,
    /// The version that objects are written in.
    pub storage_version: String,
    /// Whether the definition is being deleted.
    pub terminating: bool,
    /// `spec.conversion.webhook`, if a webhook converts between the versions.
    pub webhook: Option<Value>,
    /// What other crates derive from this revision.
    pub derived: DerivedValues,
    schemas: BTreeMap<String, Arc<VersionSchema>>,
}

impl KindDefinition {
    pub(super) fn from_object(object: &Object, compiler: Option<SchemaCompiler>) -> Option<Self> {
        let (spec, accepted) = (object.get(&["spec"])?, object.get(&["status", "acceptedNames"])?);
        if !is_established(object) || storage_name(object).is_none() || text(accepted, "kind").is_empty() {
            return None;
        }
        let versions = || list(object, &["spec", "versions"]);
        let schemas = versions().map(|version| {
            let schema = VersionSchema::new(&version["schema"]["openAPIV3Schema"], compiler);
            (text(version, "name").to_owned(), Arc::new(schema))
        });
        let mut hasher = DefaultHasher::new();
        (object.uid(), spec, accepted).hash(&mut hasher);
        let conversion = &spec["conversion"];
        Some(Self {
            name: object.name().to_owned(),
            uid: object.uid().to_owned(),
            revision: object.resource_version().parse().unwrap_or_default(),
            fingerprint: hasher.finish(),
            accepted_names: accepted.clone(),
            has_all_names: *accepted == spec["names"] && is_true(object, "NamesAccepted"),
            list_kind: text(accepted, "listKind").to_owned(),
            categories: texts(accepted, "categories"),
            storage_version: text(versions().find(|version| version["storage"] == true)?, "name").to_owned(),
            terminating: object.is_terminating(),
            webhook: (conversion["strategy"] == "Webhook").then(|| conversion["webhook"].clone()),
            derived: DerivedValues::default(),
            schemas: schemas.collect(),
        })
    }

    pub(super) fn schema(&self, version: &str) -> Option<&Arc<VersionSchema>> {
        self.schemas.get(version)
    }

    /// Prunes and defaults an object by the schema of its own version, which may have changed since the
    /// object was written.
    pub fn normalize(&self, object: &mut Object) {
        let version = object.api_version().rsplit_once('/').map(|(_, version)| version);
        if let Some(schema) = version.and_then(|version| self.schema(version)) {
            schema.prune(object);
            schema.apply_defaults(object);
        }
    }
}

/// Whether a definition has the condition `Established`.
#[must_use]
pub fn is_established(definition: &Object) -> bool {
    is_true(definition, "Established")
}

/// Where the objects of a definition are stored. `None` if the name belongs to the server: a definition
/// never gives access to built-in objects or internal records, and never deletes them.
#[must_use]
pub fn storage_name(definition: &Object) -> Option<String> {
    let (group, plural) =
        (definition.text(&["spec", "group"]), definition.text(&["spec", "names", "plural"]));
    let is_built_in = resource_table::served().any(|row| row.group() == group && row.plural() == plural);
    (group.contains('.') && !is_built_in).then(|| format!("{group}/{plural}"))
}

fn is_true(definition: &Object, condition_type: &str) -> bool {
    condition(definition, condition_type).is_some_and(|condition| condition["status"] == "True")
}
