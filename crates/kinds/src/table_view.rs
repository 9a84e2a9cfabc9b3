//! Prints objects as table rows, as `kubectl get` does.

use xebec_api::json_path::scalar;
use xebec_api::object::Object;
use xebec_api::time;
use xebec_model::object;

use crate::custom::{CustomVersion, PrinterColumn};
use crate::resource::{Column, Resource};

/// The column titles. `with_namespace` adds NAMESPACE, for lists of all namespaces.
#[must_use]
pub fn headers(row: &Resource, wide: bool, with_namespace: bool) -> Vec<&str> {
    let mut headers = Vec::new();
    if with_namespace && row.namespaced {
        headers.push("NAMESPACE");
    }
    if let Some(custom) = &row.custom {
        headers.push("NAME");
        headers.extend(custom_columns(custom, wide).map(|column| column.title.as_str()));
        return headers;
    }
    let columns = row.strategy.columns();
    if !defines_all_columns(columns) {
        headers.push("NAME");
    }
    headers.extend(columns.iter().filter(|column| !column.wide).map(|column| column.name));
    if !defines_all_columns(columns) {
        headers.push("AGE");
    }
    headers.extend(columns.iter().filter(|column| wide && column.wide).map(|column| column.name));
    headers
}

/// The cells of an object for [`headers`]. `now` is Unix seconds.
#[must_use]
pub fn cells(row: &Resource, object: &Object, wide: bool, with_namespace: bool, now: i64) -> Vec<String> {
    let mut cells = Vec::new();
    if with_namespace && row.namespaced {
        cells.push(object.namespace().to_owned());
    }
    if let Some(custom) = &row.custom {
        cells.push(object.name().to_owned());
        cells.extend(custom_columns(custom, wide).map(|column| scalar(&column.cell(object, now))));
        return cells;
    }
    let columns = row.strategy.columns();
    if !defines_all_columns(columns) {
        cells.push(object.name().to_owned());
    }
    let kind_cells = row.strategy.cells(object, now);
    assert_eq!(kind_cells.len(), columns.len(), "{}: one cell for each column", row.kind());
    let (wide_cells, narrow): (Vec<_>, Vec<_>) =
        columns.iter().zip(kind_cells).partition(|(column, _)| column.wide);
    cells.extend(narrow.into_iter().map(|(_, cell)| cell));
    if !defines_all_columns(columns) {
        cells.push(age(object, now));
    }
    cells.extend(wide_cells.into_iter().filter(|_| wide).map(|(_, cell)| cell));
    cells
}

fn custom_columns(custom: &CustomVersion, wide: bool) -> impl Iterator<Item = &PrinterColumn> {
    custom.columns.iter().filter(move |column| wide || column.priority == 0)
}

/// The age of an object.
pub(crate) fn age(object: &Object, now: i64) -> String {
    time::age(object::metadata::CREATION_TIMESTAMP.text(object), now)
}

/// Whether a kind defines its complete table. Otherwise its columns are between NAME and AGE.
fn defines_all_columns(columns: &[Column]) -> bool {
    columns.iter().any(|column| matches!(column.name, "NAME" | "AGE"))
}
