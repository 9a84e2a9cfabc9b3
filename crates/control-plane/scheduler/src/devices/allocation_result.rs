//! `status.allocation` of a claim: its devices, their configuration, and the nodes that can use them.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::allocation_result::{devices, node_selector};
use xebec_model::node_selector::NODE_SELECTOR_TERMS;
use xebec_model::node_selector_term::{MATCH_EXPRESSIONS, MATCH_FIELDS};
use xebec_model::resource_claim::spec;
use xebec_model::{
    AllocationResult, DeviceAllocationConfiguration, DeviceClaimConfiguration, DeviceRequestAllocationResult,
    NodeSelectorTerm, device_allocation_configuration, device_claim_configuration,
    device_class_configuration, device_request_allocation_result, exact_device_request,
};

use super::device_search::DeviceChoice;
use super::resource_slice::{DeviceId, DeviceReach};

pub(super) fn build(claim: &Object, choices: &[DeviceChoice<'_>], node: &str) -> AllocationResult {
    let mut allocation = AllocationResult::from(json!({"devices": {}}));
    devices::RESULTS.set_or_omit(&mut allocation, choices.iter().map(result).collect::<Vec<_>>());
    devices::CONFIG.set_or_omit(&mut allocation, config(claim, choices));
    if let Some(term) = node_selector_term(choices, node) {
        node_selector::NODE_SELECTOR_TERMS.set(&mut allocation, [term]);
    }
    allocation
}

fn result(choice: &DeviceChoice<'_>) -> DeviceRequestAllocationResult {
    let DeviceId { driver, pool, name } = &choice.device.id;
    let mut result =
        json!({"request": choice.option.name, "driver": driver, "pool": pool, "device": name}).into();
    exact_device_request::TOLERATIONS.copy_to(
        choice.option.spec,
        device_request_allocation_result::TOLERATIONS,
        &mut result,
    );
    if choice.option.has_admin_access() {
        device_request_allocation_result::ADMIN_ACCESS.set(&mut result, true);
    }
    result
}

/// The configuration of the classes comes first, so that the claim's own overrides it.
fn config(claim: &Object, choices: &[DeviceChoice<'_>]) -> Vec<DeviceAllocationConfiguration> {
    let mut options: Vec<_> = choices.iter().map(|choice| &choice.option).collect();
    options.dedup_by(|one, other| one.name == other.name);
    let from_classes = options.iter().flat_map(|option| {
        option.class.config.iter().map(|config| {
            let opaque = device_class_configuration::OPAQUE.get(config);
            json!({"source": "FromClass", "requests": [option.name], "opaque": opaque}).into()
        })
    });
    let own = spec::devices::CONFIG.get(claim);
    let applies = |config: &&DeviceClaimConfiguration| {
        options.iter().any(|option| option.is_among(device_claim_configuration::REQUESTS.get(config)))
    };
    let from_claim = own.filter(applies).map(|config| {
        let mut entry = config.json().clone().into();
        device_allocation_configuration::SOURCE.set(&mut entry, "FromClaim");
        entry
    });
    from_classes.chain(from_claim).collect()
}

/// The nodes that reach all devices. `None` for all nodes.
fn node_selector_term(choices: &[DeviceChoice<'_>], node: &str) -> Option<NodeSelectorTerm> {
    let this_node = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]});
    let mut common = None;
    for device in choices.iter().map(|choice| choice.device) {
        match &device.reach {
            _ if device.binds_to_node => return Some(this_node.into()),
            DeviceReach::Selected(selector, _) => {
                let mut terms = NODE_SELECTOR_TERMS.get(selector);
                let (Some(term), None) = (terms.next(), terms.next()) else { return Some(this_node.into()) };
                add_requirements(common.get_or_insert_default(), term);
            }
            _ => {}
        }
    }
    common
}

fn add_requirements(common: &mut NodeSelectorTerm, term: &NodeSelectorTerm) {
    for field in [MATCH_EXPRESSIONS, MATCH_FIELDS] {
        for requirement in field.get(term) {
            field.retain(common, |known| known != requirement);
            field.push(common, requirement);
        }
    }
}
