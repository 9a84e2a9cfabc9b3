//! Watches the Gateway API while the leader says that a Gateway is served.
//!
//! Routes change only while every installed kind is listed. With a part of them, a backend could get plain text that has a
//! BackendTLSPolicy.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use xebec_api::object::Object;
use xebec_client::{Cache, CacheGroup, CacheSelection, Client, ListState, Reason};
use xebec_dataplane::ingress::IngressTable;
use xebec_dataplane::ingress::gateway::{
    BUNDLE_KEY, GATEWAY_GROUP, GatewayKind, GatewayObjects, GatewayResource, INPUT_LABEL, ObjectName,
    PORTS_CONFIG_MAP, PORTS_KEY, RESOURCES_KEY, ReferenceLookup, bundle_copy_name,
};
use xebec_model::object::metadata;
use xebec_model::{ResourceName, config_map, namespace};

/// How long a broken CRD may keep a new pod from serving Ingresses.
const FIRST_LISTS: Duration = Duration::from_secs(60);
const INPUT_NAMESPACE: &str = "kube-system";

pub(crate) struct GatewayWatch {
    client: Client,
    secrets: Arc<Cache>,
    /// The data of the leader's ConfigMaps.
    inputs: Arc<Cache<BTreeMap<String, Arc<str>>>>,
    namespaces: Option<Arc<Cache>>,
    kinds: BTreeMap<GatewayKind, Arc<Cache<Option<GatewayResource>>>>,
    /// The objects when all kinds were last listed.
    resources: Vec<Arc<Option<GatewayResource>>>,
    /// Whether `resources` waits for a list.
    pub(crate) is_behind: bool,
}

impl GatewayWatch {
    /// Returns when everything is listed.
    pub(crate) async fn start(group: &CacheGroup, client: Client, secrets: Arc<Cache>) -> Self {
        let inputs = group.start_unowned(&client, input_selection(config_map::KIND), |it| {
            config_map::DATA.get(&it).map(|(key, text)| (key.to_owned(), text.into())).collect()
        });
        wait_for_answer(&inputs).await;
        let mut watch = Self {
            client,
            secrets,
            inputs,
            namespaces: None,
            kinds: BTreeMap::new(),
            resources: Vec::new(),
            is_behind: false,
        };
        watch.refresh(group);
        if timeout(FIRST_LISTS, watch.listed()).await.is_err() {
            tracing::warn!("cannot list the Gateway API: serving only Ingresses until then");
        }
        watch
    }

    /// Starts and stops caches as the leader asks, and reads them.
    pub(crate) fn refresh(&mut self, group: &CacheGroup) {
        let installed = self.input(PORTS_CONFIG_MAP, RESOURCES_KEY).unwrap_or_default();
        let is_installed = |kind: &GatewayKind| installed.split(' ').any(|plural| plural == kind.plural());
        self.kinds.retain(|kind, _| is_installed(kind));
        for kind in GatewayKind::ALL.into_iter().filter(is_installed) {
            let selection = || CacheSelection::all((GATEWAY_GROUP, kind.plural()));
            self.kinds.entry(kind).or_insert_with(|| {
                group.start_unowned(&self.client, selection(), |it| GatewayResource::from_object(&it))
            });
        }
        let start = || group.start_unowned(&self.client, CacheSelection::all(namespace::KIND), keep_labels);
        self.namespaces = (!self.kinds.is_empty()).then(|| self.namespaces.clone().unwrap_or_else(start));
        self.is_behind =
            self.kinds.values().any(|it| !it.is_synced()) || self.namespaces.iter().any(|it| !it.is_synced());
        if !self.is_behind {
            self.resources = self.kinds.values().flat_map(|cache| cache.list()).collect();
        }
    }

    /// Waits for the first lists. An empty one is no change, so the group does not report it.
    pub(crate) async fn listed(&self) {
        for cache in self.kinds.values() {
            cache.synced().await;
        }
        if let Some(cache) = &self.namespaces {
            cache.synced().await;
        }
    }

    pub(crate) fn add_routes(
        &self,
        table: &mut IngressTable,
        services: &[Arc<Object>],
        slices: &[Arc<Object>],
    ) {
        if let Some(ports) =
            self.input(PORTS_CONFIG_MAP, PORTS_KEY).and_then(|text| serde_json::from_str(&text).ok())
        {
            let objects = GatewayObjects::new(self.resources.iter().filter_map(|it| Option::as_ref(it)));
            objects.compile(services, slices, self).add_to(table, &ports);
        }
    }

    pub(crate) fn input(&self, config_map: &str, key: &str) -> Option<Arc<str>> {
        self.inputs.get(INPUT_NAMESPACE, config_map)?.get(key).cloned()
    }
}

impl ReferenceLookup for GatewayWatch {
    /// A Secret that exists and is unusable fails its handshakes.
    fn certificate_problem(&self, (namespace, name): &ObjectName) -> Option<String> {
        self.secrets.get(namespace, name).is_none().then(|| "not found".to_owned())
    }

    fn ca_bundle(&self, config_map: &ObjectName) -> Option<Arc<str>> {
        self.input(&bundle_copy_name(config_map), BUNDLE_KEY)
    }

    fn namespace(&self, name: &str) -> Option<Object> {
        self.namespaces.as_ref()?.get("", name).map(Arc::unwrap_or_clone)
    }
}

/// What the leader writes for the ingress.
pub(crate) fn input_selection(resource: impl Into<ResourceName>) -> CacheSelection {
    CacheSelection {
        namespace: INPUT_NAMESPACE.to_owned(),
        label_selector: INPUT_LABEL.to_owned(),
        ..CacheSelection::all(resource)
    }
}

/// Waits for the first list, or for its refusal: Ingresses must be served under masters of release 0.2.0.
pub(crate) async fn wait_for_answer<T: PartialEq + Send + Sync + 'static>(cache: &Cache<T>) {
    let is_refused =
        |state: &ListState| matches!(state, ListState::Failed(error) if error.reason == Reason::Forbidden);
    let mut state = cache.list_state();
    tokio::select! {
        _ = cache.synced() => {}
        _ = state.wait_for(is_refused) => {}
    }
}

fn keep_labels(namespace: Object) -> Object {
    let mut trimmed = Object::default();
    metadata::LABELS.copy(&namespace, &mut trimmed);
    trimmed
}
