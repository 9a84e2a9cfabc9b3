//! The immutable table of all DNS records of the cluster, and its lookup. A clone is cheap and
//! independent of later changes.

use std::net::IpAddr;
use std::sync::Arc;

use imbl::{HashMap, HashSet, OrdSet};

use super::name::{Labels, Name};
use super::own_names::OwnNames;
use super::records::{Addresses, Protocol, ServiceRecords, SrvTarget};
use super::reverse::{self, ReverseZone};

/// More names of one address than fit into a message.
const MAX_NAMES_PER_ADDRESS: usize = 4096;
/// The TXT record of `dns-version`.
pub const SCHEMA_VERSION: &str = "1.1.0";

/// The record type of a query. `Other` covers all types that the cluster has no records of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordType {
    /// IPv4 addresses.
    A,
    /// IPv6 addresses.
    Aaaa,
    /// Ports of a service.
    Srv,
    /// The name of an address.
    Ptr,
    /// Text.
    Txt,
    /// The start of authority of a zone.
    Soa,
    /// The name servers of a zone.
    Ns,
    /// An alias.
    Cname,
    /// All types.
    Any,
    /// Any type that has no records here.
    Other,
}

impl RecordType {
    /// Converts from the type's number (IANA, DNS parameters).
    #[must_use]
    pub fn from_number(number: u16) -> Self {
        match number {
            1 => Self::A,
            2 => Self::Ns,
            5 => Self::Cname,
            6 => Self::Soa,
            12 => Self::Ptr,
            16 => Self::Txt,
            28 => Self::Aaaa,
            33 => Self::Srv,
            255 => Self::Any,
            _ => Self::Other,
        }
    }
}

/// The address family of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressFamily {
    /// A.
    V4,
    /// AAAA.
    V6,
    /// Both.
    Any,
}

