//! How a write changes the owners of fields.
//!
//! Whoever changes a field becomes its only owner, and a removed field has none. An applier also
//! shares the fields of its configuration that it does not change, and gives up all others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::object::{self, metadata};

use crate::comparison::{FieldChanges, compare};
use crate::conflicts::Conflicts;
use crate::field_set::FieldSet;
use crate::kind_versions::KindVersions;
use crate::managed_fields::{ManagerId, Operation, OwnedFields, Owners};
use crate::merge::merge_entries;
use crate::merge_schema::MergeSchema;
use crate::prune::prune;
use crate::typed_value::TypedValue;

/// The fields that name an object or that only the server sets.
pub(crate) static UNOWNED_FIELDS: LazyLock<FieldSet> = LazyLock::new(|| {
    let mut set = FieldSet::default();
    for path in [
        object::API_VERSION.path(),
        object::KIND.path(),
        object::METADATA.path(),
        metadata::NAME.path(),
        metadata::NAMESPACE.path(),
        metadata::UID.path(),
        metadata::SELF_LINK.path(),
        metadata::CREATION_TIMESTAMP.path(),
        metadata::DELETION_TIMESTAMP.path(),
        metadata::DELETION_GRACE_PERIOD_SECONDS.path(),
        metadata::GENERATION.path(),
        metadata::RESOURCE_VERSION.path(),
        metadata::MANAGED_FIELDS.path(),
    ] {
        set.insert(path);
    }
    set
});

/// One write of one manager. All objects that it takes and returns are in its version.
pub(crate) struct ManagedWrite<'a> {
    pub(crate) kind: &'a dyn KindVersions,
    pub(crate) version: &'a str,
    pub(crate) schema: MergeSchema,
    pub(crate) manager: ManagerId,
    pub(crate) time: &'a str,
}

impl ManagedWrite<'_> {
    /// Records that the manager replaces `old` by `new`.
    pub(crate) async fn update(
        &self,
        old: &Object,
        new: &Object,
        owners: &mut Owners,
    ) -> Result<(), ApiError> {
        self.follow_schemas(owners);
        let mut own = owners.remove(&self.manager).unwrap_or_default();
        let changes = self.find_changes(self.version, &self.schema, old, new);
        self.take_fields(old, new, &changes, owners).await?;
        if !changes.written.is_empty() {
            own.time = self.time.to_owned();
        }
        own.fields.remove(&changes.removed);
        own.fields.add(changes.written);
        self.record(own.fields, own.time, owners);
        Ok(())
    }

    /// Applies a valid configuration by force. Returns the new object, and what it took from others.
    pub(crate) async fn apply(
        &self,
        live: &Object,
        configuration: &Object,
        owners: &mut Owners,
    ) -> Result<(Object, Conflicts), ApiError> {
        self.follow_schemas(owners);
        let previous = owners.remove(&self.manager).unwrap_or_default();
        let applied =
            self.ownable(self.version, TypedValue::new(&self.schema, configuration).applied_paths());
        let mut new = live.clone();
        merge_entries(self.schema.root(), new.as_map_mut(), configuration.as_map());
        let keeps_all = previous.version == self.version && previous.fields.is_subset(&applied);
        if !keeps_all && !previous.fields.is_empty() {
            let mut owned = BTreeMap::from([(self.version, applied.clone())]);
            for other in owners.values() {
                owned.entry(&other.version).or_default().add(other.fields.clone());
            }
            new = prune(self.kind, new, self.version, &previous, owned).await?;
        }
        self.drop_ruled_out_field(&mut new, configuration, owners);
        let changes = self.find_changes(self.version, &self.schema, live, &new);
        let conflicts = self.take_fields(live, &new, &changes, owners).await?;
        self.record(applied, if new == *live { previous.time } else { self.time.to_owned() }, owners);
        Ok((new, conflicts))
    }

    /// Removes the field that the configuration rules out, unless an applier asks for it. It is then only a
    /// default, which no apply could remove otherwise. The managers of updates do not count as asking for it,
    /// because they own every default of what they write.
    fn drop_ruled_out_field(&self, new: &mut Object, configuration: &Object, others: &Owners) {
        let Some(path) = self.kind.ruled_out_field(new) else { return };
        let is_applied = configuration.get(path).is_some_and(|value| !value.is_null())
            || others
                .iter()
                .any(|(manager, owned)| manager.operation == Operation::Apply && owned.fields.touches(path));
        if !is_applied {
            new.remove(path);
        }
    }

    /// Adapts the owners to versions and schemas that have changed since they wrote.
    fn follow_schemas(&self, owners: &mut Owners) {
        owners.retain(|_, owned| {
            let Some(schema) = self.kind.schema(&owned.version) else { return false };
            owned.fields.collapse_atomic_values(schema.root());
            true
        });
    }

    /// Takes the changed fields from their owners. Only written fields are conflicts.
    async fn take_fields(
        &self,
        old: &Object,
        new: &Object,
        changes: &FieldChanges,
        others: &mut Owners,
    ) -> Result<Conflicts, ApiError> {
        let converted = self.changes_in_other_versions(old, new, others).await?;
        let mut conflicts = Conflicts::new();
        others.retain(|manager, owned| {
            let changes = converted.get(&owned.version).unwrap_or(changes);
            let taken = owned.fields.remove(&changes.written);
            if !taken.is_empty() {
                conflicts.insert(manager.clone(), taken);
            }
            owned.fields.remove(&changes.removed);
            !owned.fields.is_empty()
        });
        Ok(conflicts)
    }

    async fn changes_in_other_versions(
        &self,
        old: &Object,
        new: &Object,
        owners: &Owners,
    ) -> Result<BTreeMap<String, FieldChanges>, ApiError> {
        let versions: BTreeSet<&String> =
            owners.values().map(|owned| &owned.version).filter(|version| *version != self.version).collect();
        let mut changes = BTreeMap::new();
        for version in versions {
            let Some(schema) = self.kind.schema(version) else { continue };
            let mut old = old.clone();
            // Before a create there is nothing that a webhook could convert.
            if !old.as_map().is_empty() {
                old = self.kind.convert(old, self.version, version).await?;
            }
            let new = self.kind.convert(new.clone(), self.version, version).await?;
            changes.insert(version.clone(), self.find_changes(version, &schema, &old, &new));
        }
        Ok(changes)
    }

    fn find_changes(&self, version: &str, schema: &MergeSchema, old: &Object, new: &Object) -> FieldChanges {
        let FieldChanges { written, removed } = compare(schema, old, new);
        FieldChanges { written: self.ownable(version, written), removed: self.ownable(version, removed) }
    }

    fn ownable(&self, version: &str, mut fields: FieldSet) -> FieldSet {
        fields.remove(&UNOWNED_FIELDS);
        self.kind.scope(version).restrict(fields)
    }

    fn record(&self, fields: FieldSet, time: String, owners: &mut Owners) {
        if !fields.is_empty() {
            owners
                .insert(self.manager.clone(), OwnedFields { version: self.version.to_owned(), time, fields });
        }
    }
}
