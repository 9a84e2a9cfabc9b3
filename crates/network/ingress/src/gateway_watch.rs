//! Watches the Gateway API while the leader says that a Gateway is served.
//!
//! Routes do not change while a kind waits for its first list. A kind that cannot be listed counts as empty, except
//! BackendTLSPolicy: a backend whose policy is not known would get plain text.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheGroup, CacheSelection, Client, ListState};
use xebec_ingress_routes::gateway::{GatewayKind, GatewayResource, PORTS_CONFIG_MAP, RESOURCES_KEY};
use xebec_model::namespace;
use xebec_model::object::metadata;
use xebec_model::well_known::GATEWAY_GROUP;

use crate::leader_inputs::LeaderInputs;

/// How long a broken CRD may keep a new pod from serving Ingresses.
const FIRST_LISTS: Duration = Duration::from_secs(60);

pub(crate) struct GatewayWatch {
    client: Client,
    inputs: LeaderInputs,
    namespaces: Option<Arc<Cache>>,
    kinds: BTreeMap<GatewayKind, Arc<Cache<Option<GatewayResource>>>>,
    /// The objects when no list was last awaited.
    resources: Vec<Arc<Option<GatewayResource>>>,
    /// Whether `resources` waits for a list.
    pub(crate) is_behind: bool,
}

impl GatewayWatch {
    /// Starts the watches, and waits for their first lists, at most for [`FIRST_LISTS`].
    pub(crate) async fn start(group: &CacheGroup, client: Client, inputs: LeaderInputs) -> Self {
        inputs.synced().await;
        let mut watch = Self {
            client,
            inputs,
            namespaces: None,
            kinds: BTreeMap::new(),
            resources: Vec::new(),
            is_behind: false,
        };
        watch.refresh(group);
        if timeout(FIRST_LISTS, watch.listed()).await.is_err() {
            tracing::warn!("cannot list all of the Gateway API: serving what is known until then");
        }
        watch
    }

    /// Starts and stops caches as the leader asks, and reads them.
    pub(crate) fn refresh(&mut self, group: &CacheGroup) {
        let installed = self.inputs.text(PORTS_CONFIG_MAP, RESOURCES_KEY).unwrap_or_default();
        let is_installed = |kind: &GatewayKind| installed.split(' ').any(|plural| plural == kind.plural());
        self.kinds.retain(|kind, _| is_installed(kind));
        for kind in GatewayKind::ALL.into_iter().filter(is_installed) {
            let selection = || CacheSelection::all((GATEWAY_GROUP, kind.plural()));
            self.kinds.entry(kind).or_insert_with(|| {
                group.start_unowned(&self.client, selection(), |it| GatewayResource::from_object(&it))
            });
        }
        if self.kinds.is_empty() {
            self.namespaces = None;
        } else if self.namespaces.is_none() {
            let selection = CacheSelection::all(namespace::KIND);
            self.namespaces = Some(group.start_unowned(&self.client, selection, keep_labels));
        }
        self.is_behind = self.kinds.iter().any(|(kind, cache)| is_awaited(*kind, cache))
            || self.namespaces.iter().any(|it| !it.is_synced());
        if !self.is_behind {
            self.resources = self.kinds.values().flat_map(|cache| cache.list()).collect();
        }
    }

    /// Waits until no list is awaited. Waiting for the group would miss an empty or failed list, which is no change.
    pub(crate) async fn caught_up(&self) {
        for (kind, cache) in &self.kinds {
            let mut state = cache.list_state();
            tokio::select! {
                _ = cache.synced() => {}
                _ = state.wait_for(|state| counts_as_empty(*kind, state)) => {}
            }
        }
        if let Some(cache) = &self.namespaces {
            cache.synced().await;
        }
    }

    /// Also waits for lists that have failed, so that a short fault does not make a new pod ready without routes.
    async fn listed(&self) {
        for cache in self.kinds.values() {
            cache.synced().await;
        }
        self.caught_up().await;
    }

    pub(crate) fn resources(&self) -> Vec<Arc<Option<GatewayResource>>> {
        self.resources.clone()
    }

    pub(crate) fn namespaces(&self) -> Vec<Arc<Object>> {
        self.namespaces.as_ref().map(|cache| cache.list()).unwrap_or_default()
    }

    pub(crate) fn namespace(&self, name: &str) -> Option<Object> {
        self.namespaces.as_ref()?.get("", name).map(Arc::unwrap_or_clone)
    }
}

fn is_awaited(kind: GatewayKind, cache: &Cache<Option<GatewayResource>>) -> bool {
    !cache.is_synced() && !counts_as_empty(kind, &cache.list_state().borrow())
}

fn counts_as_empty(kind: GatewayKind, state: &ListState) -> bool {
    matches!(state, ListState::Failed(_)) && kind != GatewayKind::BackendTlsPolicy
}

fn keep_labels(namespace: Object) -> Object {
    let mut trimmed = Object::default();
    metadata::LABELS.copy(&namespace, &mut trimmed);
    trimmed
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::error::{ApiError, Reason};
    use xebec_client::fake::{FakeMaster, Fault, client_for};

    use super::*;

    #[tokio::test]
    async fn of_the_unlistable_kinds_only_policies_hold_routes_back() {
        let master = FakeMaster::start().await;
        for _ in 0..100 {
            master.fail_next(Fault::Refuse(ApiError::new(Reason::Forbidden, "not this kind")));
        }
        let selection = CacheSelection::all((GATEWAY_GROUP, "tcproutes"));
        let (cache, _) = Cache::start_with(client_for(&[&master]), selection, |_| None);
        let awaited =
            || [GatewayKind::TcpRoute, GatewayKind::BackendTlsPolicy].map(|kind| is_awaited(kind, &cache));
        assert_eq!(awaited(), [true, true]);
        cache.list_state().wait_for(|state| *state != ListState::Pending).await.expect("it runs");
        assert_eq!(awaited(), [false, true]);
    }
}
