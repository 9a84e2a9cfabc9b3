//! [`Resource`]: a row of the resource table, one for each kind.
//!
//! All generic code (discovery, both APIs, defaults, validation, printer columns) reads these rows
//! only.

use std::sync::OnceLock;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::object::METADATA;
use xebec_model::{HasResourceName, ResourceName, workload};
use xebec_schema::schema_table::{self, TypeSchema};
use xebec_schema::{equality, normal_form};

use crate::custom::CustomVersion;
use crate::decoding::metadata_schema;
use crate::resource_table;

/// A kind: its names, and how it is stored, defaulted and printed.
pub struct Resource {
    /// What the kind is called.
    pub names: ResourceNames,
    /// Whether the objects are in a namespace.
    pub namespaced: bool,
    /// The subresources, such as `["status", "scale"]`. With `"status"`, writes to the object do not
    /// change the status, and status writes change nothing else.
    pub subresources: &'static [&'static str],
    /// What the definition of a custom kind says. `None` for a built-in kind.
    pub custom: Option<CustomVersion>,
    /// The behavior that is specific to this kind.
    pub strategy: Box<dyn Strategy>,
    /// The resource that the objects are stored as, if it is another one.
    pub stored_as: Option<StoredForm>,
    /// The columns of an empty object. They are kept because the server asks for the titles with every row.
    pub(crate) empty_columns: OnceLock<Vec<Column>>,
    /// Kept because every stage of a request asks for it.
    pub(crate) storage_name: OnceLock<String>,
}

/// The names of a kind in one version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceNames {
    /// The group, `""` for the core group.
    pub group: String,
    /// The version, such as `v1`. Each version of a kind has its own row.
    pub version: String,
    /// The kind, such as `Deployment`.
    pub kind: String,
    /// The plural, such as `deployments`.
    pub plural: String,
    /// The singular, such as `deployment`.
    pub singular: String,
    /// The short names, such as `["deploy"]`.
    pub short_names: Vec<String>,
}

/// How objects of one resource are stored as those of another, so that two versions or groups of a kind
/// share their objects.
///
/// Objects are converted when they enter and leave the server. All code in between sees the stored
/// form.
#[derive(Clone, Copy)]
pub struct StoredForm {
    /// The group of the stored resource.
    pub group: &'static str,
    /// The plural of the stored resource.
    pub plural: &'static str,
    /// Converts an object to its stored form.
    pub encode: fn(&mut Object),
    /// Converts an object from its stored form.
    pub decode: fn(&mut Object),
}

impl Resource {
    /// See [`ResourceNames::group`].
    #[must_use]
    pub fn group(&self) -> &str {
        &self.names.group
    }

    /// See [`ResourceNames::version`].
    #[must_use]
    pub fn version(&self) -> &str {
        &self.names.version
    }

    /// See [`ResourceNames::kind`].
    #[must_use]
    pub fn kind(&self) -> &str {
        &self.names.kind
    }

    /// See [`ResourceNames::plural`].
    #[must_use]
    pub fn plural(&self) -> &str {
        &self.names.plural
    }

    /// See [`ResourceNames::singular`].
    #[must_use]
    pub fn singular(&self) -> &str {
        &self.names.singular
    }

    /// See [`ResourceNames::short_names`].
    #[must_use]
    pub fn short_names(&self) -> &[String] {
        &self.names.short_names
    }

