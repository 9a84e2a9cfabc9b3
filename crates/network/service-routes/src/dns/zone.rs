//! The mutable state of the cluster's DNS zone. It takes changes of Services, slices and
//! namespaces, and compiles only the changed Services when the next table is published.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;
use xebec_model::dns_settings::NameTarget;

use super::dns_table::DnsTable;
use super::headless_budget::{HeadlessBudget, ServiceKey};
use super::name::{Name, push_label};
use super::own_names::OwnNames;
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
    pub networks: Vec<IpNet>,
}

/// What is known about one Service.
#[derive(Debug, Default)]
struct ServiceSources {
    service: Option<Arc<DnsService>>,
    /// Slices by name. There are few, so the list is searched.
    slices: Vec<(Box<str>, Arc<DnsSlice>)>,
}

impl ServiceSources {
    fn headless_routes(&self) -> usize {
        let is_headless = matches!(self.service.as_deref(), Some(DnsService::Headless { .. }));
        if is_headless { self.slices.iter().map(|(_, slice)| slice.routes).sum() } else { 0 }
    }
}

/// The cluster's zone.
#[derive(Debug)]
pub struct ClusterZone {
    table: DnsTable,
    sources: BTreeMap<ServiceKey, ServiceSources>,
    /// The Service of each slice, by the slice's namespace and name.
    services_by_slice: BTreeMap<Box<str>, ServiceKey>,
    changed: BTreeSet<ServiceKey>,
    budget: HeadlessBudget,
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
            pointers: imbl::OrdSet::default(),
            own_names: Arc::default(),
            serial: 0,
        };
        Self {
            table,
            sources: BTreeMap::new(),
            services_by_slice: BTreeMap::new(),
            changed: BTreeSet::new(),
            budget: HeadlessBudget::default(),
        }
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

    /// Replaces the administrator's own names, and the zones at which their wildcards end.
    pub fn set_own_names(&mut self, names: BTreeMap<String, NameTarget>, forwarded_zones: &[&str]) {
        self.table.own_names = Arc::new(OwnNames::new(names, forwarded_zones));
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
        for key in &self.changed {
            self.budget.set(key, self.sources.get(key).map_or(0, ServiceSources::headless_routes));
        }
        self.changed.extend(self.budget.settle());
        for key in std::mem::take(&mut self.changed) {
            self.compile(&key);
        }
        self.table.serial = serial;
        self.table.clone()
    }

    fn compile(&mut self, key: &ServiceKey) {
        let sources = self.sources.get(key);
        let records = sources.and_then(|sources| {
            if self.budget.is_left_out(key) {
                return None;
            }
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
            for pointer in pointers(previous.as_deref(), &name) {
                self.table.pointers.remove(&pointer);
            }
            self.table.pointers.extend(pointers(records.as_deref(), &name));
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
}

/// The PTR records of the Service with this name.
fn pointers<'a>(
    records: Option<&'a ServiceRecords>,
    service: &'a Name,
) -> impl Iterator<Item = (IpAddr, Name)> + 'a {
    records.into_iter().flat_map(ServiceRecords::pointers).filter_map(|(address, label)| {
        let mut prefix = Vec::new();
        label.map_or(Some(()), |label| push_label(&mut prefix, label))?;
        Some((address, service.prepend_labels(&prefix)?))
    })
}

fn service_key(namespace: &str, name: &str) -> Option<ServiceKey> {
    let mut key = Vec::with_capacity(namespace.len() + name.len() + 2);
    push_label(&mut key, name.as_bytes())?;
    push_label(&mut key, namespace.as_bytes())?;
    Some(key.into())
}
