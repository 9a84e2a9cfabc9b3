//! The owners of an object's fields, and their form in `metadata.managedFields`.

use std::collections::BTreeMap;
use std::fmt;

use xebec_apimachinery::object::Object;
use xebec_json::{SmolStr, Value, json};
use xebec_model::ManagedFieldsEntry;
use xebec_model::managed_fields_entry::{
    API_VERSION, FIELDS_TYPE, FIELDS_V1, MANAGER, OPERATION, SUBRESOURCE, TIME,
};
use xebec_model::object::METADATA;
use xebec_model::object::metadata::MANAGED_FIELDS;

use crate::field_set::FieldSet;

/// How many `Update` entries an object keeps, as in Kubernetes.
const MAX_UPDATE_ENTRIES: usize = 10;
/// The manager that inherits the fields of the oldest `Update` entries.
const ANCIENT_CHANGES: &str = "ancient-changes";

/// Who owns fields. One client is several managers if it writes in several ways.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ManagerId {
    pub(crate) name: String,
    pub(crate) operation: Operation,
    pub(crate) subresource: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    /// Replaces the manager's fields, so it can move them to another version.
    Apply,
    /// Adds to the manager's fields in this version.
    Update(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OwnedFields {
    pub(crate) version: String,
    /// When the manager last changed the object, in RFC 3339; may be empty.
    pub(crate) time: String,
    pub(crate) fields: FieldSet,
}

pub(crate) type Owners = BTreeMap<ManagerId, OwnedFields>;

impl fmt::Display for ManagerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.name)?;
        if !self.subresource.is_empty() {
            write!(f, " with subresource {:?}", self.subresource)?;
        }
        match &self.operation {
            Operation::Apply => Ok(()),
            Operation::Update(version) => write!(f, " using {version}"),
        }
    }
}

/// The owners of a stored object.
pub(crate) fn read(object: &Object) -> Owners {
    MANAGED_FIELDS.json(object).and_then(decode).unwrap_or_default()
}

/// `None` if any entry is malformed.
pub(crate) fn decode(entries: &Value) -> Option<Owners> {
    entries.as_array()?.iter().map(|entry| decode_entry(ManagedFieldsEntry::from_json(entry))).collect()
}

fn decode_entry(entry: &ManagedFieldsEntry) -> Option<(ManagerId, OwnedFields)> {
    // A field reads a null as not set, but here it is malformed.
    let fields = entry.json().get(FIELDS_V1.name()).map_or(Some(FieldSet::default()), FieldSet::decode)?;
    let [version, name, subresource] =
        [API_VERSION, MANAGER, SUBRESOURCE].map(|field| field.get(entry).to_owned());
    let operation = match OPERATION.get(entry) {
        "Apply" => Operation::Apply,
        "Update" => Operation::Update(version.clone()),
        _ => return None,
    };
    let is_valid = !version.is_empty() && FIELDS_TYPE.get(entry) == "FieldsV1";
    let time = TIME.text(entry).to_owned();
    is_valid.then_some((ManagerId { name, operation, subresource }, OwnedFields { version, time, fields }))
}

/// Lists the owners in an object without entries: appliers first, then by time.
pub(crate) fn write(object: &mut Object, owners: Owners) {
    let mut entries: Vec<_> = owners.into_iter().collect();
    entries
        .sort_by_cached_key(|(manager, owned)| (manager.operation != Operation::Apply, owned.time.clone()));
    if !entries.is_empty() {
        MANAGED_FIELDS.set(object, entries.into_iter().map(encode_entry).collect::<Value>());
    }
}

fn encode_entry((manager, owned): (ManagerId, OwnedFields)) -> Value {
    let operation = if manager.operation == Operation::Apply { "Apply" } else { "Update" };
    let mut entry: ManagedFieldsEntry =
        json!({"operation": operation, "apiVersion": owned.version, "fieldsType": "FieldsV1"}).into();
    FIELDS_V1.set(&mut entry, owned.fields.encode());
    MANAGER.set_or_omit(&mut entry, manager.name);
    SUBRESOURCE.set_or_omit(&mut entry, manager.subresource);
    TIME.set_or_omit(&mut entry, Value::from(owned.time));
    entry.into()
}

/// Merges the oldest `Update` entries, by version, until few enough are left.
pub(crate) fn limit_update_entries(owners: &mut Owners) {
    let updates = owners.iter().filter(|(manager, _)| manager.operation != Operation::Apply);
    let excess = updates.clone().count().saturating_sub(MAX_UPDATE_ENTRIES);
    if excess == 0 {
        return;
    }
    let mut by_age: Vec<_> = updates.map(|(manager, owned)| (owned.time.clone(), manager.clone())).collect();
    by_age.sort();
    let limit = owners.len() - excess;
    for (_, manager) in by_age {
        if owners.len() <= limit {
            return;
        }
        let oldest = owners.remove(&manager).expect("each manager is removed once");
        let heir = ManagerId { name: ANCIENT_CHANGES.to_owned(), subresource: String::new(), ..manager };
        let heir = owners.entry(heir).or_default();
        heir.version = oldest.version;
        heir.time = oldest.time;
        heir.fields.add(oldest.fields);
    }
}

/// Whether two objects are equal but for the times of their managers. Defaults and admission can undo
/// all that a manager changed, and such a request must write nothing.
#[must_use]
pub fn is_unchanged(old: &Object, new: &Object) -> bool {
    let (Some(old_metadata), Some(new_metadata)) = (METADATA.json(old), METADATA.json(new)) else {
        return old == new;
    };
    let is_content = |(name, _): &(&SmolStr, &Value)| *name != METADATA.name();
    old.as_map().iter().filter(is_content).eq(new.as_map().iter().filter(is_content))
        && fields_except(old_metadata, MANAGED_FIELDS.name())
            == fields_except(new_metadata, MANAGED_FIELDS.name())
        && timeless_entries(old) == timeless_entries(new)
}

fn timeless_entries(object: &Object) -> Vec<Vec<(&SmolStr, &Value)>> {
    let mut entries: Vec<_> = MANAGED_FIELDS.get(object).collect();
    entries
        .sort_by_key(|&entry| [MANAGER, OPERATION, SUBRESOURCE, API_VERSION].map(|field| field.find(entry)));
    entries.into_iter().map(|entry| fields_except(entry.json(), TIME.name())).collect()
}

fn fields_except<'a>(map: &'a Value, skipped: &str) -> Vec<(&'a SmolStr, &'a Value)> {
    map.as_object().into_iter().flatten().filter(|(name, _)| *name != skipped).collect()
}