    /// The `apiVersion`, such as `apps/v1` or `v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        let version = self.version();
        if self.group().is_empty() { version.to_owned() } else { format!("{}/{version}", self.group()) }
    }

    /// The name in the store, such as `pods` or `apps/deployments`.
    #[must_use]
    pub fn storage_name(&self) -> &str {
        if self.group().is_empty() {
            return self.plural();
        }
        self.storage_name.get_or_init(|| format!("{}/{}", self.group(), self.plural()))
    }

    /// The plural with the group, such as `pods` or `deployments.apps`.
    #[must_use]
    pub fn qualified_name(&self) -> String {
        let dot = if self.group().is_empty() { "" } else { "." };
        format!("{}{dot}{}", self.plural(), self.group())
    }

    /// The kind, unless it is a custom one. Those may have the name of a built-in kind.
    #[must_use]
    pub fn built_in_kind(&self) -> Option<&str> {
        self.custom.is_none().then(|| self.kind())
    }

    /// The kind of lists, such as `PodList`.
    #[must_use]
    pub fn list_kind(&self) -> String {
        self.custom
            .as_ref()
            .map_or_else(|| format!("{}List", self.kind()), |custom| custom.definition.list_kind.clone())
    }

    /// Whether a lower-case word is one of the names, with or without the group.
    #[must_use]
    pub fn is_named(&self, word: &str) -> bool {
        let (name, group) = word.split_once('.').unwrap_or((word, self.group()));
        self.group() == group
            && (self.plural() == name
                || self.singular() == name
                || self.kind().eq_ignore_ascii_case(name)
                || self.short_names().iter().any(|short| short == name))
    }

    /// Whether an object that was stored at the revision `written_at` needs no conversion, pruning or
    /// defaults for this version.
    #[must_use]
    pub fn serves_stored_bytes(&self, json: &[u8], written_at: u64) -> bool {
        let Some(custom) = &self.custom else { return self.stored_as.is_none() };
        let prefix = [r#"{"apiVersion":""#, self.group(), "/", self.version(), "\""];
        written_at > custom.definition.revision
            && prefix.iter().try_fold(json, |rest, part| rest.strip_prefix(part.as_bytes())).is_some()
    }

    /// Whether one request can delete all objects. As in Kubernetes, this is not possible for
    /// namespaces, since it would delete everything.
    #[must_use]
    pub fn has_deletecollection(&self) -> bool {
        !(self.group().is_empty() && self.plural() == "namespaces")
    }

    /// Whether two versions of an object differ in fields that controllers react to.
    #[must_use]
    pub fn has_new_content(&self, new: &Object, old: &Object) -> bool {
        let before = old.as_map();
        let after = new.as_map();
        let fields = before.keys().chain(after.keys());
        fields
            .filter(|field| self.strategy.counts_for_generation(field))
            .any(|field| !self.is_same_field(field, new, old))
    }

    /// The kind's type in the schema table. Custom kinds and metrics have none.
    #[must_use]
    pub fn schema(&self) -> Option<&'static TypeSchema> {
        if self.custom.is_some() {
            return None;
        }
        schema_table::for_group_kind(self.group(), self.version(), self.kind())
    }

    /// Brings an object into the [normal form](normal_form).
    pub fn normalize(&self, object: &mut Object) {
        if let Some(schema) = self.schema() {
            normal_form::normalize(schema, object.as_map_mut());
        } else if let Some(Value::Object(metadata)) = METADATA.json_mut(object) {
            normal_form::normalize(metadata_schema(), metadata);
        }
    }

    /// Brings the changed parts of an object into the normal form. The others keep their stored JSON.
    pub fn normalize_changes(&self, new: &mut Object, old: &Object) {
        self.normalize(new);
        if let Some(schema) = self.schema() {
            normal_form::keep_unchanged(schema, new.as_map_mut(), old.as_map());
            self.keep_template(new, old);
        } else if let Some(Value::Object(new)) = METADATA.json_mut(new)
            && let Some(Value::Object(old)) = METADATA.json(old)
        {
            normal_form::keep_unchanged(metadata_schema(), new, old);
        }
    }

    /// Keeps a stored pod template that would only gain defaults which an earlier release did not set. Any
    /// change of a template replaces its pods.
    fn keep_template(&self, new: &mut Object, old: &Object) {
        let template = workload::spec::TEMPLATE;
        if matches!(self.built_in_kind(), Some("Deployment" | "DaemonSet" | "ReplicaSet"))
            && let (Some(stored), Some(written)) = (template.json(old), template.json(new))
            && stored != written
        {
            let mut defaulted = old.clone();
            self.normalize(&mut defaulted);
            self.strategy.default_fields(&mut defaulted);
            if template
                .json(&defaulted)
                .is_some_and(|defaulted| equality::is_same_template(defaulted, written))
            {
                template.set(new, stored.clone());
            }
        }
    }

    /// Whether a top-level field means the same in two objects, whether or not they are in the normal form.
    #[must_use]
    #[allow(clippy::disallowed_methods, reason = "callers walk all fields of any kind")]
    pub fn is_same_field(&self, name: &str, one: &Object, other: &Object) -> bool {
        let one = one.get(&[name]);
        let other = other.get(&[name]);
        one == other
            || self.schema().is_some_and(|schema| equality::is_same_field(schema.field(name), one, other))
    }

    /// The paths of an object's unknown fields, such as `spec.containers[0].imag`.
    ///
    /// # Errors
    /// The first field of a wrong type.
    pub fn unknown_fields(&self, object: &Object) -> Result<Vec<String>, FieldError> {
        let unknown = crate::decoding::decode(self, &mut object.clone())?;
        Ok(unknown.into_iter().map(|error| error.field).collect())
    }

    /// Whether the resource has this subresource.
    #[must_use]
    pub fn has_subresource(&self, name: &str) -> bool {
        self.subresources.contains(&name)
    }
}

