//! Finds the custom kinds that a command names. Built-in kinds need no request, and custom ones only
//! discovery, which every user may use.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Result, anyhow};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};
use xebec_apimachinery::object::Object;
use xebec_client::ApiError;
use xebec_json::{Value, json};
use xebec_kinds::custom::{self, CustomKind};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::{ConditionStatus, custom_resource_definition as crd, object};
use xebec_rpc::v1::{CustomVersion, ResourceInfo};

use super::Session;
use crate::resource_arg::{self, ResourceArg};

/// How long objects wait for the definition that was written before them.
const ESTABLISH_TIMEOUT: Duration = Duration::from_secs(5);
const ESTABLISH_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The custom kinds that one run of the program has met. Like the built-in rows, their rows live until
/// it ends.
#[derive(Default)]
pub struct CustomKinds {
    discovered: OnceCell<()>,
    rows: Mutex<Vec<&'static Resource>>,
}

impl CustomKinds {
    /// The versions of each kind, the preferred one first.
    fn rows(&self) -> Vec<&'static Resource> {
        self.rows.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Adds the kind that a document defines, if any, for the documents after it.
    pub fn add_defined_by(&self, document: &Object) {
        if is_definition(document)
            && let Some(kind) = as_established(document.clone())
        {
            self.add(kind);
        }
    }

    fn add(&self, kind: CustomKind) {
        let rows = Box::leak(Box::new(kind)).served().map(Arc::as_ref);
        self.rows.lock().unwrap_or_else(PoisonError::into_inner).extend(rows);
    }
}

impl Session {
    /// Resolves a built-in or custom kind by a name that a user types.
    pub async fn resolve_kind(&self, word: &str) -> Result<&'static Resource> {
        self.load_named([word]).await?;
        resource_arg::resolve_among(word, &self.custom_kinds.rows())
    }

    /// Parses resource arguments.
    pub async fn resource_args(&self, words: &[String]) -> Result<Vec<ResourceArg>> {
        self.load_named(resource_arg::kind_words(words)).await?;
        resource_arg::parse_resource_args(words, &self.custom_kinds.rows())
    }

    /// Parses resource arguments that must name each object.
    pub async fn named_objects(&self, words: &[String]) -> Result<Vec<(&'static Resource, String)>> {
        resource_arg::require_names(self.resource_args(words).await?)
    }

    /// A built-in or custom kind by `apiVersion` and `kind`.
    pub async fn find_kind(
        &self,
        api_version: &str,
        kind: &str,
    ) -> Result<Option<&'static Resource>, ApiError> {
        if let Some(row) = resource_table::by_kind(api_version, kind) {
            return Ok(Some(row));
        }
        let find = || {
            self.custom_kinds
                .rows()
                .into_iter()
                .find(|row| row.kind() == kind && row.api_version() == api_version)
        };
        // The group of a custom kind has a dot.
        if api_version.contains('.') && find().is_none() {
            self.discover_once().await?;
        }
        Ok(find())
    }

    /// All versions of all custom kinds, the preferred one of each kind first.
    pub async fn custom_rows(&self) -> Result<Vec<&'static Resource>, ApiError> {
        self.discover_once().await?;
        Ok(self.custom_kinds.rows())
    }

    /// The row of a custom kind with its schema, which the other rows lack.
    pub async fn row_with_schema(&self, row: &Resource) -> Result<Arc<Resource>> {
        let name = row.qualified_name();
        let all = self.client.discover_with_schemas(&name).await?.resources;
        let info = all.iter().find(|info| info.group == row.group() && info.resource == row.plural());
        info.and_then(from_discovery)
            .and_then(|kind| kind.served().find(|served| served.version() == row.version()).cloned())
            .ok_or_else(|| anyhow!("{name} is no longer served: `xctl api-resources` lists all kinds"))
    }

    /// If `written` is a definition, waits until its kind is served. If that fails, the requests for its
    /// objects report it.
    pub async fn await_established(&self, written: &Object) {
        if !is_definition(written) || written.resource_version().is_empty() || custom::is_established(written)
        {
            return;
        }
        let deadline = Instant::now() + ESTABLISH_TIMEOUT;
        while let Ok(definition) = self.client.get(crd::KIND, "", written.name()).await
            && !custom::is_established(&definition)
            && Instant::now() < deadline
        {
            sleep(ESTABLISH_POLL_INTERVAL).await;
        }
    }

    async fn load_named(&self, words: impl IntoIterator<Item = &str>) -> Result<(), ApiError> {
        if words.into_iter().any(|word| resource_arg::find_among(word, &[]).is_none()) {
            self.discover_once().await?;
        }
        Ok(())
    }

    async fn discover_once(&self) -> Result<(), ApiError> {
        self.custom_kinds.discovered.get_or_try_init(|| Box::pin(self.discover())).await.copied()
    }

    async fn discover(&self) -> Result<(), ApiError> {
        let all = self.client.discover().await?.resources;
        all.iter().filter_map(from_discovery).for_each(|kind| self.custom_kinds.add(kind));
        Ok(())
    }
}

fn is_definition(object: &Object) -> bool {
    object.api_version() == "apiextensions.k8s.io/v1" && object.kind() == "CustomResourceDefinition"
}

/// The kind of a definition once the server has accepted its names.
fn as_established(mut definition: Object) -> Option<CustomKind> {
    resource_table::by_storage_name(custom::DEFINITIONS)?.strategy.default_fields(&mut definition);
    let names = crd::spec::NAMES.json(&definition)?;
    let established = json!({"type": "Established", "status": ConditionStatus::True});
    let status = json!({"acceptedNames": names, "conditions": [established]});
    crd::STATUS.set(&mut definition, status);
    CustomKind::from_definition(&definition, None)
}

/// What discovery tells about a custom kind. `None` for a built-in one.
fn from_discovery(info: &ResourceInfo) -> Option<CustomKind> {
    let preferred = &info.custom_versions.first()?.name;
    let versions: Value =
        info.custom_versions.iter().map(|version| version_entry(version, preferred)).collect();
    let spec = json!({
        "group": info.group,
        "scope": if info.namespaced { "Namespaced" } else { "Cluster" },
        "names": {"kind": info.kind, "plural": info.resource, "singular": info.singular,
            "shortNames": info.short_names, "categories": info.categories},
        "versions": versions,
    });
    let mut definition = Object::default();
    object::metadata::NAME.set(&mut definition, format!("{}.{}", info.resource, info.group));
    crd::SPEC.set(&mut definition, spec);
    as_established(definition)
}

/// An entry of `spec.versions`. The storage version and the paths of `scale` matter only to the server.
fn version_entry(version: &CustomVersion, preferred: &str) -> Value {
    let paths = json!({"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"});
    let columns = version.columns.iter().map(
        |it| json!({"name": it.name, "type": it.r#type, "jsonPath": it.json_path, "priority": it.priority}),
    );
    json!({
        "name": version.name,
        "served": true,
        "storage": version.name == preferred,
        "subresources": version.subresources.iter().map(|name| (name, paths.clone())).collect::<Value>(),
        "additionalPrinterColumns": columns.collect::<Value>(),
        "schema": {"openAPIV3Schema": xebec_json::parse(version.schema.as_bytes()).unwrap_or_default()},
    })
}
