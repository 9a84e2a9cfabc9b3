//! Connects [`xebec_apply`] to the served kinds, and records the owners of a write's fields.
//!
//! A client owns what it sent and, unless it applies, the defaults of that. What admission and
//! allocation add has no owner, so no apply removes it.

use std::sync::{Arc, LazyLock};

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apply::{Conversion, FieldManager, FieldSet, KindVersions, MergeSchema, WriteScope};
use xebec_json::Value;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::object::metadata::MANAGED_FIELDS;
use xebec_model::{certificate_signing_request, object};
use xebec_validation::preparation;

use crate::pipeline::{AdmissionContext, defaulting};

static WITHOUT_STATUS: LazyLock<WriteScope> =
    LazyLock::new(|| WriteScope::Except(FieldSet::from_path(object::STATUS.path())));
static ONLY_METADATA: LazyLock<WriteScope> =
    LazyLock::new(|| WriteScope::Only(FieldSet::from_path(object::METADATA.path())));

/// Where the `managedFields` of a write come from.
pub(crate) enum FieldOwners {
    /// From the difference to the stored object.
    Compared,
    /// From an apply, which gave these entries.
    Applied(Option<Value>),
}

impl FieldOwners {
    pub(crate) fn is_applied(&self) -> bool {
        matches!(self, Self::Applied(_))
    }

    /// Sets the entries of `new`. The write of a whole object does this before admission.
    pub(crate) async fn record(
        self,
        admission: &AdmissionContext<'_>,
        new: &mut Object,
        old: Option<&Object>,
    ) {
        let row = &admission.target.row;
        match self {
            Self::Applied(entries) => set_entries(new, entries),
            Self::Compared if admission.target.subresource.is_empty() => {
                let sent = MANAGED_FIELDS.remove(new);
                let mut defaulted = with_defaults(admission, new.clone(), old);
                set_entries(&mut defaulted, sent);
                WrittenKind::new(admission, row, object_scope(row)).update(old, &mut defaulted).await;
                set_entries(new, MANAGED_FIELDS.remove(&mut defaulted));
            }
            Self::Compared => {
                WrittenKind::new(admission, row, &WriteScope::Everything).update(old, new).await
            }
        }
    }
}

/// Without this, a field that a client omits would look removed although it keeps its value.
fn with_defaults(admission: &AdmissionContext<'_>, mut object: Object, old: Option<&Object>) -> Object {
    if let Some(old) = old {
        preparation::prepare_update(&admission.target.row, &mut object, old);
    } else {
        // A Job's selector is generated from the uid, and is not the client's.
        object::metadata::UID.remove(&mut object);
    }
    defaulting::run(admission, &mut object);
    object
}

fn set_entries(object: &mut Object, entries: Option<Value>) {
    MANAGED_FIELDS.remove(object);
    if let Some(entries) = entries {
        MANAGED_FIELDS.set(object, entries);
    }
}

/// How the objects of a row merge.
pub(crate) fn merge_schema(row: &Resource) -> MergeSchema {
    match &row.custom {
        Some(custom) => MergeSchema::clone(&custom.schema.derived(MergeSchema::from_openapi)),
        None => MergeSchema::for_kind(&row.api_version(), row.kind()),
    }
}

/// What the write of a whole object can change.
pub(crate) fn object_scope(row: &Resource) -> &'static WriteScope {
    // The spec of such a request never changes, so nobody can conflict over it.
    if row.built_in_kind() == Some(certificate_signing_request::KIND.name) {
        return &ONLY_METADATA;
    }
    if row.has_subresource("status") { &WITHOUT_STATUS } else { &WriteScope::Everything }
}

/// The kind that a request writes, for objects in the version of `row`.
pub(crate) struct WrittenKind<'a> {
    admission: &'a AdmissionContext<'a>,
    row: &'a Arc<Resource>,
    scope: &'a WriteScope,
    version: String,
    time: String,
}

impl<'a> WrittenKind<'a> {
    pub(crate) fn new(
        admission: &'a AdmissionContext<'a>,
        row: &'a Arc<Resource>,
        scope: &'a WriteScope,
    ) -> Self {
        Self { admission, row, scope, version: row.api_version(), time: rfc3339(admission.now) }
    }

    /// The manager of the request.
    pub(crate) fn manager(&self) -> FieldManager<'_> {
        let name = &self.admission.ctx.field_manager;
        let subresource = &self.admission.target.subresource;
        FieldManager { kind: self, version: &self.version, name, subresource, time: &self.time }
    }

    async fn update(&self, old: Option<&Object>, new: &mut Object) {
        self.manager().update(old, new).await;
    }

    fn find_row(&self, version: &str) -> Option<Arc<Resource>> {
        if version == self.version {
            return Some(self.row.clone());
        }
        let is_wanted = |row: &&Arc<Resource>| row.kind() == self.row.kind() && row.api_version() == version;
        if self.row.custom.is_none() {
            return resource_table::all_versions().find(is_wanted).cloned();
        }
        let kinds = self.admission.kinds.registry(self.admission.state);
        let kind = kinds.custom_kind(self.row.group(), self.row.plural())?;
        kind.served().chain([kind.storage()]).find(is_wanted).cloned()
    }

    async fn convert_object(&self, mut object: Object, from: &str, to: &str) -> Result<Object, ApiError> {
        if let Some(form) = self.find_row(from).and_then(|row| row.stored_as) {
            (form.encode)(&mut object);
        }
        let row = self.find_row(to).ok_or_else(|| self.admission.target.not_found())?;
        self.admission.kinds.convert_one(&row, object).await
    }
}

impl KindVersions for WrittenKind<'_> {
    fn schema(&self, version: &str) -> Option<MergeSchema> {
        self.find_row(version).map(|row| merge_schema(&row))
    }

    fn scope(&self, _: &str) -> &WriteScope {
        self.scope
    }

    fn ruled_out_field(&self, object: &Object) -> Option<&'static [&'static str]> {
        self.row.strategy.ruled_out_field(object)
    }

    fn convert<'a>(&'a self, object: Object, from: &'a str, to: &'a str) -> Conversion<'a> {
        Box::pin(self.convert_object(object, from, to))
    }
}
