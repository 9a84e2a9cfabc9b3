//! OpenAPI documents: the schemas and paths of each group and version, generated from the schema
//! table and the resource table.
//!
//! This module is pure and returns values. The server encodes, hashes and caches them.

mod operations;
mod paths;
mod schemas;
#[cfg(test)]
mod tests;
mod texts;

use serde_json::{Map, Value, json};

use crate::resource::Resource;
use crate::resource_table;

/// A group and version that the API serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupVersion {
    /// The group, `""` for the core group.
    pub group: &'static str,
    /// The version, such as `v1`.
    pub version: &'static str,
}

impl GroupVersion {
    /// The path prefix, such as `api/v1` or `apis/apps/v1`.
    #[must_use]
    pub fn path(self) -> String {
        let Self { group, version } = self;
        if group.is_empty() { format!("api/{version}") } else { format!("apis/{group}/{version}") }
    }

    fn from_resource(row: &Resource) -> Self {
        Self { group: row.group, version: row.versions[0] }
    }
}

/// All groups and versions, in order.
#[must_use]
pub fn group_versions() -> Vec<GroupVersion> {
    let mut all: Vec<GroupVersion> =
        resource_table::all_versions().map(GroupVersion::from_resource).collect();
    all.sort();
    all.dedup();
    all
}

/// The OpenAPI 3 document of a group and version. `release` is the version of the API.
#[must_use]
pub fn v3(of: GroupVersion, release: &str) -> Value {
    let rows: Vec<&Resource> =
        resource_table::all_versions().filter(|row| GroupVersion::from_resource(row) == of).collect();
    let mut paths = Map::new();
    for row in &rows {
        paths::add(&mut paths, row);
    }
    json!({
        "openapi": "3.0.0",
        "info": {"title": "Kubernetes", "version": release},
        "paths": paths,
        "components": {"schemas": schemas::for_resources(&rows)},
    })
}
