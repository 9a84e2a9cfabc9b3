//! The mutable state of the cluster's DNS zone. It takes changes of Services, slices and
//! namespaces, and compiles only the changed Services when the next table is published.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::Ipv4Net;

use super::dns_table::DnsTable;
use super::name::{Name, push_label};
use super::records::ServiceRecords;
use super::reverse::ReverseZone;
use super::service::DnsService;
use super::slice::DnsSlice;

/// The constant parameters of the zone.
#[derive(Clone, Debug)]
pub struct ZoneSettings {
    /// The domain, such as `cluster.local`.
    pub domain: Name,
    /// The name of the DNS servers, such as `kube-dns.kube-system.svc.cluster.local`.
    pub server: Name,
    /// The networks of Services and pods. Unknown addresses in them have no name.
    pub networks: Vec<Ipv4Net>,
}

/// The labels `service.namespace` in wire form.
type ServiceKey = Box<[u8]>;

/// What is known about one Service.
#[derive(Debug, Default)]
struct ServiceSources {
    service: Option<Arc<DnsService>>,
    /// Slices by name. There are few, so the list is searched.
    slices: Vec<(Box<str>, Arc<DnsSlice>)>,
}

/// The cluster's zone.
#[derive(Debug)]
pub struct ClusterZone {
    table: DnsTable,
    sources: BTreeMap<ServiceKey, ServiceSources>,
    /// The Service of each slice, by the slice's namespace and name.
    services_by_slice: BTreeMap<Box<str>, ServiceKey>,
    changed: BTreeSet<ServiceKey>,
}

impl ClusterZone {
    /// Creates an empty zone.
    #[must_use]
    pub fn new(settings: ZoneSettings) -> Self {
        let ZoneSettings { domain, server, networks } = settings;
        let table = DnsTable {
            zone: domain,
            server,
            reverse_zones: networks.into_iter().map(ReverseZone::for_network).collect(),
            services: imbl::HashMap::default(),
            namespaces: imbl::HashSet::default(),
            pointers: imbl::HashMap::default(),
            serial: 0,
        };
        Self { table, sources: BTreeMap::new(), services_by_slice: BTreeMap::new(), changed: BTreeSet::new() }
    }

    /// Sets a Service, or deletes it with `None`. Names that DNS cannot carry are ignored, also in
    /// the functions below.
    pub fn set_service(&mut self, namespace: &str, name: &str, service: Option<Arc<DnsService>>) {
        let Some(key) = service_key(namespace, name) else { return };
        if service.is_some() || self.sources.contains_key(&key) {
            self.sources.entry(key.clone()).or_default().service = service;
            self.changed.insert(key);
        }
    }

    /// Sets an EndpointSlice, or deletes it with `None`. A slice that belongs to no Service counts
    /// as deleted.
    pub fn set_slice(&mut self, namespace: &str, name: &str, slice: Option<Arc<DnsSlice>>) {
        let slice_key: Box<str> = format!("{namespace}/{name}").into();
        let key = slice.as_ref().and_then(|slice| service_key(namespace, &slice.service));
        if let Some(previous) = self.services_by_slice.remove(&slice_key)
            && let Some(sources) = self.sources.get_mut(&previous)
        {
            sources.slices.retain(|(other, _)| **other != *name);
            self.changed.insert(previous);
        }
        if let (Some(slice), Some(key)) = (slice, key) {
            self.sources.entry(key.clone()).or_default().slices.push((name.into(), slice));
            self.changed.insert(key.clone());
            self.services_by_slice.insert(slice_key, key);
        }
    }

    /// Adds or removes a namespace.
    pub fn set_namespace(&mut self, name: &str, exists: bool) {
        let mut label = Vec::new();
        if push_label(&mut label, name.as_bytes()).is_none() {
            return;
        }
        if exists {
            self.table.namespaces.insert(label.into());
        } else {
            self.table.namespaces.remove(&label[..]);
        }
    }

    /// Publishes a table with all changes so far. `serial` is used in SOA records only.
    pub fn publish(&mut self, serial: u32) -> DnsTable {
        for key in std::mem::take(&mut self.changed) {
            self.compile(&key);
        }
        self.table.serial = serial;
        self.table.clone()
    }

    fn compile(&mut self, key: &ServiceKey) {
        let sources = self.sources.get(key);
        let records = sources.and_then(|sources| {
            ServiceRecords::compile(sources.service.as_deref()?, &sources.slices).map(Arc::new)
        });
        if sources.is_some_and(|sources| sources.service.is_none() && sources.slices.is_empty()) {
            self.sources.remove(key);
        }
        let previous = self.table.services.get(key).cloned();
        if previous == records {
            return;
        }
        // This fails only for a name that is too long for a message, which takes a very long key.
        if let Some(name) = self.name(key) {
            let old: BTreeSet<IpAddr> = addresses(previous.as_deref());
            old.iter().for_each(|address| self.remove_pointer(*address, &name));
            for (address, label) in records.iter().flat_map(|records| records.pointers()) {
                self.add_pointer(address, label, &name);
            }
        }
        match records {
            Some(records) => drop(self.table.services.insert(key.clone(), records)),
            None => drop(self.table.services.remove(key)),
        }
    }

    /// The fully qualified name of a Service.
    fn name(&self, key: &ServiceKey) -> Option<Name> {
        let prefix = [key, &b"\x03svc"[..]].concat();
        self.table.zone.prepend_labels(&prefix)
    }

    fn add_pointer(&mut self, address: IpAddr, label: Option<&[u8]>, service: &Name) {
        let mut prefix = Vec::new();
        let label = label.map_or(Some(()), |label| push_label(&mut prefix, label));
        let Some(name) = label.and_then(|()| service.prepend_labels(&prefix)) else { return };
        let existing = self.table.pointers.get(&address).map(|names| &**names).unwrap_or_default();
        let mut names: BTreeSet<Name> = existing.iter().cloned().collect();
        names.insert(name);
        self.table.pointers.insert(address, names.into_iter().collect());
    }

    /// Removes the names that an address has through one Service.
    fn remove_pointer(&mut self, address: IpAddr, service: &Name) {
        let Some(names) = self.table.pointers.get(&address) else { return };
        let is_other_name = |name: &&Name| !is_name_of(name, service);
        let remaining: Arc<[Name]> = names.iter().filter(is_other_name).cloned().collect();
        if remaining.is_empty() {
            self.table.pointers.remove(&address);
        } else {
            self.table.pointers.insert(address, remaining);
        }
    }
}

/// Whether a name is a Service's own, or one label below it.
fn is_name_of(name: &Name, service: &Name) -> bool {
    let first = name.wire().first().map_or(0, |length| usize::from(*length));
    name == service || name.wire().get(1 + first..) == Some(service.wire())
}

fn addresses(records: Option<&ServiceRecords>) -> BTreeSet<IpAddr> {
    let pointers = records.map(ServiceRecords::pointers).unwrap_or_default();
    pointers.into_iter().map(|(address, _)| address).collect()
}

fn service_key(namespace: &str, name: &str) -> Option<ServiceKey> {
    let mut key = Vec::with_capacity(namespace.len() + name.len() + 2);
    push_label(&mut key, name.as_bytes())?;
    push_label(&mut key, namespace.as_bytes())?;
    Some(key.into())
}
