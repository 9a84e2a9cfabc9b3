//! [`Catalog`]: all groups and versions in the order of discovery. Clients give an ambiguous name to the
//! first group that has it, and prefer the first version of a group.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_kinds::custom::VersionPriority;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

use crate::aggregation::ExternalVersion;

/// The priorities that Kubernetes gives to the group and the versions of a definition.
const CUSTOM_GROUP_PRIORITY: i64 = 1000;
const LOCAL_VERSION_PRIORITY: i64 = 100;

/// The groups by name. The core group has an empty one.
#[derive(Default)]
pub(super) struct Catalog(BTreeMap<String, CatalogGroup>);

#[derive(Default)]
pub(super) struct CatalogGroup {
    priority: i64,
    versions: BTreeMap<String, CatalogVersion>,
}

#[derive(Default)]
pub(super) struct CatalogVersion {
    pub(super) rows: Vec<Arc<Resource>>,
    pub(super) external: Option<ExternalVersion>,
}

impl Catalog {
    pub(super) fn new(kinds: &KindRegistry, external: Vec<ExternalVersion>, serves_metrics: bool) -> Self {
        let mut catalog = Self::default();
        // Built-in groups come first, in the order of the table.
        let served =
            resource_table::served().filter(|row| serves_metrics || !resource_table::is_metrics(row));
        for (row, priority) in served.zip((0..i64::MAX).rev()) {
            catalog.entry(row.group(), row.version(), priority).rows.push(row.clone());
        }
        for row in kinds.custom_versions() {
            catalog.entry(row.group(), row.version(), CUSTOM_GROUP_PRIORITY).rows.push(row.clone());
        }
        for version in external {
            let entry = catalog.entry(&version.group, &version.version, version.group_priority);
            entry.external = Some(version);
        }
        catalog
    }

    pub(super) fn group(&self, name: &str) -> Option<&CatalogGroup> {
        self.0.get(name)
    }

    /// The groups other than the core group, in order.
    pub(super) fn named_groups(&self) -> Vec<(&str, &CatalogGroup)> {
        let groups = self.0.iter().filter(|(name, _)| !name.is_empty());
        let mut groups: Vec<_> = groups.map(|(name, group)| (name.as_str(), group)).collect();
        groups.sort_by_key(|(_, group)| Reverse(group.priority));
        groups
    }

    fn entry(&mut self, group: &str, version: &str, group_priority: i64) -> &mut CatalogVersion {
        let group = self.0.entry(group.to_owned()).or_default();
        group.priority = group.priority.max(group_priority);
        group.versions.entry(version.to_owned()).or_default()
    }
}

impl CatalogGroup {
    /// The versions, the preferred one first.
    pub(super) fn versions(&self) -> Vec<(&str, &CatalogVersion)> {
        let mut versions: Vec<_> =
            self.versions.iter().map(|(name, version)| (name.as_str(), version)).collect();
        versions.sort_by_key(|(name, version)| {
            let priority = version.external.as_ref().map_or(LOCAL_VERSION_PRIORITY, |it| it.version_priority);
            (Reverse(priority), VersionPriority::from_name(name))
        });
        versions
    }
}
