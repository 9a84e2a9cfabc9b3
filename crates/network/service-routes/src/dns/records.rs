//! The DNS records of one Service, compiled from the Service and its slices.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::name::Name;
use super::reverse::format_dashed;
use super::service::DnsService;
use super::slice::{DnsEndpoint, DnsSlice};

/// The protocol label of SRV names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Protocol {
    /// `_tcp`
    Tcp,
    /// `_udp`
    Udp,
    /// `_sctp`
    Sctp,
}

impl Protocol {
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "" | "TCP" => Some(Self::Tcp),
            "UDP" => Some(Self::Udp),
            "SCTP" => Some(Self::Sctp),
            _ => None,
        }
    }

    /// Parses a label such as `_tcp`.
    pub(super) fn from_label(label: &[u8]) -> Option<Self> {
        match label {
            b"_tcp" => Some(Self::Tcp),
            b"_udp" => Some(Self::Udp),
            b"_sctp" => Some(Self::Sctp),
            _ => None,
        }
    }
}

/// Addresses of both families, sorted and without duplicates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Addresses {
    /// For A records.
    pub v4: Box<[Ipv4Addr]>,
    /// For AAAA records.
    pub v6: Box<[Ipv6Addr]>,
}

impl Addresses {
    pub(super) fn collect(addresses: impl IntoIterator<Item = IpAddr>) -> Self {
        let mut v4 = BTreeSet::new();
        let mut v6 = BTreeSet::new();
        for address in addresses {
            match address {
                IpAddr::V4(address) => drop(v4.insert(address)),
                IpAddr::V6(address) => drop(v6.insert(address)),
            }
        }
        Self { v4: v4.into_iter().collect(), v6: v6.into_iter().collect() }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = IpAddr> + '_ {
        let v6 = self.v6.iter().map(|address| IpAddr::V6(*address));
        self.v4.iter().map(|address| IpAddr::V4(*address)).chain(v6)
    }
}

/// The records at and below a Service's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceRecords {
    /// The Service has addresses and ports.
    Hosted {
        /// The addresses of the Service's own name.
        addresses: Addresses,
        /// The named endpoints of a headless Service, sorted by label.
        hosts: Box<[EndpointHost]>,
        /// The named ports, sorted by name and protocol.
        ports: Box<[SrvPort]>,
        /// The targets of all ports, sorted and each once. Databases find their peers by them.
        all_targets: Box<[SrvTarget]>,
    },
    /// The Service's name is an alias (CNAME).
    Alias(Name),
}

/// An endpoint with a name below its Service's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointHost {
    /// The one label in front of the Service's name.
    pub(super) label: Box<[u8]>,
    pub(super) addresses: Addresses,
}

/// The SRV records of a named port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SrvPort {
    pub(super) name: Box<str>,
    pub(super) protocol: Protocol,
    pub(super) targets: Box<[SrvTarget]>,
}

/// The target of one SRV record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SrvTarget {
    /// The index of the host, or `None` for the Service itself.
    pub host: Option<u32>,
    /// The port.
    pub port: u16,
}

impl ServiceRecords {
    /// Compiles the records. Returns `None` if there are none, in which case the name does not
    /// exist.
    pub(super) fn compile(service: &DnsService, slices: &[(Box<str>, Arc<DnsSlice>)]) -> Option<Self> {
        match service {
            DnsService::Nameless => None,
            DnsService::External(name) => Some(Self::Alias(name.clone())),
            DnsService::Cluster { addresses, ports } => {
                let mut ports: Vec<SrvPort> = ports
                    .iter()
                    .map(|port| SrvPort {
                        name: port.name.clone(),
                        protocol: port.protocol,
                        targets: [SrvTarget { host: None, port: port.number }].into(),
                    })
                    .collect();
                ports.sort_by(|a, b| a.key().cmp(&b.key()));
                let addresses = Addresses::collect(addresses.iter().copied());
                Some(Self::hosted(addresses, Box::default(), ports))
            }
            DnsService::Headless { publish_not_ready } => headless_records(slices, *publish_not_ready),
        }
    }

    fn hosted(addresses: Addresses, hosts: Box<[EndpointHost]>, mut ports: Vec<SrvPort>) -> Self {
        let all_targets = BTreeSet::from_iter(ports.iter().flat_map(|port| port.targets.iter().copied()));
        ports.retain(|port| !port.name.is_empty());
        Self::Hosted { addresses, hosts, ports: ports.into(), all_targets: all_targets.into_iter().collect() }
    }

