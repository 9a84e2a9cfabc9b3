//! The part of a Service that DNS needs, which is a fraction of the object's size.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::service::spec;
use xebec_model::{ServiceType, service_port};

use super::name::Name;
use super::records::Protocol;
use crate::endpoints::port_number;

/// A Service as DNS sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DnsService {
    /// It has ClusterIPs.
    Cluster {
        /// The ClusterIPs.
        addresses: Box<[IpAddr]>,
        /// The ports.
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

/// A port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsPort {
    /// The name in lower case. It may be empty.
    pub(super) name: Box<str>,
    pub(super) protocol: Protocol,
    pub(super) number: u16,
}

impl DnsService {
    /// Reads a Service. Ignores fields that make no valid record.
    #[must_use]
    pub fn from_object(service: &Object) -> Self {
        if spec::TYPE.is(service, ServiceType::ExternalName) {
            let target = Name::parse(spec::EXTERNAL_NAME.get(service));
            return target.filter(|name| name.wire().len() > 1).map_or(Self::Nameless, Self::External);
        }
        let cluster_ip = spec::CLUSTER_IP.get(service);
        if cluster_ip == "None" {
            return Self::Headless { publish_not_ready: spec::PUBLISH_NOT_READY_ADDRESSES.get(service) };
        }
        let mut addresses: Vec<IpAddr> = std::iter::once(cluster_ip)
            .chain(spec::CLUSTER_IPS.get(service))
            .filter_map(|text| text.parse().ok())
            .collect();
        addresses.sort_unstable();
        addresses.dedup();
        if addresses.is_empty() {
            return Self::Nameless;
        }
        let ports = spec::PORTS.get(service).filter_map(|port| {
            DnsPort::new(
                service_port::NAME.get(port),
                service_port::PROTOCOL.text(port),
                service_port::PORT.get(port),
            )
        });
        Self::Cluster { addresses: addresses.into(), ports: ports.collect() }
    }
}

impl DnsPort {
    /// `None` for a port with an invalid number, which has no SRV record.
    pub(super) fn new(name: &str, protocol: &str, number: i64) -> Option<Self> {
        let protocol = Protocol::parse(protocol)?;
        let number = port_number(number)?;
        Some(Self { name: name.to_ascii_lowercase().into(), protocol, number })
    }
}
