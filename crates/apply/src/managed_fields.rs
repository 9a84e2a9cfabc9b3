//! The owners of an object's fields, and their form in `metadata.managedFields`.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::{Value, json};
use xebec_api::object::{self, Object};

use crate::field_set::FieldSet;

/// Where an object lists its owners.
pub const MANAGED_FIELDS: &[&str] = &["metadata", "managedFields"];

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
    object.get(MANAGED_FIELDS).cloned().and_then(decode).unwrap_or_default()
}

/// `None` if any entry is malformed.
pub(crate) fn decode(entries: Value) -> Option<Owners> {
    let Value::Array(entries) = entries else { return None };
    entries.into_iter().map(decode_entry).collect()
}

fn decode_entry(mut entry: Value) -> Option<(ManagerId, OwnedFields)> {
    let fields =
        entry.get_mut("fieldsV1").map(Value::take).map_or(Some(FieldSet::default()), FieldSet::decode)?;
    let text = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
    let version = text("apiVersion");
    let operation = match entry["operation"].as_str()? {
        "Apply" => Operation::Apply,
        "Update" => Operation::Update(version.clone()),
        _ => return None,
    };
    let manager = ManagerId { name: text("manager"), operation, subresource: text("subresource") };
    let is_valid = !version.is_empty() && entry["fieldsType"] == "FieldsV1";
    is_valid.then(|| (manager, OwnedFields { version, time: text("time"), fields }))
}

/// Lists the owners in an object without entries: appliers first, then by time.
pub(crate) fn write(object: &mut Object, owners: Owners) {
    let mut entries: Vec<_> = owners.into_iter().collect();
    entries
        .sort_by_cached_key(|(manager, owned)| (manager.operation != Operation::Apply, owned.time.clone()));
    if !entries.is_empty() {
        object.set(MANAGED_FIELDS, entries.into_iter().map(encode_entry).collect::<Value>());
    }
}

fn encode_entry((manager, owned): (ManagerId, OwnedFields)) -> Value {
    let operation = if manager.operation == Operation::Apply { "Apply" } else { "Update" };
    let mut entry = json!({"operation": operation, "apiVersion": owned.version, "fieldsType": "FieldsV1"});
    entry["fieldsV1"] = owned.fields.encode();
    for (name, text) in
        [("manager", manager.name), ("subresource", manager.subresource), ("time", owned.time)]
    {
        if !text.is_empty() {
            entry[name] = text.into();
        }
    }
    entry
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
        (heir.version, heir.time) = (oldest.version, oldest.time);
        heir.fields.add(oldest.fields);
    }
}

/// Whether two objects are equal but for the times of their managers. Defaults and admission can undo
/// all that a manager changed, and such a request must write nothing.
#[must_use]
pub fn is_unchanged(old: &Object, new: &Object) -> bool {
    let (Some(old_metadata), Some(new_metadata)) = (old.get(&["metadata"]), new.get(&["metadata"])) else {
        return old == new;
    };
    let is_content = |(name, _): &(&String, &Value)| *name != "metadata";
    old.as_map().iter().filter(is_content).eq(new.as_map().iter().filter(is_content))
        && fields_except(old_metadata, "managedFields") == fields_except(new_metadata, "managedFields")
        && timeless_entries(old) == timeless_entries(new)
}

fn timeless_entries(object: &Object) -> Vec<Vec<(&String, &Value)>> {
    let mut entries: Vec<&Value> = object::list(object, MANAGED_FIELDS).collect();
    entries.sort_by_key(|&entry| {
        ["manager", "operation", "subresource", "apiVersion"].map(|name| entry[name].as_str())
    });
    entries.into_iter().map(|entry| fields_except(entry, "time")).collect()
}

fn fields_except<'a>(map: &'a Value, skipped: &str) -> Vec<(&'a String, &'a Value)> {
    map.as_object().into_iter().flatten().filter(|(name, _)| *name != skipped).collect()
}