    /// The targets of all ports of the host with this label.
    pub(super) fn targets_of_host(&self, label: &[u8]) -> &[SrvTarget] {
        let Self::Hosted { all_targets, .. } = self else { return &[] };
        let label_of = |target: &SrvTarget| self.target(*target).and_then(|(label, _)| label);
        let start = all_targets.partition_point(|target| label_of(target) < Some(label));
        let end = all_targets.partition_point(|target| label_of(target) <= Some(label));
        &all_targets[start..end]
    }

    /// The host with this label.
    pub(super) fn host(&self, label: &[u8]) -> Option<&EndpointHost> {
        let Self::Hosted { hosts, .. } = self else { return None };
        let index = hosts.binary_search_by(|host| (*host.label).cmp(label)).ok()?;
        hosts.get(index)
    }

    /// The port for a query of `_name._protocol`.
    pub(super) fn port(&self, name: &[u8], protocol: Protocol) -> Option<&SrvPort> {
        let Self::Hosted { ports, .. } = self else { return None };
        let name = name.strip_prefix(b"_")?;
        ports.get(
            ports
                .binary_search_by_key(&(name, protocol), |port| (port.name.as_bytes(), port.protocol))
                .ok()?,
        )
    }

    /// Whether any port has this protocol. If so, the name `_protocol` exists without records.
    pub(super) fn has_protocol(&self, protocol: Protocol) -> bool {
        matches!(self, Self::Hosted { ports, .. } if ports.iter().any(|port| port.protocol == protocol))
    }

    /// The label and addresses of a target.
    #[must_use]
    pub fn target(&self, target: SrvTarget) -> Option<(Option<&[u8]>, &Addresses)> {
        let Self::Hosted { addresses, hosts, .. } = self else { return None };
        let Some(index) = target.host else { return Some((None, addresses)) };
        let host = hosts.get(usize::try_from(index).ok()?)?;
        Some((Some(&host.label), &host.addresses))
    }

    /// All addresses with PTR records, and the label in front of the Service's name, if any.
    pub(super) fn pointers(&self) -> Vec<(IpAddr, Option<&[u8]>)> {
        let Self::Hosted { addresses, hosts, .. } = self else { return Vec::new() };
        if hosts.is_empty() {
            return addresses.iter().map(|address| (address, None)).collect();
        }
        let labeled = hosts
            .iter()
            .flat_map(|host| host.addresses.iter().map(move |address| (address, Some(&*host.label))));
        labeled.collect()
    }
}

impl SrvPort {
    fn key(&self) -> (&str, Protocol) {
        (&self.name, self.protocol)
    }
}

/// The records of a headless Service. Without published endpoints its name does not exist.
fn headless_records(slices: &[(Box<str>, Arc<DnsSlice>)], publish_not_ready: bool) -> Option<ServiceRecords> {
    let is_published = |endpoint: &&DnsEndpoint| endpoint.ready || publish_not_ready;
    let mut by_label: BTreeMap<Box<[u8]>, Vec<IpAddr>> = BTreeMap::new();
    for endpoint in slices.iter().flat_map(|(_, slice)| &slice.endpoints).filter(is_published) {
        for (label, address) in labeled_addresses(endpoint) {
            by_label.entry(label).or_default().push(address);
        }
    }
    let host_indices: BTreeMap<&[u8], u32> = by_label.keys().map(|label| &**label).zip(0..).collect();
    let mut ports: BTreeMap<(&str, Protocol), BTreeSet<SrvTarget>> = BTreeMap::new();
    for (_, slice) in slices {
        for port in &slice.ports {
            let targets = ports.entry((&*port.name, port.protocol)).or_default();
            for (label, _) in slice.endpoints.iter().filter(is_published).flat_map(labeled_addresses) {
                targets.insert(SrvTarget { host: host_indices.get(&*label).copied(), port: port.number });
            }
        }
    }
    let ports = ports.into_iter().filter(|(_, targets)| !targets.is_empty());
    let ports = ports.map(|((name, protocol), targets)| SrvPort {
        name: name.into(),
        protocol,
        targets: targets.into_iter().collect(),
    });
    let ports = ports.collect();
    let addresses = Addresses::collect(by_label.values().flatten().copied());
    let hosts =
        by_label.into_iter().map(|(label, all)| EndpointHost { label, addresses: Addresses::collect(all) });
    let hosts: Box<[EndpointHost]> = hosts.collect();
    (!hosts.is_empty()).then(|| ServiceRecords::hosted(addresses, hosts, ports))
}

/// The label of each address of an endpoint: its hostname, or the address with dashes.
fn labeled_addresses(endpoint: &DnsEndpoint) -> impl Iterator<Item = (Box<[u8]>, IpAddr)> + '_ {
    endpoint.addresses.iter().map(|address| {
        let label = endpoint.hostname.as_deref().map_or_else(|| format_dashed(*address), str::to_owned);
        (label.into_bytes().into(), *address)
    })
}
