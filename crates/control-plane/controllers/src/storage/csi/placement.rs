//! Which node's plugin gets a call, and where a new volume may be.
//!
//! The plugins of a driver such as hostpath know only the volumes of their own node. So a call goes to a node
//! that can use the volume whenever such a node has the driver.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::object::metadata;
use xebec_model::{
    CsiNodeDriver, NodeSelector, TopologySelectorLabelRequirement, csi_node, csi_node_driver,
    persistent_volume as pv, storage_class, topology_selector_label_requirement as label_requirement,
    topology_selector_term,
};

use super::CsiView;
use super::call::{CallFailure, FailureKind, StringMap};
use crate::nodes::node_health::is_ready;
use crate::resources::{CSI_NODES, NODES};

/// The number of nodes that one attempt asks.
const MAX_CANDIDATES: usize = 3;
/// The number of places that a call offers.
const MAX_TOPOLOGIES: usize = 1024;

/// The entry of a driver in a node's CSINode.
pub(super) fn registration(view: &dyn CsiView, node: &str, driver: &str) -> Option<CsiNodeDriver> {
    let stored = view.find(CSI_NODES, "", node)?;
    csi_node::spec::DRIVERS.get(&stored).find(|entry| csi_node_driver::NAME.get(entry) == driver).cloned()
}

/// The nodes that can use a volume, unless all can.
pub(super) fn volume_affinity(volume: &Object) -> Option<NodeAffinity> {
    pv::spec::node_affinity::REQUIRED.find(volume).map(NodeAffinity::from_node_selector)
}

/// The nodes that a class allows, unless it allows all.
pub(super) fn class_affinity(class: &Object) -> Option<NodeAffinity> {
    node_selector(&allowed_topologies(class)).as_ref().map(NodeAffinity::from_node_selector)
}

/// All nodes, lazily. Each volume starts at another, so that calls and new volumes spread.
pub(super) fn nodes_for(view: &dyn CsiView, volume_name: &str) -> impl Iterator<Item = Object> {
    let mut keys = view.keys(NODES, None);
    let start = volume_name.bytes().map(usize::from).sum::<usize>().checked_rem(keys.len());
    keys.rotate_left(start.unwrap_or_default());
    keys.into_iter().filter_map(move |key| view.find(NODES, "", &key.name))
}

/// The first of these nodes that are ready and have the driver. `None` if none has the driver.
pub(super) fn candidates(
    view: &dyn CsiView,
    driver: &str,
    nodes: impl Iterator<Item = Object>,
) -> Option<Vec<String>> {
    let mut registered = nodes.filter(|node| registration(view, node.name(), driver).is_some()).peekable();
    registered.peek()?;
    Some(registered.filter(is_ready).take(MAX_CANDIDATES).map(|node| node.name().to_owned()).collect())
}

/// Where a volume may be, the best place first: on the scheduler's node, or else on the node that gets the call.
pub(super) fn topologies(
    view: &dyn CsiView,
    class: &Object,
    selected_node: Option<&str>,
    called_node: &str,
) -> Result<Vec<StringMap>, CallFailure> {
    let driver = storage_class::PROVISIONER.get(class);
    let node = selected_node.unwrap_or(called_node);
    let elsewhere = |message| CallFailure { kind: FailureKind::Exhausted, code: None, message };
    let stored = view.find(NODES, "", node).ok_or_else(|| elsewhere(format!("node {node:?} is gone")))?;
    let unknown = format!("the driver has reported no topology for node {node:?}: check that it runs there");
    let best = node_topology(view, &stored, driver).ok_or(CallFailure::invalid(unknown))?;
    let mut places = allowed_topologies(class);
    if places.is_empty() && selected_node.is_some() {
        return Ok(vec![best]);
    }
    if places.is_empty() {
        let all = nodes_for(view, "").filter_map(|node| node_topology(view, &node, driver));
        places = all.collect::<BTreeSet<_>>().into_iter().collect();
    }
    let is_best =
        |place: &StringMap| place.iter().all(|(key, value)| metadata::LABELS.get(&stored).text(key) == value);
    match places.iter().position(is_best) {
        Some(position) => places.rotate_left(position),
        None if selected_node.is_none() => {}
        None => return Err(elsewhere(format!("the allowedTopologies exclude node {node:?}"))),
    }
    places.truncate(MAX_TOPOLOGIES);
    Ok(places)
}

fn node_topology(view: &dyn CsiView, node: &Object, driver: &str) -> Option<StringMap> {
    let entry = registration(view, node.name(), driver)?;
    let segment = |key: &str| Some((key.to_owned(), metadata::LABELS.get(node).get(key)?.to_owned()));
    let topology: StringMap =
        csi_node_driver::TOPOLOGY_KEYS.get(&entry).map(segment).collect::<Option<_>>()?;
    (!topology.is_empty()).then_some(topology)
}

/// CSI has no alternatives within a topology, so each term gives every combination of its values.
fn allowed_topologies(class: &Object) -> Vec<StringMap> {
    let extend = |places: Vec<StringMap>, label: &TopologySelectorLabelRequirement| -> Vec<StringMap> {
        let mut extended = Vec::new();
        for value in label_requirement::VALUES.get(label) {
            for mut place in places.iter().take(MAX_TOPOLOGIES - extended.len()).cloned() {
                place.insert(label_requirement::KEY.get(label).to_owned(), value.to_owned());
                extended.push(place);
            }
        }
        extended
    };
    let combinations =
        |term| topology_selector_term::MATCH_LABEL_EXPRESSIONS.get(term).fold(vec![StringMap::new()], extend);
    storage_class::ALLOWED_TOPOLOGIES.get(class).flat_map(combinations).take(MAX_TOPOLOGIES).collect()
}

/// The `NodeSelector` of the nodes in any of these places. `None` if they restrict nothing.
pub(super) fn node_selector(places: &[StringMap]) -> Option<NodeSelector> {
    let term = |place: &StringMap| {
        let labels =
            place.iter().map(|(key, value)| json!({"key": key, "operator": "In", "values": [value]}));
        json!({"matchExpressions": labels.collect::<Value>()})
    };
    let terms: Vec<Value> = places.iter().filter(|place| !place.is_empty()).map(term).collect();
    (!terms.is_empty()).then(|| json!({"nodeSelectorTerms": terms}).into())
}