impl HasResourceName for Resource {
    fn resource_name(&self) -> ResourceName {
        let preferred = resource_table::find(self.group(), self.plural());
        let is_preferred = preferred.is_some_and(|found| found.version() == self.version());
        let version = if is_preferred { "" } else { self.version() };
        let [group, plural, version] =
            [self.group(), self.plural(), version].map(|name| name.to_owned().into());
        ResourceName { group, plural, version }
    }
}

/// The behavior that is specific to a kind. All methods are pure and do nothing by default, so that a
/// simple kind needs no file. The API server calls `prepare_*` through `xebec_validation::preparation`.
pub trait Strategy: Send + Sync {
    /// Sets the defaults of the Kubernetes API reference. Must be idempotent.
    fn default_fields(&self, _object: &mut Object) {}

    /// Removes fields that a client may not set on create. Called before defaulting.
    fn prepare_create(&self, _object: &mut Object) {}

    /// Restores fields that an update may omit but not remove, such as a Service's clusterIP. Called
    /// before defaulting.
    fn prepare_update(&self, _new: &mut Object, _old: &Object) {}

    /// Notes in the object when a field changed, if its controller must know. Called after
    /// [`Strategy::prepare_update`]. No client owns what it sets.
    fn record_change_time(&self, _new: &mut Object, _old: &Object, _now: Timestamp) {}

    /// Completes a write to the subresource `status`. Called before defaulting.
    fn prepare_status(&self, _new: &mut Object, _old: &Object, _now: Timestamp) {}

    /// The path of a field with a default that the object may not have because of the choice in another
    /// field. Server-side apply removes it, unless an applier asks for it.
    fn ruled_out_field(&self, _object: &Object) -> Option<&'static [&'static str]> {
        None
    }

    /// Whether a change of this top-level field increments `metadata.generation`. By default all fields
    /// except metadata and status do.
    fn counts_for_generation(&self, field: &str) -> bool {
        !matches!(field, "metadata" | "status" | "apiVersion" | "kind")
    }

    /// The grace period of a delete that does not specify one, in seconds.
    fn default_grace_seconds(&self, _object: &Object) -> Option<u32> {
        None
    }

    /// The value of a field for field selectors, or `None` if the kind does not support the field.
    /// `metadata.name` and `metadata.namespace` always work.
    fn selectable_field(&self, _object: &Object, _field: &str) -> Option<String> {
        None
    }

    /// The printer columns between NAME and AGE, with the cells of this object. Wide ones follow after AGE.
    /// A kind with another layout lists all of its columns, including NAME and AGE. `now` is Unix seconds.
    ///
    /// All objects of a kind must get the same columns: the titles of a table come from an empty object.
    fn columns(&self, _object: &Object, _now: i64) -> Vec<Column> {
        Vec::new()
    }
}

/// A printer column, with the cell of one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The title in upper case, as kubectl prints it.
    pub name: &'static str,
    /// Whether the column is only shown with `-o wide`.
    pub wide: bool,
    /// What the column shows for the object.
    pub cell: String,
}

impl Column {
    /// A column that is always shown.
    #[must_use]
    pub fn new(name: &'static str, cell: impl Into<String>) -> Self {
        Self { name, wide: false, cell: cell.into() }
    }

    /// A column of `-o wide`.
    #[must_use]
    pub fn wide(name: &'static str, cell: impl Into<String>) -> Self {
        Self { name, wide: true, cell: cell.into() }
    }
}

/// The strategy of kinds without specific behavior.
pub struct DefaultStrategy;

impl Strategy for DefaultStrategy {}
