//! `status.allocation` of a claim: its devices, their configuration, and the nodes that can use them.

use serde_json::{Value, json};
use xebec_api::object::{Object, list};

use super::device_search::DeviceChoice;
use super::items;
use super::resource_slice::{DeviceId, DeviceReach};

pub(super) fn build(claim: &Object, choices: &[DeviceChoice<'_>], node: &str) -> Value {
    let mut allocation = json!({"devices": {}});
    for (field, entries) in
        [("results", choices.iter().map(result).collect()), ("config", config(claim, choices))]
    {
        if !Vec::is_empty(&entries) {
            allocation["devices"][field] = entries.into();
        }
    }
    if let Some(term) = node_selector_term(choices, node) {
        allocation["nodeSelector"] = json!({"nodeSelectorTerms": [term]});
    }
    allocation
}

fn result(choice: &DeviceChoice<'_>) -> Value {
    let DeviceId { driver, pool, name } = &choice.device.id;
    let mut result = json!({"request": choice.option.name, "driver": driver, "pool": pool, "device": name});
    if let Some(tolerations) = choice.option.spec.get("tolerations") {
        result["tolerations"] = tolerations.clone();
    }
    result
}

/// The configuration of the classes comes first, so that the claim's own overrides it.
fn config(claim: &Object, choices: &[DeviceChoice<'_>]) -> Vec<Value> {
    let mut options: Vec<_> = choices.iter().map(|choice| &choice.option).collect();
    options.dedup_by(|one, other| one.name == other.name);
    let from_classes = options.iter().flat_map(|option| {
        let entry = |config: &Value| json!({"source": "FromClass", "requests": [option.name], "opaque": config["opaque"]});
        option.class.config.iter().map(entry)
    });
    let own = list(claim, &["spec", "devices", "config"]);
    let from_claim =
        own.filter(|config| options.iter().any(|option| option.is_named_by(config))).map(|config| {
            let mut entry = config.clone();
            entry["source"] = "FromClaim".into();
            entry
        });
    from_classes.chain(from_claim).collect()
}

/// The nodes that reach all devices. `None` for all nodes.
fn node_selector_term(choices: &[DeviceChoice<'_>], node: &str) -> Option<Value> {
    let this_node = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    let mut common = None;
    for device in choices.iter().map(|choice| choice.device) {
        match &device.reach {
            _ if device.binds_to_node => return Some(this_node),
            DeviceReach::Selected(selector, _) => match items(&selector["nodeSelectorTerms"]) {
                [term] => add_requirements(common.get_or_insert_with(|| json!({})), term),
                _ => return Some(this_node),
            },
            _ => {}
        }
    }
    common
}

fn add_requirements(common: &mut Value, term: &Value) {
    for field in ["matchExpressions", "matchFields"] {
        for requirement in items(&term[field]) {
            let known = items(&common[field]).iter().filter(|known| *known != requirement);
            common[field] = known.chain([requirement]).cloned().collect();
        }
    }
}
