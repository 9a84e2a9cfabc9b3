//! Gives endpoints their zones, and the hints that proxies follow. A Service asks for hints with
//! `trafficDistribution` or with an annotation, which takes precedence.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::resources::Resources;
use xebec_model::well_known::{TOPOLOGY_HINTS, TOPOLOGY_MODE};
use xebec_model::{Endpoint, condition, endpoint, node, service};
use xebec_service_routes::ZONE_LABEL;

use super::zone_shares::{NoZoneShares, assign_zones};
use crate::controller::ObjectKey;
use crate::object_link::ObjectLink;
use crate::resources::{NODES, SERVICES};
use crate::view::ClusterView;

const PREFER_SAME_NODE: &str = "PreferSameNode";

/// The hints of one Service.
pub(super) struct TrafficHints<'a> {
    view: &'a dyn ClusterView,
    is_automatic: bool,
    /// In a cluster without zones, no node is decoded.
    has_zones: bool,
    preference: &'a str,
    /// So that each node is decoded once.
    zones_by_node: BTreeMap<String, String>,
}

impl<'a> TrafficHints<'a> {
    pub(super) fn new(view: &'a dyn ClusterView, service: &'a Object) -> Self {
        let is_automatic = has_automatic_hints(service);
        let preference = if is_automatic { "" } else { service::spec::TRAFFIC_DISTRIBUTION.get(service) };
        let has_zones = view.count_related(&ObjectLink::NodesWithZone) > 0;
        Self { view, is_automatic, has_zones, preference, zones_by_node: BTreeMap::new() }
    }

    pub(super) fn add_to(&mut self, mut endpoint: Endpoint) -> Endpoint {
        let node = endpoint::NODE_NAME.get(&endpoint).to_owned();
        if self.preference == PREFER_SAME_NODE && !node.is_empty() {
            endpoint::hints::FOR_NODES.push(&mut endpoint, json!({"name": node}));
        }
        if !self.has_zones {
            return endpoint;
        }
        let zone: &str = self
            .zones_by_node
            .entry(node)
            .or_insert_with_key(|node| self.view.get(NODES, "", node).as_ref().map_or("", zone).to_owned());
        if !zone.is_empty() {
            endpoint::ZONE.set(&mut endpoint, zone);
            if matches!(self.preference, "PreferClose" | "PreferSameZone" | PREFER_SAME_NODE) {
                endpoint::hints::FOR_ZONES.push(&mut endpoint, json!({"name": zone}));
            }
        }
        endpoint
    }

    /// Adds the hints of the annotation, which depend on all endpoints of an IP family.
    pub(super) fn add_automatic<'e>(
        &self,
        endpoints: impl Iterator<Item = &'e mut Endpoint>,
    ) -> Result<(), NoZoneShares> {
        if !self.is_automatic {
            return Ok(());
        }
        let ready: Vec<_> = endpoints.filter(|it| endpoint::conditions::READY.get(it)).collect();
        let homes = ready.iter().map(|it| endpoint::ZONE.get(it).to_owned()).collect();
        for (endpoint, zone) in ready.into_iter().zip(assign_zones(&millicores_by_zone(self.view)?, homes)?) {
            endpoint::hints::FOR_ZONES.push(endpoint, json!({"name": zone}));
        }
        Ok(())
    }
}

/// The Services whose zones or hints depend on what has changed in a node.
pub(super) fn affected_services(view: &dyn ClusterView, node: &Object) -> Vec<ObjectKey> {
    let before = view.previous(NODES, "", node.name());
    let now = view.get(NODES, "", node.name());
    let mut keys = Vec::new();
    if before.as_ref().map_or("", zone) != zone(node) {
        keys.extend(view.pods_on(node.name()).iter().flat_map(|pod| super::affected_services(view, pod)));
    }
    if before.as_ref().and_then(capacity) != now.as_ref().and_then(capacity) {
        let automatic = view.related(&ObjectLink::ServicesWithAutomaticHints);
        keys.extend(automatic.iter().map(|service| ObjectKey::from_object(SERVICES, service)));
    }
    keys
}

pub(crate) fn has_automatic_hints(service: &Object) -> bool {
    matches!(
        [TOPOLOGY_HINTS, TOPOLOGY_MODE].iter().find_map(|key| service.annotation(key)),
        Some("Auto" | "auto")
    )
}

fn millicores_by_zone(view: &dyn ClusterView) -> Result<BTreeMap<String, u128>, NoZoneShares> {
    let mut zones = BTreeMap::new();
    for node in view.scan(NODES, None) {
        match capacity(&node) {
            Some(("", _) | (_, 0)) => return Err(NoZoneShares::UnplacedNode(node.name().to_owned())),
            Some((zone, millicores)) => *zones.entry(zone.to_owned()).or_default() += u128::from(millicores),
            None => {}
        }
    }
    Ok(zones)
}

/// The zone and the millicores of a ready node.
fn capacity(node: &Object) -> Option<(&str, u32)> {
    let cpu = Resources::from_quantities(node::status::ALLOCATABLE.get(node)).cpu_millis;
    condition::is_true(node, "Ready").then(|| (zone(node), cpu.try_into().unwrap_or(0)))
}

pub(crate) fn zone(node: &Object) -> &str {
    metadata::LABELS.get(node).text(ZONE_LABEL)
}
