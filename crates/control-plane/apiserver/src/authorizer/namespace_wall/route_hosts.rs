//! The hosts of a route of the Gateway API: those that it names, or else those of its listeners.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::object;
use xebec_state::{Key, State, json_scan};

use super::host_pattern::{ALL_HOSTS, HostPattern, WildcardBreadth};
use crate::DecodedObjects;

/// The resources whose objects have listeners.
pub(super) const PARENTS: [&str; 2] =
    ["gateway.networking.k8s.io/gateways", "gateway.networking.k8s.io/listenersets"];

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RouteSpec {
    hostnames: Vec<String>,
    parent_refs: Vec<ParentReference>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ParentReference {
    kind: Option<String>,
    namespace: Option<String>,
    name: String,
    section_name: Option<String>,
    port: Option<u16>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ParentSpec {
    listeners: Vec<GatewayListener>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct GatewayListener {
    name: String,
    port: u16,
    protocol: String,
    hostname: Option<String>,
    allowed_routes: AllowedRoutes,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct AllowedRoutes {
    namespaces: RouteNamespaces,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RouteNamespaces {
    from: String,
    selector: Value,
}

/// The listeners of all Gateways and ListenerSets.
#[derive(Clone, Default)]
pub(super) struct GatewayListeners {
    gateways: DecodedObjects<Arc<ParentSpec>>,
    listener_sets: DecodedObjects<Arc<ParentSpec>>,
}

impl GatewayListeners {
    pub(super) fn updated(mut self, state: &State) -> Self {
        for (decoded, resource) in [&mut self.gateways, &mut self.listener_sets].into_iter().zip(PARENTS) {
            decoded.update(state, resource, |parent| Arc::new(read_spec(parent)));
        }
        self
    }
}

impl RouteSpec {
    pub(super) const FIELD: &str = "spec.hostnames";

    pub(super) fn from_route(route: &Object) -> Self {
        read_spec(route)
    }

    pub(super) fn hosts(
        &self,
        namespace: &str,
        state: &State,
        listeners: &GatewayListeners,
    ) -> BTreeSet<HostPattern> {
        let pattern = |host: &str| HostPattern::new(host, WildcardBreadth::AnyLabels);
        if !self.hostnames.is_empty() {
            return self.hostnames.iter().map(|host| pattern(host)).collect();
        }
        self.parent_refs
            .iter()
            .flat_map(|parent| parent.hosts(namespace, state, listeners))
            .map(pattern)
            .collect()
    }
}

impl ParentReference {
    /// The hosts that a route without names gets through this parent. A Gateway of the route's own namespace has
    /// ports of its own, so a listener without a host takes nothing from others there.
    fn hosts<'a>(
        &self,
        route_namespace: &str,
        state: &State,
        listeners: &'a GatewayListeners,
    ) -> Vec<&'a str> {
        let parents = match self.kind.as_deref() {
            None | Some("Gateway") => &listeners.gateways,
            Some("ListenerSet") => &listeners.listener_sets,
            Some(_) => return Vec::new(),
        };
        let namespace = self.namespace.as_deref().unwrap_or(route_namespace);
        let is_foreign = namespace != route_namespace;
        let any_host = is_foreign.then_some(ALL_HOSTS);
        // A parent that comes later may have any listener.
        let Some(parent) = parents.get(&namespace.into(), &self.name.as_str().into()) else {
            return Vec::from_iter(any_host);
        };
        let attached = parent.listeners.iter().filter(|listener| {
            self.section_name.as_ref().is_none_or(|name| *name == listener.name)
                && self.port.is_none_or(|port| port == listener.port)
                && !matches!(listener.protocol.as_str(), "TCP" | "UDP")
                && listener.allowed_routes.namespaces.admits(route_namespace, is_foreign, state)
        });
        attached.filter_map(|listener| listener.hostname.as_deref().or(any_host)).collect()
    }
}

impl RouteNamespaces {
    fn admits(&self, namespace: &str, is_foreign: bool, state: &State) -> bool {
        match self.from.as_str() {
            "All" => true,
            "Selector" => state.get(&Key::new("namespaces", "", namespace)).is_some_and(|entry| {
                LabelSelector::from_object(&self.selector).matches_labels(json_scan::labels(&entry.value))
            }),
            _ => !is_foreign,
        }
    }
}

/// The definitions have validated these fields. No controller serves an object that has other types in them.
fn read_spec<T: DeserializeOwned + Default>(object: &Object) -> T {
    object::SPEC.json(object).and_then(|spec| xebec_json::from_value(spec).ok()).unwrap_or_default()
}
