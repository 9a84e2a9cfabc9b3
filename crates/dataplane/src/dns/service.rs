//! The part of a Service that DNS needs, which is a fraction of the object's size.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use xebec_api::object::Object;

use super::name::Name;
use super::records::Protocol;

/// A Service as DNS sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DnsService {
    /// It has ClusterIPs.
    Cluster {
        /// The ClusterIPs.
        addresses: Box<[IpAddr]>,
        /// The named ports.
        ports: Box<[DnsPort]>,
    },
    /// Its name resolves to its endpoints.
    Headless {
        /// Whether endpoints that are not ready are published too.
        publish_not_ready: bool,
    },
    /// Its name is an alias of another name.
    External(Name),
    /// It has no address yet, or an alias that no message can carry.
    Nameless,
}

/// A named port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsPort {
    /// The name in lower case.
    pub(super) name: Box<str>,
    pub(super) protocol: Protocol,
    pub(super) number: u16,
}

impl DnsService {
    /// Reads a Service. Ignores fields that make no valid record.
    #[must_use]
    pub fn from_object(service: &Object) -> Self {
        if service.text(&["spec", "type"]) == "ExternalName" {
            let target = Name::parse(service.text(&["spec", "externalName"]));
            return target.filter(|name| name.wire().len() > 1).map_or(Self::Nameless, Self::External);
        }
        let cluster_ip = service.text(&["spec", "clusterIP"]);
        if cluster_ip == "None" {
            let path = ["spec", "publishNotReadyAddresses"];
            return Self::Headless { publish_not_ready: service.get(&path) == Some(&Value::Bool(true)) };
        }
        let listed = service.get(&["spec", "clusterIPs"]).and_then(Value::as_array).into_iter().flatten();
        let mut addresses: Vec<IpAddr> = std::iter::once(cluster_ip)
            .chain(listed.filter_map(Value::as_str))
            .filter_map(|text| text.parse().ok())
            .collect();
        addresses.sort_unstable();
        addresses.dedup();
        if addresses.is_empty() {
            return Self::Nameless;
        }
        let ports = service.get(&["spec", "ports"]).and_then(Value::as_array).into_iter().flatten();
        Self::Cluster { addresses: addresses.into(), ports: ports.filter_map(DnsPort::from_json).collect() }
    }
}

impl DnsPort {
    /// Reads a port. Returns `None` for a port without a name or with an invalid number, which has
    /// no SRV record.
    pub(super) fn from_json(port: &Value) -> Option<Self> {
        let text = |key| port.get(key).and_then(Value::as_str);
        let name = text("name").filter(|name| !name.is_empty())?.to_ascii_lowercase();
        let protocol = Protocol::parse(text("protocol").unwrap_or("TCP"))?;
        let number = port.get("port")?.as_u64().and_then(|number| u16::try_from(number).ok())?;
        (number > 0).then(|| Self { name: name.into(), protocol, number })
    }
}
