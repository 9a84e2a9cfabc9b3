//! Encodes objects and lists in the form that the client requested: complete, as a Table, or
//! metadata only.

use serde::Serialize;
use serde_json::{Map, Value, json};
use xebec_api::object::Object;

use super::negotiate::ObjectForm;
use super::table_response::{IncludeObject, Table};
use crate::{Page, Target};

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
            return object.into_value();
        }
        match self.form {
            ObjectForm::Whole => object.into_value(),
            ObjectForm::Metadata(version) => metadata_only(&object, version),
            ObjectForm::Table(version) => {
                let mut table = Table::new(&target.row, version, true);
                table.set_version(object.resource_version());
                table.push(&target.row, object, self.include, self.now);
                json!(table)
            }
        }
    }

    /// Encodes the object of a watch event. Only the `first` Table of a watch has column definitions.
    pub(super) fn event(&self, target: &Target, object: Object, first: bool, bookmark: bool) -> Value {
        let ObjectForm::Table(version) = self.form else { return self.object(target, object) };
        let mut table = Table::new(&target.row, version, first);
        table.set_version(object.resource_version());
        if !bookmark {
            table.push(&target.row, object, self.include, self.now);
        }
        json!(table)
    }

    /// Encodes a page of a list.
    pub(super) fn page(&self, target: &Target, page: Page) -> PageView {
        let row = &target.row;
        let metadata = list_metadata(&page);
        match self.form {
            ObjectForm::Table(version) => {
                let mut table = Table::new(row, version, true);
                table.metadata = metadata;
                page.items.into_iter().for_each(|item| table.push(row, item, self.include, self.now));
                PageView::Table(table)
            }
            ObjectForm::Metadata(version) => {
                let items = page.items.iter().map(|item| metadata_only(item, version)).collect();
                PageView::ObjectList(ObjectList::new(
                    "PartialObjectMetadataList".into(),
                    version.into(),
                    metadata,
                    items,
                ))
            }
            ObjectForm::Whole => {
                let items = page.items.into_iter().map(without_type).collect();
                PageView::ObjectList(ObjectList::new(
                    format!("{}List", row.kind()),
                    row.api_version(),
                    metadata,
                    items,
                ))
            }
        }
    }
}

/// A list as it is serialized.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum PageView {
    Table(Table),
    ObjectList(ObjectList),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ObjectList {
    kind: String,
    api_version: String,
    metadata: Map<String, Value>,
    items: Vec<Value>,
}

impl ObjectList {
    fn new(kind: String, api_version: String, metadata: Map<String, Value>, items: Vec<Value>) -> Self {
        Self { kind, api_version, metadata, items }
    }
}

fn list_metadata(page: &Page) -> Map<String, Value> {
    let mut metadata = Map::new();
    metadata.insert("resourceVersion".into(), page.revision.to_string().into());
    if !page.continue_token.is_empty() {
        metadata.insert("continue".into(), page.continue_token.clone().into());
    }
    if page.remaining > 0 {
        metadata.insert("remainingItemCount".into(), page.remaining.into());
    }
    metadata
}

pub(super) fn metadata_only(object: &Object, version: &str) -> Value {
    let metadata = object.as_map().get("metadata").cloned().unwrap_or_default();
    json!({"kind": "PartialObjectMetadata", "apiVersion": version, "metadata": metadata})
}

/// The items of a list do not repeat `apiVersion` and `kind`.
fn without_type(mut object: Object) -> Value {
    let map = object.as_map_mut();
    map.remove("kind");
    map.remove("apiVersion");
    object.into_value()
}
