//! Prints objects as table rows, as `kubectl get` does.

use xebec_apimachinery::json_path::scalar;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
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
    let columns = row.empty_columns.get_or_init(|| built_in_columns(row, &Object::default(), 0));
    headers.extend(columns.iter().filter(|column| wide || !column.wide).map(|column| column.name));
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
    let columns = built_in_columns(row, object, now);
    cells.extend(columns.into_iter().filter(|column| wide || !column.wide).map(|column| column.cell));
    cells
}

/// The columns of a built-in kind, in the order in which they are printed.
fn built_in_columns(row: &Resource, object: &Object, now: i64) -> Vec<Column> {
    let mut columns = row.strategy.columns(object, now);
    if !defines_all_columns(&columns) {
        columns.insert(0, Column::new("NAME", object.name()));
        columns.push(Column::new("AGE", age(object, now)));
        columns.sort_by_key(|column| column.wide);
    }
    columns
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
