//! Describes kinds for `Discover`. Of a definition, it tells the names, versions, columns and schemas,
//! which REST clients get from discovery, tables and OpenAPI.

use xebec_kinds::category::categories;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_rpc::v1;

/// All kinds. Schemas are large, so only the definition named `schemas_of` has them.
pub(super) fn describe_all(kinds: &KindRegistry, schemas_of: &str) -> Vec<v1::ResourceInfo> {
    kinds.all().map(|row| describe(kinds, row, schemas_of)).collect()
}

fn describe(kinds: &KindRegistry, row: &Resource, schemas_of: &str) -> v1::ResourceInfo {
    v1::ResourceInfo {
        group: row.group().to_owned(),
        version: row.version().to_owned(),
        resource: row.plural().to_owned(),
        singular: row.singular().to_owned(),
        kind: row.kind().to_owned(),
        short_names: row.short_names().to_vec(),
        namespaced: row.namespaced,
        subresources: to_strings(row.subresources),
        categories: to_strings(&categories(row)),
        custom_versions: kinds.versions_of(row).filter_map(|row| custom_version(row, schemas_of)).collect(),
    }
}

fn custom_version(row: &Resource, schemas_of: &str) -> Option<v1::CustomVersion> {
    let custom = row.custom.as_ref()?;
    let columns = custom.columns.iter().map(|column| v1::PrinterColumn {
        name: column.name.clone(),
        r#type: column.cell_type.clone(),
        json_path: column.json_path.clone(),
        priority: column.priority,
    });
    let has_schema = custom.definition.name == schemas_of;
    Some(v1::CustomVersion {
        name: row.version().to_owned(),
        subresources: to_strings(row.subresources),
        columns: columns.collect(),
        schema: if has_schema { custom.schema.to_value().to_string() } else { String::new() },
    })
}

fn to_strings(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}