/// The result of a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LookupResult<'a> {
    /// The name is outside the cluster's zones.
    OutsideZones,
    /// These records exist.
    Found(Records<'a>),
    /// The name is an alias of this one.
    Alias(&'a Name),
    /// The name exists in this zone, but has no records of this type.
    NoData(&'a Name),
    /// The name does not exist in this zone (NXDOMAIN).
    NoSuchName(&'a Name),
}

/// The records of one name and type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Records<'a> {
    /// Addresses of a Service or endpoint.
    Addresses(&'a Addresses, AddressFamily),
    /// The address that a pod's name encodes.
    Address(IpAddr),
    /// A named port, or all ports of a Service or an endpoint.
    Srv {
        /// The Service with the port.
        service: &'a ServiceRecords,
        /// The records, sorted by host.
        targets: &'a [SrvTarget],
        /// The position of the Service's name within the queried name.
        service_at: usize,
    },
    /// The names of an address.
    Names(Vec<&'a Name>),
    /// The version of the specification.
    Version,
    /// The start of authority of this zone.
    Soa(&'a Name),
    /// The name server.
    Ns,
}

/// All DNS records of the cluster.
#[derive(Clone, Debug)]
pub struct DnsTable {
    pub(super) zone: Name,
    /// The name of the cluster's DNS servers.
    pub(super) server: Name,
    pub(super) reverse_zones: Arc<[ReverseZone]>,
    /// Services by the labels `service.namespace` in wire form.
    pub(super) services: HashMap<Box<[u8]>, Arc<ServiceRecords>>,
    /// Namespaces by their label in wire form.
    pub(super) namespaces: HashSet<Box<[u8]>>,
    /// The PTR records. Any number of Services may name one address, and each changes only its own.
    pub(super) pointers: OrdSet<(IpAddr, Name)>,
    pub(super) own_names: Arc<OwnNames>,
    pub(super) serial: u32,
}

impl DnsTable {
    /// Looks up the records of `kind` for `name`, which is fully qualified, in lower case and in
    /// wire form.
    #[must_use]
    pub fn lookup(&self, name: &[u8], kind: RecordType) -> LookupResult<'_> {
        let labels = Labels::parse(name);
        if let Some(prefix_labels) = labels.count_before(&self.zone) {
            return self.lookup_cluster_name(&labels, prefix_labels, kind);
        }
        if let Some(own) = self.own_names.lookup(name, &labels, kind) {
            return own;
        }
        if labels.count() >= 2 && labels.get(labels.count() - 1) == b"arpa" {
            return self.lookup_reverse_name(&labels, kind);
        }
        LookupResult::OutsideZones
    }

    /// The name that a program has looked up in vain, if a failed query for `name` shows that.
    ///
    /// A resolver tries a name with each search domain, and most of those queries fail although the look-up succeeds.
    /// So a name of the cluster's zone proves nothing, unless it ends with the zone twice. Then the zone was the search
    /// domain, and the program has asked for the rest.
    #[must_use]
    pub fn failed_lookup(&self, name: &[u8]) -> Option<Name> {
        let labels = Labels::parse(name);
        let Some(prefix_labels) = labels.count_before(&self.zone) else {
            return Name::from_labels(labels.iter());
        };
        let zone = labels.range(prefix_labels, labels.count());
        if !labels.range(0, prefix_labels).ends_with(zone) {
            return None;
        }
        let asked = Name::from_labels(labels.iter().take(prefix_labels))?;
        matches!(self.lookup(asked.wire(), RecordType::A), LookupResult::NoSuchName(_)).then_some(asked)
    }

    /// The serial number in SOA records.
    #[must_use]
    pub fn serial(&self) -> u32 {
        self.serial
    }

    /// The name of the DNS servers.
    #[must_use]
    pub fn server(&self) -> &Name {
        &self.server
    }

    /// Looks up a name in the cluster's domain that has `prefix_labels` labels in front of the domain.
    fn lookup_cluster_name(
        &self,
        labels: &Labels<'_>,
        prefix_labels: usize,
        kind: RecordType,
    ) -> LookupResult<'_> {
        let Some(last) = prefix_labels.checked_sub(1) else { return self.lookup_apex(&self.zone, kind) };
        match (labels.get(last), prefix_labels) {
            (b"dns-version", 1) => match kind {
                RecordType::Txt | RecordType::Any => LookupResult::Found(Records::Version),
                _ => LookupResult::NoData(&self.zone),
            },
            (b"svc" | b"pod", 1) => LookupResult::NoData(&self.zone),
            (b"svc" | b"pod", 2) if self.has_namespace(labels, last) => LookupResult::NoData(&self.zone),
            (b"pod", 3) if self.has_namespace(labels, last) => self.lookup_pod(labels.get(0), kind),
            (b"svc", 3..=5) => self.lookup_service(labels, prefix_labels, kind),
            _ => LookupResult::NoSuchName(&self.zone),
        }
    }

    fn lookup_apex<'a>(&'a self, zone: &'a Name, kind: RecordType) -> LookupResult<'a> {
        match kind {
            RecordType::Soa | RecordType::Any => LookupResult::Found(Records::Soa(zone)),
            RecordType::Ns => LookupResult::Found(Records::Ns),
            _ => LookupResult::NoData(zone),
        }
    }

    fn has_namespace(&self, labels: &Labels<'_>, last: usize) -> bool {
        self.namespaces.contains(labels.range(last - 1, last))
    }

    /// By the specification, every address counts as a pod's.
    fn lookup_pod(&self, label: &[u8], kind: RecordType) -> LookupResult<'_> {
        match (reverse::parse_dashed(label), kind) {
            (None, _) => LookupResult::NoSuchName(&self.zone),
            (Some(address @ IpAddr::V4(_)), RecordType::A | RecordType::Any)
            | (Some(address @ IpAddr::V6(_)), RecordType::Aaaa | RecordType::Any) => {
                LookupResult::Found(Records::Address(address))
            }
            (Some(_), _) => LookupResult::NoData(&self.zone),
        }
    }

    fn lookup_service<'a>(
        &'a self,
        labels: &Labels<'_>,
        prefix_labels: usize,
        kind: RecordType,
    ) -> LookupResult<'a> {
        let at = prefix_labels - 3;
        let Some(service) = self.services.get(labels.range(at, at + 2)) else {
            return LookupResult::NoSuchName(&self.zone);
        };
        let srv_records = |targets: &'a [SrvTarget]| match targets {
            [] => LookupResult::NoData(&self.zone),
            _ => LookupResult::Found(Records::Srv { service, targets, service_at: labels.start(at) }),
        };
        let is_srv = matches!(kind, RecordType::Srv);
        match (&**service, at) {
            (ServiceRecords::Alias(name), 0) => LookupResult::Alias(name),
            (ServiceRecords::Hosted { all_targets, .. }, 0) if is_srv => srv_records(all_targets),
            (ServiceRecords::Hosted { addresses, .. }, 0) => select_addresses(&self.zone, addresses, kind),
            (_, 1) => match service.host(labels.get(0)) {
                Some(host) if is_srv => srv_records(service.targets_of_host(&host.label)),
                Some(host) => select_addresses(&self.zone, &host.addresses, kind),
                None if Protocol::from_label(labels.get(0))
                    .is_some_and(|protocol| service.has_protocol(protocol)) =>
                {
                    LookupResult::NoData(&self.zone)
                }
                None => LookupResult::NoSuchName(&self.zone),
            },
            _ => {
                let protocol = Protocol::from_label(labels.get(1));
                let port = protocol.and_then(|protocol| service.port(labels.get(0), protocol));
                match (port, kind) {
                    (None, _) => LookupResult::NoSuchName(&self.zone),
                    (Some(port), RecordType::Srv | RecordType::Any) => srv_records(&port.targets),
                    (Some(_), _) => LookupResult::NoData(&self.zone),
                }
            }
        }
    }

    /// Looks up a reverse name. Names outside the cluster's networks belong to other servers.
    fn lookup_reverse_name(&self, labels: &Labels<'_>, kind: RecordType) -> LookupResult<'_> {
        let address = reverse::parse_reverse_name(labels);
        let names = address.map(|address| self.names_of(address)).unwrap_or_default();
        let zone = || {
            let is_own_zone = |reverse_zone: &&ReverseZone| match address {
                Some(address) => reverse_zone.contains(address),
                None => labels.count_before(&reverse_zone.name).is_some(),
            };
            self.reverse_zones.iter().find(is_own_zone).map(|reverse_zone| &reverse_zone.name)
        };
        let has_names = !names.is_empty();
        match kind {
            RecordType::Ptr | RecordType::Any if has_names => LookupResult::Found(Records::Names(names)),
            _ => match zone() {
                None => LookupResult::OutsideZones,
                Some(zone) if labels.count_before(zone) == Some(0) => self.lookup_apex(zone, kind),
                Some(zone) if has_names || address.is_none() => LookupResult::NoData(zone),
                Some(zone) => LookupResult::NoSuchName(zone),
            },
        }
    }

    fn names_of(&self, address: IpAddr) -> Vec<&Name> {
        let pointers =
            self.pointers.range((address, Name::root())..).take_while(|(other, _)| *other == address);
        pointers.map(|(_, name)| name).take(MAX_NAMES_PER_ADDRESS).collect()
    }
}

pub(super) fn select_addresses<'a>(
    zone: &'a Name,
    addresses: &'a Addresses,
    kind: RecordType,
) -> LookupResult<'a> {
    let (family, has_records) = match kind {
        RecordType::A => (AddressFamily::V4, !addresses.v4.is_empty()),
        RecordType::Aaaa => (AddressFamily::V6, !addresses.v6.is_empty()),
        RecordType::Any => (AddressFamily::Any, true),
        _ => return LookupResult::NoData(zone),
    };
    if has_records {
        LookupResult::Found(Records::Addresses(addresses, family))
    } else {
        LookupResult::NoData(zone)
    }
}
