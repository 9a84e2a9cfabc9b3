//! A ResourceSlice and its devices, parsed once.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::field::{Entries, Json};
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::resource_slice::spec;
use xebec_model::taint::Taint;
use xebec_model::{Device, DeviceTaint, NodeSelector, TaintSpec, device};

/// The driver and the name of a pool.
pub(super) type PoolId = (String, String);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DeviceId {
    pub(super) driver: String,
    pub(super) pool: String,
    pub(super) name: String,
}

#[derive(Debug)]
pub(super) struct ResourceSlice {
    pub(super) pool: PoolId,
    pub(super) generation: i64,
    /// The number of slices that the pool has in this generation.
    pub(super) pool_slices: usize,
    /// Empty unless all devices are on one node.
    pub(super) node: String,
    pub(super) devices: Vec<PublishedDevice>,
}

#[derive(Debug)]
pub(super) struct PublishedDevice {
    pub(super) id: DeviceId,
    pub(super) reach: DeviceReach,
    /// Whether an allocation holds only for the node that it was made for.
    pub(super) binds_to_node: bool,
    pub(super) taints: Vec<Taint>,
    /// A field that Xebec cannot honour. It does not allocate a device that has one.
    pub(super) unsupported_field: Option<&'static str>,
    /// What selectors see as `device`.
    pub(super) properties: Value,
}

/// The nodes that can use a device.
#[derive(Debug)]
pub(super) enum DeviceReach {
    Node(String),
    /// A node selector, as it is written and parsed.
    Selected(NodeSelector, NodeAffinity),
    AllNodes,
    Nowhere,
}

impl ResourceSlice {
    pub(super) fn from_object(slice: &Object) -> Self {
        Self {
            pool: (spec::DRIVER.get(slice).to_owned(), spec::pool::NAME.get(slice).to_owned()),
            generation: spec::pool::GENERATION.get(slice),
            pool_slices: usize::try_from(spec::pool::RESOURCE_SLICE_COUNT.get(slice)).unwrap_or_default(),
            node: spec::NODE_NAME.get(slice).to_owned(),
            devices: spec::DEVICES.get(slice).map(|device| PublishedDevice::new(slice, device)).collect(),
        }
    }
}

impl PublishedDevice {
    fn new(slice: &Object, device: &Device) -> Self {
        let driver = spec::DRIVER.get(slice);
        let reach = if spec::PER_DEVICE_NODE_SELECTION.get(slice) {
            DeviceReach::new(
                device::NODE_NAME.get(device),
                device::NODE_SELECTOR.find(device),
                device::ALL_NODES.get(device),
            )
        } else {
            DeviceReach::new(
                spec::NODE_NAME.get(slice),
                spec::NODE_SELECTOR.find(slice),
                spec::ALL_NODES.get(slice),
            )
        };
        let is_shareable = device::ALLOW_MULTIPLE_ALLOCATIONS.get(device);
        let unsupported = [
            (device::CONSUMES_COUNTERS.name(), !device::CONSUMES_COUNTERS.get(device).is_empty()),
            (device::BINDING_CONDITIONS.name(), !device::BINDING_CONDITIONS.get(device).is_empty()),
            (device::ALLOW_MULTIPLE_ALLOCATIONS.name(), is_shareable),
        ];
        Self {
            id: DeviceId {
                driver: driver.into(),
                pool: spec::pool::NAME.get(slice).into(),
                name: device::NAME.get(device).into(),
            },
            binds_to_node: device::BINDS_TO_NODE.get(device) || matches!(reach, DeviceReach::Node(_)),
            reach,
            taints: device::TAINTS.get(device).filter_map(parse_taint).collect(),
            unsupported_field: unsupported.into_iter().find_map(|(field, is_used)| is_used.then_some(field)),
            // Unchecked keys: the variable `device` of CEL selectors.
            properties: json!({"driver": driver, "allowMultipleAllocations": is_shareable,
                "attributes": by_domain(device::ATTRIBUTES.get(device).untyped(), driver),
                "capacity": by_domain(device::CAPACITY.get(device).untyped(), driver)}),
        }
    }

    /// An attribute by its full name, `DOMAIN/NAME`.
    #[allow(clippy::disallowed_methods, reason = "the properties are a variable of CEL, not an object")]
    pub(super) fn attribute(&self, full_name: &str) -> Option<&Value> {
        let (domain, name) = full_name.split_once('/')?;
        self.properties.get("attributes")?.get(domain)?.get(name)
    }
}

impl DeviceReach {
    fn new(node: &str, selector: Option<&NodeSelector>, is_on_all_nodes: bool) -> Self {
        match (node, selector) {
            ("", None) if is_on_all_nodes => Self::AllNodes,
            ("", None) => Self::Nowhere,
            ("", Some(selector)) => {
                Self::Selected(selector.clone(), NodeAffinity::from_node_selector(selector))
            }
            (node, _) => Self::Node(node.to_owned()),
        }
    }

    pub(super) fn includes(&self, node: &str, labels: &BTreeMap<String, String>) -> bool {
        match self {
            Self::Node(own) => own == node,
            Self::Selected(_, nodes) => nodes.matches(node, labels),
            Self::AllNodes => true,
            Self::Nowhere => false,
        }
    }
}

/// `None` for a taint that only informs. The taint of a device has the fields of a node's.
pub(super) fn parse_taint(taint: &DeviceTaint) -> Option<Taint> {
    TaintSpec::from_json(taint.json()).to_taint()
}

/// Groups attributes or capacities by the domain of their names. The default is the driver's.
fn by_domain(entries: Entries<'_, Json>, driver: &str) -> Value {
    let mut domains = json!({});
    for (full_name, value) in entries {
        let (domain, name) = full_name.split_once('/').unwrap_or((driver, full_name));
        domains[domain][name] = value.clone();
    }
    domains
}
