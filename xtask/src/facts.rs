//! `cargo xtask facts`: regenerates the table of Kubernetes' types and fields from its
//! published Go modules. It reads the OpenAPI description (fields, types,
//! defaults, merge keys) and the Go structs (protobuf numbers, zero values, enumerations, validation).
//!
//! The table holds data only, none of Kubernetes' documentation. Its first lines give the grammar.

mod go_modules;
mod go_types;
mod openapi;
mod retired_fields;
mod table_text;
mod validation_markers;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use self::go_types::GoTypes;
use self::openapi::TypeSchema;

/// Minor and patch version. Kubernetes has the major version 1, its libraries have 0.
const RELEASE: &str = "37.3";
const TABLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/base/schema/src/schema_table/table.txt");

/// The libraries that define the API types.
const LIBRARIES: &[&str] =
    &["k8s.io/api", "k8s.io/apimachinery", "k8s.io/apiextensions-apiserver", "k8s.io/kube-aggregator"];

/// Downloads the modules and writes the table.
///
/// # Errors
/// When a download fails or a module has an unexpected layout.
pub(crate) fn run() -> Result<()> {
    let kubernetes = go_modules::download("k8s.io/kubernetes", &format!("v1.{RELEASE}"))?;
    let schemas = openapi::read(&kubernetes.join("api/openapi-spec/v3"))?;
    let mut go = GoTypes::default();
    for library in LIBRARIES {
        let folder = go_modules::download(library, &format!("v0.{RELEASE}"))?;
        go.read_library(library, &folder)?;
    }
    let type_names = reachable_types(&schemas);
    ensure!(type_names.len() > 300, "only {} types: has the description moved?", type_names.len());
    let table = table_text::render(RELEASE, &schemas, &type_names, &go)?;
    fs::write(Path::new(TABLE), &table).context(TABLE)?;
    println!("facts: {} types, {} bytes", type_names.len(), table.len());
    Ok(())
}

/// All types that stable kinds refer to. List kinds are omitted, since they all have the same fields.
fn reachable_types(schemas: &BTreeMap<String, TypeSchema>) -> BTreeSet<&str> {
    let roots =
        schemas.iter().filter(|(_, schema)| schema.kinds.iter().any(openapi::GroupVersionKind::is_stable));
    let mut pending: Vec<&str> = roots
        .map(|(name, _)| name.as_str())
        .filter(|name| !name.ends_with("List") && !name.ends_with("WatchEvent"))
        .collect();
    let mut found = BTreeSet::new();
    while let Some(name) = pending.pop() {
        if found.insert(name) {
            let fields = schemas.get(name).into_iter().flat_map(|schema| &schema.fields);
            pending.extend(fields.filter_map(|field| field.shape.reference()));
        }
    }
    found
}
