//! A ResourceSlice and its devices, parsed once.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_model::node_affinity::NodeAffinity;
use xebec_model::taint::Taint;

use super::{items, text};

/// The fields of a device that Xebec cannot honour. It does not allocate a device that has one.
const UNSUPPORTED_FIELDS: [&str; 3] = ["consumesCounters", "bindingConditions", "allowMultipleAllocations"];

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
    pub(super) pool_slices: u64,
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
    pub(super) unsupported_field: Option<&'static str>,
    /// What selectors see as `device`.
    pub(super) properties: Value,
}

/// The nodes that can use a device.
#[derive(Debug)]
pub(super) enum DeviceReach {
    Node(String),
    /// A node selector, as JSON and parsed.
    Selected(Value, NodeAffinity),
    AllNodes,
    Nowhere,
}

impl ResourceSlice {
    pub(super) fn from_object(slice: &Object) -> Self {
        let spec = slice.get(&["spec"]).unwrap_or(&Value::Null);
        Self {
            pool: (text(&spec["driver"]).to_owned(), text(&spec["pool"]["name"]).to_owned()),
            generation: spec["pool"]["generation"].as_i64().unwrap_or_default(),
            pool_slices: spec["pool"]["resourceSliceCount"].as_u64().unwrap_or_default(),
            node: text(&spec["nodeName"]).to_owned(),
            devices: items(&spec["devices"])
                .iter()
                .map(|device| PublishedDevice::new(spec, device))
                .collect(),
        }
    }
}

impl PublishedDevice {
    fn new(slice: &Value, device: &Value) -> Self {
        let driver = text(&slice["driver"]);
        let reach = DeviceReach::new(if slice["perDeviceNodeSelection"] == true { device } else { slice });
        let is_used = |field: &&str| device[*field] == true || !items(&device[*field]).is_empty();
        Self {
            id: DeviceId {
                driver: driver.into(),
                pool: text(&slice["pool"]["name"]).into(),
                name: text(&device["name"]).into(),
            },
            binds_to_node: device["bindsToNode"] == true || matches!(reach, DeviceReach::Node(_)),
            reach,
            taints: items(&device["taints"]).iter().map(parse_taint).collect(),
            unsupported_field: UNSUPPORTED_FIELDS.into_iter().find(is_used),
            properties: json!({"driver": driver, "allowMultipleAllocations": device["allowMultipleAllocations"] == true,
                "attributes": by_domain(&device["attributes"], driver), "capacity": by_domain(&device["capacity"], driver)}),
        }
    }

    /// An attribute by its full name, `DOMAIN/NAME`.
    pub(super) fn attribute(&self, full_name: &str) -> Option<&Value> {
        let (domain, name) = full_name.split_once('/')?;
        self.properties["attributes"].get(domain)?.get(name)
    }
}

impl DeviceReach {
    fn new(holder: &Value) -> Self {
        match (text(&holder["nodeName"]), &holder["nodeSelector"]) {
            ("", Value::Null) if holder["allNodes"] == true => Self::AllNodes,
            ("", Value::Null) => Self::Nowhere,
            ("", selector) => Self::Selected(selector.clone(), NodeAffinity::from_untyped(selector)),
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

pub(super) fn parse_taint(taint: &Value) -> Taint {
    Taint {
        value: text(&taint["value"]).to_owned(),
        ..Taint::new(text(&taint["key"]), text(&taint["effect"]))
    }
}

/// Groups attributes or capacities by the domain of their names. The default is the driver's.
fn by_domain(entries: &Value, driver: &str) -> Value {
    let mut domains = json!({});
    for (full_name, value) in entries.as_object().into_iter().flatten() {
        let (domain, name) = full_name.split_once('/').unwrap_or((driver, full_name));
        domains[domain][name] = value.clone();
    }
    domains
}
