//! Encodes objects and lists in the form that the client requested: complete, as a Table, or
//! metadata only.

use serde::Serialize;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value, json};
use xebec_model::{ListMeta, list_meta, object};
use xebec_schema::written_fields::completed;
use xebec_state::ObjectEntry;

use super::completion;
use super::negotiate::ObjectForm;
use super::table_response::{self, IncludeObject, Table};
use crate::store::codec;
use crate::store::stored_json::{self, TypeFields};
use crate::{Page, StoredEvent, Target, WatchKind};

/// The representation of objects in a response.
#[derive(Clone, Copy, Debug)]
pub(super) struct Representation {
    pub(super) form: ObjectForm,
    pub(super) include: IncludeObject,
    /// The current time in Unix seconds, for ages.
    pub(super) now: i64,
}

impl Representation {
    /// Encodes one object. Objects of another kind than the target's, such as a Scale or a Status, are
    /// always complete.
    pub(super) fn object(&self, target: &Target, object: Object) -> Value {
        if object.kind() != target.row.kind() {
            return completed(object);
        }
        match self.form {
            ObjectForm::Whole => completed(object),
            ObjectForm::Metadata(version) => metadata_only(&object, version),
            ObjectForm::Table(version) => {
                let mut table = Table::new(&target.row, version, object.resource_version(), true);
                table.push(&target.row, object, self.include, self.now);
                json!(table)
            }
        }
    }

    /// Appends the object of a watch event. Only the first Table of a watch has column definitions.
    pub(super) fn write_event(
        &self,
        out: &mut Vec<u8>,
        target: &Target,
        event: &StoredEvent,
        is_first: bool,
    ) {
        match self.form {
            ObjectForm::Whole => completion::write_object(out, &target.row, &event.entry),
            ObjectForm::Metadata(version) => stored_json::write_partial_object(out, &event.entry, version),
            ObjectForm::Table(version) => {
                let object = codec::decode_lossy(&event.entry);
                let mut table = Table::new(&target.row, version, object.resource_version(), is_first);
                if event.kind != WatchKind::Bookmark {
                    table.push(&target.row, object, self.include, self.now);
                } else if object.annotations().next().is_some() {
                    // Only a row can carry the annotation that ends the initial events.
                    table.push(&target.row, object, IncludeObject::Metadata, self.now);
                }
                write_json(out, &table);
            }
        }
    }

    /// The fields of a list apart from its items, and the key of the items.
    pub(super) fn list_head(&self, target: &Target, page: &Page<ObjectEntry>) -> (Map, &'static str) {
        let mut head = Map::new();
        let (kind, version, items_key) = match self.form {
            ObjectForm::Whole => (target.row.list_kind(), target.row.api_version(), "items"),
            ObjectForm::Metadata(version) => ("PartialObjectMetadataList".into(), version.into(), "items"),
            ObjectForm::Table(version) => {
                head.insert("columnDefinitions", table_response::columns(&target.row).into());
                ("Table".into(), version.into(), "rows")
            }
        };
        head.insert("kind", kind.into());
        head.insert("apiVersion", version.into());
        head.insert("metadata", list_metadata(page).into());
        (head, items_key)
    }

    /// Appends an item of a list. A whole one has only its stored fields.
    pub(super) fn write_item(&self, out: &mut Vec<u8>, target: &Target, entry: &ObjectEntry) {
        match self.form {
            ObjectForm::Whole => {
                let type_fields =
                    if target.row.custom.is_some() { TypeFields::Keep } else { TypeFields::Omit };
                stored_json::write_object(out, entry, type_fields);
            }
            ObjectForm::Metadata(version) => stored_json::write_partial_object(out, entry, version),
            ObjectForm::Table(version) => {
                let object = codec::decode_lossy(entry);
                write_json(
                    out,
                    &table_response::table_row(&target.row, object, version, self.include, self.now),
                );
            }
        }
    }
}

fn write_json(out: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(out, value).expect("responses have only string keys");
}

fn list_metadata(page: &Page<ObjectEntry>) -> ListMeta {
    let mut metadata = ListMeta::default();
    list_meta::RESOURCE_VERSION.set(&mut metadata, page.revision.to_string());
    list_meta::CONTINUE.set_or_omit(&mut metadata, &page.continue_token);
    list_meta::REMAINING_ITEM_COUNT.set_or_omit(&mut metadata, page.remaining);
    metadata
}

pub(super) fn metadata_only(object: &Object, version: &str) -> Value {
    let metadata = object::METADATA.json(object);
    json!({"kind": "PartialObjectMetadata", "apiVersion": version, "metadata": metadata})
}
