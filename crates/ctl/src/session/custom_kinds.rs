//! Finds the custom kinds that a command names. Built-in kinds need no request.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};
use xebec_api::object::Object;
use xebec_client::{ApiError, Reason};
use xebec_kinds::custom::{self, CustomKind};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_rpc::v1::ResourceInfo;

use super::Session;
use crate::selection::resource_arg::{self, ResourceArg};

const DEFINITIONS: (&str, &str) = ("apiextensions.k8s.io", "customresourcedefinitions");
/// How long objects wait for the definition that was written before them.
const ESTABLISH_TIMEOUT: Duration = Duration::from_secs(5);
const ESTABLISH_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The custom kinds that one run of the program has met. Like the built-in rows, their rows live until
/// it ends.
#[derive(Default)]
pub(crate) struct CustomKinds {
    discovered: OnceCell<Vec<CustomKind>>,
    rows: Mutex<Vec<&'static Resource>>,
}

impl CustomKinds {
    /// The versions of each kind, the preferred one first.
    pub(crate) fn rows(&self) -> Vec<&'static Resource> {
        self.rows.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Adds the kind that a document defines, if any, for the documents after it.
    pub(crate) fn add_defined_by(&self, document: &Object) {
        if let Some(kind) = is_definition(document).then(|| as_established(document.clone())).flatten() {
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
    pub(crate) async fn resolve_kind(&self, word: &str) -> Result<&'static Resource> {
        self.load_named([word]).await?;
        resource_arg::resolve_among(word, &self.custom_kinds.rows())
    }

    /// Parses resource arguments.
    pub(crate) async fn resource_args(&self, words: &[String]) -> Result<Vec<ResourceArg>> {
        self.load_named(resource_arg::kind_words(words)).await?;
        resource_arg::parse_resource_args(words, &self.custom_kinds.rows())
    }

    /// Parses resource arguments that must name each object.
    pub(crate) async fn named_objects(&self, words: &[String]) -> Result<Vec<(&'static Resource, String)>> {
        resource_arg::require_names(self.resource_args(words).await?)
    }

    /// A built-in or custom kind by `apiVersion` and `kind`.
    pub(crate) async fn find_kind(
        &self,
        api_version: &str,
        kind: &str,
    ) -> Result<Option<&'static Resource>, ApiError> {
        if let Some(row) = resource_table::by_kind(api_version, kind) {
            return Ok(Some(row));
        }
        // The group of a custom kind has a dot.
        if let Some((group, _)) = api_version.split_once('/').filter(|(group, _)| group.contains('.')) {
            self.load(|row| row.group() == group && row.kind() == kind).await?;
        }
        Ok(self
            .custom_kinds
            .rows()
            .into_iter()
            .find(|row| row.api_version() == api_version && row.kind() == kind))
    }

    /// If `written` is a definition, waits until its kind is served. If that fails, the requests for its
    /// objects report it.
    pub(crate) async fn await_established(&self, written: &Object) {
        if !is_definition(written) || written.resource_version().is_empty() || custom::is_established(written)
        {
            return;
        }
        let deadline = Instant::now() + ESTABLISH_TIMEOUT;
        while let Ok(definition) = self.client.get(DEFINITIONS, "", written.name()).await
            && !custom::is_established(&definition)
            && Instant::now() < deadline
        {
            sleep(ESTABLISH_POLL_INTERVAL).await;
        }
    }

    async fn load_named(&self, words: impl IntoIterator<Item = &str>) -> Result<(), ApiError> {
        for word in words {
            if resource_table::resolve(word).is_none() {
                let word = word.to_ascii_lowercase();
                self.load(|row| row.is_named(&word)).await?;
            }
        }
        Ok(())
    }

    async fn load(&self, matches: impl Fn(&Resource) -> bool) -> Result<(), ApiError> {
        if self.custom_kinds.rows().into_iter().any(&matches) {
            return Ok(());
        }
        let discovered = self.custom_kinds.discovered.get_or_try_init(|| Box::pin(self.discover())).await?;
        let Some(summary) = discovered.iter().find(|kind| matches(kind.storage())) else { return Ok(()) };
        // Everybody may use discovery, but only the definition has the columns and the other versions.
        let defined = match Box::pin(self.client.get(DEFINITIONS, "", &summary.definition().name)).await {
            Ok(definition) => CustomKind::from_definition(&definition, None),
            Err(error) if error.reason == Reason::Forbidden => None,
            Err(error) => return Err(error),
        };
        self.custom_kinds.add(defined.unwrap_or_else(|| summary.clone()));
        Ok(())
    }

    async fn discover(&self) -> Result<Vec<CustomKind>, ApiError> {
        Ok(self.client.discover().await?.resources.iter().filter_map(from_discovery).collect())
    }
}

fn is_definition(object: &Object) -> bool {
    object.api_version() == "apiextensions.k8s.io/v1" && object.kind() == "CustomResourceDefinition"
}

/// The kind of a definition once the server has accepted its names.
fn as_established(mut definition: Object) -> Option<CustomKind> {
    resource_table::by_storage_name(custom::DEFINITIONS)?.strategy.default_fields(&mut definition);
    let names = definition.get(&["spec", "names"])?;
    let status = json!({"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]});
    definition.set(&["status"], status);
    CustomKind::from_definition(&definition, None)
}

/// What discovery tells about a custom kind. `None` for a built-in one.
fn from_discovery(info: &ResourceInfo) -> Option<CustomKind> {
    // Only the server follows the paths of `scale`.
    let paths = json!({"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"});
    let subresources: serde_json::Value =
        info.subresources.iter().map(|name| (name, paths.clone())).collect();
    let spec = json!({
        "group": info.group,
        "scope": if info.namespaced { "Namespaced" } else { "Cluster" },
        "names": {"kind": info.kind, "plural": info.resource, "singular": info.singular, "shortNames": info.short_names},
        "versions": [{"name": info.version, "served": true, "storage": true, "subresources": subresources}],
    });
    let mut definition = Object::default();
    definition.set(&["metadata", "name"], format!("{}.{}", info.resource, info.group));
    definition.set(&["spec"], spec);
    as_established(definition)
}
