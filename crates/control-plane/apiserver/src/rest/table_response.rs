//! `meta.k8s.io` Tables: the printer columns of a kind, as `kubectl get` shows them.

use std::iter::once;

use serde::Serialize;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::custom::PrinterColumn;
use xebec_kinds::resource::Resource;
use xebec_kinds::table_view;
use xebec_model::{ListMeta, list_meta};

use super::cell_type::CellType;
use super::query::Query;
use super::represent::metadata_only;
use crate::request::option_parsing::not_supported;

/// What each row contains of its object (`includeObject`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum IncludeObject {
    /// Nothing.
    None,
    /// The object's metadata.
    #[default]
    Metadata,
    /// The complete object.
    Object,
}

impl IncludeObject {
    /// The value of the query parameter `includeObject`.
    pub(super) fn from_query(query: &Query) -> Result<Self, ApiError> {
        match query.get("includeObject") {
            "" | "Metadata" => Ok(Self::Metadata),
            "None" => Ok(Self::None),
            "Object" => Ok(Self::Object),
            other => Err(not_supported("includeObject", other, &["Metadata", "None", "Object"])),
        }
    }
}

/// A Table as it is serialized.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Table {
    kind: &'static str,
    api_version: &'static str,
    metadata: ListMeta,
    column_definitions: Option<Vec<Value>>,
    rows: Vec<Value>,
}

impl Table {
    /// An empty Table. In a watch, only the first one has column definitions.
    pub(super) fn new(
        row: &Resource,
        api_version: &'static str,
        resource_version: &str,
        with_columns: bool,
    ) -> Self {
        let column_definitions = with_columns.then(|| columns(row));
        let mut metadata = ListMeta::default();
        list_meta::RESOURCE_VERSION.set_or_omit(&mut metadata, resource_version);
        Self { kind: "Table", api_version, metadata, column_definitions, rows: Vec::new() }
    }

    pub(super) fn push(&mut self, row: &Resource, object: Object, include: IncludeObject, now: i64) {
        self.rows.push(table_row(row, object, self.api_version, include, now));
    }
}

/// The row of an object in a Table of this `apiVersion`.
pub(super) fn table_row(
    row: &Resource,
    object: Object,
    api_version: &str,
    include: IncludeObject,
    now: i64,
) -> Value {
    let cells = cells(row, &object, now);
    let object = match include {
        IncludeObject::None => Value::Null,
        IncludeObject::Metadata => metadata_only(&object, api_version),
        IncludeObject::Object => xebec_schema::written_fields::completed(object),
    };
    Value::from_iter([("cells", cells), ("object", object)])
}

fn cells(row: &Resource, object: &Object, now: i64) -> Value {
    if let Some(custom) = &row.custom {
        let cells = custom.columns.iter().map(|column| column.cell(object, now));
        return once(object.name().into()).chain(cells).collect();
    }
    let texts = table_view::cells(row, object, true, false, now);
    let columns = table_view::headers(row, true, false).into_iter().zip(texts);
    columns.map(|(header, text)| CellType::for_column(row.kind(), header).cell(text)).collect()
}

/// The columns of a kind. The columns of `-o wide` have priority 1.
pub(super) fn columns(row: &Resource) -> Vec<Value> {
    if let Some(custom) = &row.custom {
        let name =
            json!({"name": "Name", "type": "string", "format": "name", "description": "", "priority": 0});
        return once(name).chain(custom.columns.iter().map(custom_column)).collect();
    }
    let narrow = table_view::headers(row, false, false);
    let headers = table_view::headers(row, true, false);
    let columns = headers.iter().map(|header| {
        let format = if *header == "NAME" { "name" } else { "" };
        let priority = i32::from(!narrow.contains(header));
        let cell_type = CellType::for_column(row.kind(), header).as_str();
        json!({"name": title(header), "type": cell_type, "format": format, "description": "", "priority": priority})
    });
    columns.collect()
}

fn custom_column(column: &PrinterColumn) -> Value {
    let PrinterColumn { name, cell_type, format, description, priority, .. } = column;
    json!({"name": name, "type": cell_type, "format": format, "description": description, "priority": priority})
}

/// Converts `UP-TO-DATE` to `Up-to-date` and `CLUSTER-IP` to `Cluster-IP`. Clients convert them back to
/// upper case.
fn title(header: &str) -> String {
    let word = |word: &str| {
        if word.len() <= 2 || word.ends_with("-IP") {
            return word
                .strip_suffix("-IP")
                .map_or_else(|| word.to_owned(), |start| format!("{}-IP", capital(start)));
        }
        capital(word)
    };
    header.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

fn capital(word: &str) -> String {
    let (first, rest) = word.split_at(word.chars().next().map_or(0, char::len_utf8));
    format!("{first}{}", rest.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_kinds::resource_table;

    #[test]
    fn upper_case_column_titles_equal_the_headers() {
        for row in resource_table::all() {
            let columns = columns(row);
            let names: Vec<String> = columns
                .iter()
                .map(|column| column["name"].as_str().unwrap_or_default().to_uppercase())
                .collect();
            assert_eq!(names, table_view::headers(row, true, false), "{}", row.kind());
            let wide = columns.iter().filter(|column| column["priority"] == 1).count();
            assert_eq!(columns.len() - wide, table_view::headers(row, false, false).len(), "{}", row.kind());
        }
        assert_eq!(title("UP-TO-DATE"), "Up-to-date");
        assert_eq!(title("CLUSTER-IP"), "Cluster-IP");
        assert_eq!(title("NOMINATED NODE"), "Nominated Node");
        assert_eq!(title("IP"), "IP");
    }
}
