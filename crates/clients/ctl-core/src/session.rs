//! The connection and the namespace that every command uses.

use std::sync::Arc;

use jiff::tz::TimeZone;
use tokio::sync::broadcast::Receiver;
use xebec_apimachinery::object::Object;
use xebec_client::{
    ApiError, Cache, CacheSelection, Change, Client, ClientSettings, ListParams, ResourceName,
};
use xebec_kinds::resource::Resource;
use xebec_model::object;

use crate::custom_kinds::CustomKinds;

/// A connection to a cluster, for one run of the program.
#[derive(Clone)]
pub struct Session {
    /// The client, with the user's credentials.
    pub client: Client,
    /// The namespace from `-n`, or else from the kubeconfig.
    pub namespace: String,
    /// The namespace comes from `-n`. Manifests must not name another one.
    pub namespace_is_forced: bool,
    /// The current time in Unix seconds, for ages.
    pub now: fn() -> i64,
    /// The zone in which the user reads and writes times.
    pub time_zone: fn() -> TimeZone,
    /// The custom kinds that are known so far.
    pub custom_kinds: Arc<CustomKinds>,
}

impl Session {
    /// Returns this session with the namespace of the object.
    pub fn in_namespace_of(&self, object: &Object) -> Self {
        self.in_namespace(object.namespace())
    }

    /// Returns this session with another namespace.
    pub fn in_namespace(&self, namespace: &str) -> Self {
        Self { namespace: namespace.to_owned(), ..self.clone() }
    }

    /// Returns this session with writes that the server checks but does not store.
    pub fn with_dry_run(&self) -> Self {
        let settings = ClientSettings { dry_run: true, ..self.client.settings().clone() };
        Self { client: self.client.clone().with_settings(settings), ..self.clone() }
    }

    /// The namespace for objects of this kind, or `""` for cluster-scoped kinds.
    pub fn namespace_for(&self, resource: &Resource) -> &str {
        if resource.namespaced { &self.namespace } else { "" }
    }

    /// Lists the objects of a kind without a selector. The namespace `""` means all.
    pub async fn list(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
    ) -> Result<Vec<Object>, ApiError> {
        Ok(self.client.list(resource, namespace, &ListParams::default()).await?.items)
    }

    /// Starts a cache of the one object with this name.
    pub fn watch_object(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> (Arc<Cache>, Receiver<Change>) {
        let selection = CacheSelection {
            namespace: namespace.to_owned(),
            field_selector: format!("metadata.name={name}"),
            ..CacheSelection::all(resource)
        };
        Cache::start(self.client.clone(), selection)
    }
}

/// Formats an object's name as kubectl does: `deployment.apps/web`.
pub fn reference(resource: &Resource, name: &str) -> String {
    let dot = if resource.group().is_empty() { "" } else { "." };
    format!("{}{dot}{}/{name}", resource.singular(), resource.group())
}

/// Adds `kind` and `apiVersion`, which the items of a list may lack.
pub fn with_kind(resource: &Resource, mut object: Object) -> Object {
    if object.kind().is_empty() {
        object::KIND.set(&mut object, resource.kind());
        object::API_VERSION.set(&mut object, resource.api_version());
    }
    object
}

/// Removes `metadata.managedFields`, which only programs read.
pub fn without_managed_fields(mut object: Object) -> Object {
    object::metadata::MANAGED_FIELDS.remove(&mut object);
    object
}
