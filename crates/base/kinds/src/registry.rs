//! [`KindRegistry`]: the kinds of one cluster, which are the resource table and the custom kinds.
//!
//! A registry never changes: a change of a definition makes a new one. Built-in kinds come first in
//! every lookup.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::custom::CustomKind;
use crate::resource::Resource;
use crate::resource_table;

/// All stored kinds. The default has only the built-in ones, and allocates nothing.
#[derive(Clone, Default)]
pub struct KindRegistry {
    /// The custom kinds by group and plural.
    groups: BTreeMap<String, BTreeMap<String, CustomKind>>,
}

impl FromIterator<CustomKind> for KindRegistry {
    fn from_iter<I: IntoIterator<Item = CustomKind>>(kinds: I) -> Self {
        let mut registry = Self::default();
        for kind in kinds {
            let group = registry.groups.entry(kind.storage().group().to_owned()).or_default();
            group.insert(kind.storage().plural().to_owned(), kind);
        }
        registry
    }
}

impl KindRegistry {
    /// A served kind by group, version and plural. Without a version, the preferred one.
    #[must_use]
    pub fn find_version(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Resource>> {
        resource_table::find_version(group, version, plural).or_else(|| {
            self.custom_kind(group, plural)?
                .served()
                .find(|row| version.is_empty() || row.version() == version)
        })
    }

    /// A served kind by `apiVersion` and `kind`.
    #[must_use]
    pub fn by_kind(&self, api_version: &str, kind: &str) -> Option<&Arc<Resource>> {
        resource_table::by_kind(api_version, kind).or_else(|| {
            let (group, version) = api_version.split_once('/')?;
            self.custom_by_kind(group, kind)?.served().find(|row| row.version() == version)
        })
    }

    /// Like [`KindRegistry::by_kind`], but any version of a custom kind finds its storage version.
    /// Stored objects and owner references can name versions that are no longer served.
    #[must_use]
    pub fn stored_by_kind(&self, api_version: &str, kind: &str) -> Option<&Arc<Resource>> {
        resource_table::by_kind(api_version, kind)
            .or_else(|| Some(self.custom_by_kind(api_version.split_once('/')?.0, kind)?.storage()))
    }

    /// A kind by its name in the store, in its storage version.
    #[must_use]
    pub fn by_storage_name(&self, name: &str) -> Option<&Arc<Resource>> {
        resource_table::by_storage_name(name).or_else(|| {
            let (group, plural) = name.split_once('/')?;
            Some(self.custom_kind(group, plural)?.storage())
        })
    }

    /// A served kind by a name that a user types. See [`resource_table::resolve`].
    #[must_use]
    pub fn resolve(&self, word: &str) -> Option<&Arc<Resource>> {
        let word = word.to_ascii_lowercase();
        self.all().find(|row| row.is_named(&word))
    }

    /// All served kinds, each in its preferred version.
    pub fn all(&self) -> impl Iterator<Item = &Arc<Resource>> {
        resource_table::all().iter().chain(self.custom_kinds().filter_map(|kind| kind.served().next()))
    }

    /// All kinds, served or not, each in its storage version.
    pub fn stored(&self) -> impl Iterator<Item = &Arc<Resource>> {
        resource_table::all().iter().chain(self.custom_kinds().map(CustomKind::storage))
    }

    /// All served versions of all kinds.
    pub fn all_versions(&self) -> impl Iterator<Item = &Arc<Resource>> {
        resource_table::all().iter().chain(resource_table::other_versions()).chain(self.custom_versions())
    }

    /// All served versions of the custom kinds, ordered by group and plural.
    pub fn custom_versions(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.custom_kinds().flat_map(CustomKind::served)
    }

    /// All served versions with the group and plural of `row`.
    pub fn versions_of<'a>(&'a self, row: &Resource) -> impl Iterator<Item = &'a Arc<Resource>> {
        let group = row.group();
        let plural = row.plural();
        let built_in = resource_table::all().iter().chain(resource_table::other_versions());
        let custom = self.custom_kind(group, plural).into_iter().flat_map(CustomKind::served);
        built_in.filter(move |other| other.group() == group && other.plural() == plural).chain(custom)
    }

    /// A custom kind by group and plural.
    #[must_use]
    pub fn custom_kind(&self, group: &str, plural: &str) -> Option<&CustomKind> {
        self.groups.get(group)?.get(plural)
    }

    /// A custom kind by the name of its definition, such as `boats.example.com`.
    #[must_use]
    pub fn by_definition(&self, name: &str) -> Option<&CustomKind> {
        let (plural, group) = name.split_once('.')?;
        self.custom_kind(group, plural)
    }

    /// The custom kinds of a group.
    pub fn custom_group<'a>(&'a self, group: &str) -> impl Iterator<Item = &'a CustomKind> + use<'a> {
        self.groups.get(group).into_iter().flat_map(BTreeMap::values)
    }

    /// Frees the compiled schemas that no object has needed since the last call.
    pub fn drop_unused_schemas(&self) {
        self.custom_kinds().for_each(|kind| kind.definition().drop_unused_schemas());
    }

    fn custom_by_kind(&self, group: &str, kind: &str) -> Option<&CustomKind> {
        self.custom_group(group).find(|custom| custom.storage().kind() == kind)
    }

    fn custom_kinds(&self) -> impl Iterator<Item = &CustomKind> {
        self.groups.values().flat_map(BTreeMap::values)
    }
}
