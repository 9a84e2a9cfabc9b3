//! Custom kinds: the rows that a CustomResourceDefinition adds to the resource table, one for each
//! of its versions.
//!
//! Earlier releases stored definitions almost unvalidated, so nothing here relies on their validity.

mod custom_strategy;
mod definition;
mod derived_values;
mod printer_column;
mod scale_paths;
#[cfg(test)]
mod tests;
mod version_priority;
mod version_schema;

use std::sync::{Arc, OnceLock};

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::{
    CustomResourceDefinitionNames, CustomResourceDefinitionVersion, ResourceScope,
    custom_resource_definition as crd, custom_resource_definition_names as names,
    custom_resource_definition_version as version, selectable_field,
};

use self::custom_strategy::CustomStrategy;
pub use self::definition::{KindDefinition, is_established, storage_name};
pub use self::derived_values::DerivedValues;
pub use self::printer_column::PrinterColumn;
pub use self::scale_paths::{MAX_PATH_FIELDS, ScalePaths, split_path};
pub use self::version_priority::VersionPriority;
pub use self::version_schema::{SchemaCompiler, SchemaRules, SchemaSource, VersionSchema};
use crate::resource::{Resource, ResourceNames};

/// The storage name of CustomResourceDefinitions.
pub const DEFINITIONS: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// Holds a deleted definition until its objects are gone.
pub const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

/// The rows of one definition. Clones share them.
#[derive(Clone)]
pub struct CustomKind {
    definition: Arc<KindDefinition>,
    served: Vec<Arc<Resource>>,
    storage: Arc<Resource>,
}

/// What only the row of a custom kind has.
pub struct CustomVersion {
    /// What all versions share.
    pub definition: Arc<KindDefinition>,
    /// The printer columns after the name.
    pub columns: Vec<PrinterColumn>,
    /// The fields that selectors may use, such as `spec.color`.
    pub selectable_fields: Vec<String>,
    /// The fields behind the subresource `scale`.
    pub scale: Option<ScalePaths>,
    /// The warning for every request, if the version is deprecated.
    pub deprecation_warning: Option<String>,
    /// The schema of the objects.
    pub schema: Arc<VersionSchema>,
}

impl CustomKind {
    /// The kind of an established definition. Without a `source`, its rows have names and columns,
    /// but accept any content.
    #[must_use]
    pub fn from_definition(object: &Object, source: Option<SchemaSource<'_>>) -> Option<Self> {
        let definition = Arc::new(KindDefinition::from_object(object, source)?);
        let mut versions: Vec<_> = crd::spec::VERSIONS.get(object).collect();
        versions.sort_by_key(|&version| VersionPriority::from_name(version::NAME.get(version)));
        let current =
            versions.iter().find(|version| version::SERVED.get(version) && !version::DEPRECATED.get(version));
        let successor = current.map(|version| version::NAME.get(version));
        let mut served = Vec::new();
        let mut storage = None;
        for version in versions {
            let row = Arc::new(version_row(object, &definition, version, successor)?);
            if row.version() == definition.storage_version {
                storage = Some(row.clone());
            }
            if version::SERVED.get(version) {
                served.push(row);
            }
        }
        Some(Self { definition, served, storage: storage? })
    }

    /// What all versions share.
    #[must_use]
    pub fn definition(&self) -> &KindDefinition {
        &self.definition
    }

    /// The versions that clients can use, the preferred one first.
    pub fn served(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.served.iter()
    }

    /// The version that objects are written in. It need not be served.
    #[must_use]
    pub fn storage(&self) -> &Arc<Resource> {
        &self.storage
    }
}

fn version_row(
    object: &Object,
    definition: &Arc<KindDefinition>,
    version: &CustomResourceDefinitionVersion,
    successor: Option<&str>,
) -> Option<Resource> {
    let accepted = CustomResourceDefinitionNames::from_json(&definition.accepted_names);
    let names = ResourceNames {
        group: crd::spec::GROUP.get(object).to_owned(),
        version: version::NAME.get(version).to_owned(),
        kind: names::KIND.get(accepted).to_owned(),
        // The plural decides where objects are stored, so a write to the status must not change it.
        plural: crd::spec::names::PLURAL.get(object).to_owned(),
        singular: names::SINGULAR.get(accepted).to_owned(),
        short_names: names::SHORT_NAMES.get(accepted).map(str::to_owned).collect(),
    };
    let selectable = version::SELECTABLE_FIELDS
        .get(version)
        .filter_map(|field| selectable_field::JSON_PATH.get(field).strip_prefix('.'));
    let custom = CustomVersion {
        definition: definition.clone(),
        columns: PrinterColumn::from_version(version),
        selectable_fields: selectable.map(str::to_owned).collect(),
        scale: ScalePaths::from_subresource(version::subresources::SCALE.get(version)),
        deprecation_warning: version::DEPRECATED
            .get(version)
            .then(|| deprecation_warning(&names, version, successor)),
        schema: definition.schema(&names.version)?.clone(),
    };
    let has_status = version::subresources::STATUS.json(version).is_some_and(Value::is_object);
    Some(Resource {
        names,
        namespaced: crd::spec::SCOPE.is(object, ResourceScope::Namespaced),
        subresources: match (has_status, custom.scale.is_some()) {
            (true, true) => &["status", "scale"],
            (true, false) => &["status"],
            (false, true) => &["scale"],
            (false, false) => &[],
        },
        strategy: Box::new(CustomStrategy::new(&custom, has_status)),
        stored_as: None,
        empty_columns: OnceLock::new(),
        storage_name: OnceLock::new(),
        custom: Some(custom),
    })
}

fn deprecation_warning(
    names: &ResourceNames,
    version: &CustomResourceDefinitionVersion,
    successor: Option<&str>,
) -> String {
    if let Some(warning) = version::DEPRECATION_WARNING.find(version) {
        return warning.to_owned();
    }
    let ResourceNames { group, version, kind, .. } = names;
    let newer =
        successor.filter(|name| VersionPriority::from_name(name) < VersionPriority::from_name(version));
    let advice = newer.map(|name| format!("; use {group}/{name} {kind}")).unwrap_or_default();
    format!("{group}/{version} {kind} is deprecated{advice}")
}
