//! [`KindDefinition`]: what all versions of a custom kind share.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{
    condition, custom_resource_definition as crd, custom_resource_definition_names as names,
    custom_resource_definition_spec as spec, custom_resource_definition_version as version,
};

use super::{DerivedValues, SchemaSource, VersionSchema};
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
    pub(super) fn from_object(object: &Object, source: Option<SchemaSource<'_>>) -> Option<Self> {
        let spec = crd::SPEC.find(object)?;
        let accepted = crd::status::ACCEPTED_NAMES.find(object)?;
        if !is_established(object) || storage_name(object).is_none() || names::KIND.get(accepted).is_empty() {
            return None;
        }
        let versions = || spec::VERSIONS.get(spec);
        let mut unread = source.map(|source| source.stored.clone()).unwrap_or_default();
        let schemas = versions().map(|version| {
            let text = version::schema::OPEN_API_V3_SCHEMA.untyped().get(version).to_string();
            let schema =
                VersionSchema::new(share_text(text, &mut unread), source.map(|source| source.compiler));
            (version::NAME.get(version).to_owned(), Arc::new(schema))
        });
        let mut hasher = DefaultHasher::new();
        (object.uid(), spec.json(), accepted.json()).hash(&mut hasher);
        let storage = versions().find(|version| version::STORAGE.get(version))?;
        let has_webhook = spec::conversion::STRATEGY.get(spec) == "Webhook";
        Some(Self {
            name: object.name().to_owned(),
            uid: object.uid().to_owned(),
            revision: object.resource_version().parse().unwrap_or_default(),
            fingerprint: hasher.finish(),
            accepted_names: accepted.json().clone(),
            has_all_names: accepted == spec::NAMES.get(spec) && condition::is_true(object, "NamesAccepted"),
            list_kind: names::LIST_KIND.get(accepted).to_owned(),
            categories: names::CATEGORIES.get(accepted).map(str::to_owned).collect(),
            storage_version: version::NAME.get(storage).to_owned(),
            terminating: object.is_terminating(),
            webhook: has_webhook.then(|| spec::conversion::WEBHOOK.untyped().get(spec).clone()),
            derived: DerivedValues::default(),
            schemas: schemas.collect(),
        })
    }

    /// Frees the compiled schemas that no object has needed since the last call.
    pub(crate) fn drop_unused_schemas(&self) {
        self.schemas.values().for_each(|schema| schema.derived.drop_unused());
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

/// The next occurrence of a text in `unread`, or else the text itself. No byte is searched twice.
fn share_text(text: String, unread: &mut Bytes) -> Bytes {
    let Some(start) = memchr::memmem::find(unread, text.as_bytes()) else {
        unread.clear();
        return text.into();
    };
    unread.split_to(start + text.len()).slice(start..)
}

/// Whether a definition has the condition `Established`.
#[must_use]
pub fn is_established(definition: &Object) -> bool {
    condition::is_true(definition, "Established")
}

/// Where the objects of a definition are stored. `None` if the name belongs to the server: a definition
/// never gives access to built-in objects or internal records, and never deletes them.
#[must_use]
pub fn storage_name(definition: &Object) -> Option<String> {
    let group = crd::spec::GROUP.get(definition);
    let plural = crd::spec::names::PLURAL.get(definition);
    let is_built_in = resource_table::served().any(|row| row.group() == group && row.plural() == plural);
    (group.contains('.') && !is_built_in).then(|| format!("{group}/{plural}"))
}
