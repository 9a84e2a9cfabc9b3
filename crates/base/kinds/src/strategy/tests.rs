//! Common requirements for all kinds in the resource table. The defaults and cells of each kind are
//! tested by their complete output.

mod cells;
mod defaults;
mod kubernetes_defaults;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use crate::decoding;
use crate::resource::Resource;
use crate::resource_table;

/// 2026-11-24T10:00:00Z.
const NOW: i64 = 1_795_514_400;

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

fn row(object: &Object) -> &'static Resource {
    resource_table::by_kind(object.api_version(), object.kind()).expect("a row")
}

/// Decodes and defaults an object, as the API server does.
fn admitted(value: &Value) -> Object {
    let mut object = object(value);
    let row = row(&object);
    let unknown = decoding::decode(row, &mut object).expect("decodes");
    assert_eq!(unknown, [], "unknown fields");
    row.strategy.prepare_create(&mut object);
    row.strategy.default_fields(&mut object);
    object
}

fn pretty(object: &Object) -> String {
    serde_json::to_string_pretty(object.as_map()).expect("JSON")
}

fn minimal(row: &Resource) -> Value {
    let metadata = if row.namespaced { json!({"name": "a", "namespace": "b"}) } else { json!({"name": "a"}) };
    json!({"apiVersion": row.api_version(), "kind": row.kind(), "metadata": metadata})
}

#[test]
fn defaulting_is_idempotent() {
    for row in resource_table::all() {
        let once = admitted(&minimal(row));
        let mut twice = once.clone();
        row.strategy.default_fields(&mut twice);
        assert_eq!(once, twice, "{}", row.kind());
    }
}

#[test]
fn every_kind_has_a_cell_for_each_column() {
    for row in resource_table::all() {
        let object = admitted(&minimal(row));
        for (wide, namespaces) in [(false, false), (true, false), (true, true)] {
            let headers = crate::table_view::headers(row, wide, namespaces);
            let cells = crate::table_view::cells(row, &object, wide, namespaces, NOW);
            assert_eq!(headers.len(), cells.len(), "{}: {headers:?}", row.kind());
        }
    }
}
