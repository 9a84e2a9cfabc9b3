//! Watches the API and publishes new DNS tables. Changes in a burst are collected, and only the
//! changed Services are compiled.

use std::sync::Arc;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use tokio::sync::broadcast::{Receiver, error::TryRecvError};
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheGroup, CacheSelection, Change, Client};
use xebec_model::dns_settings::{
    DnsEntryError, FORWARDERS, NAMES, is_dns_service, parse_forwarders, parse_names,
};
use xebec_service_routes::dns::{ClusterZone, DnsService, DnsSlice, DnsTable, ZoneSettings};

use crate::resolver::Resolver;

/// The part of an object that is kept in memory, typically 1% of its size.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct WatchedObject {
    namespace: Box<str>,
    name: Box<str>,
    part: ObjectData,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum ObjectData {
    Namespace,
    Service(Arc<DnsService>),
    Slice(Option<Arc<DnsSlice>>),
    /// The Service of these servers.
    OwnService(Arc<DnsService>, Arc<OwnSettings>),
}

/// The text of the annotations.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct OwnSettings {
    names: String,
    forwarders: String,
}

/// Extracts the part of an object that DNS needs.
type ExtractFn = fn(Object) -> WatchedObject;

/// The watched resources, by group and plural.
const WATCHED_RESOURCES: [(&str, &str, ExtractFn); 3] = [
    ("", "namespaces", |object| watched_object(&object, ObjectData::Namespace)),
    ("", "services", |object| watched_object(&object, service_data(&object))),
    ("discovery.k8s.io", "endpointslices", |object| {
        watched_object(&object, ObjectData::Slice(DnsSlice::from_object(&object).map(Arc::new)))
    }),
];

fn service_data(object: &Object) -> ObjectData {
    let service = Arc::new(DnsService::from_object(object));
    if !is_dns_service(object.namespace(), object.name()) {
        return ObjectData::Service(service);
    }
    let [names, forwarders] =
        [NAMES, FORWARDERS].map(|key| object.annotation(key).unwrap_or_default().to_owned());
    ObjectData::OwnService(service, Arc::new(OwnSettings { names, forwarders }))
}

fn watched_object(object: &Object, part: ObjectData) -> WatchedObject {
    WatchedObject { namespace: object.namespace().into(), name: object.name().into(), part }
}

/// The watch on one resource.
struct ResourceWatch {
    cache: Arc<Cache<WatchedObject>>,
    changes: Receiver<Change<WatchedObject>>,
}

/// The zone and the watches that update it.
pub(crate) struct ZoneWatcher {
    zone: ClusterZone,
    caches: CacheGroup,
    watches: Vec<ResourceWatch>,
    settings: ZoneSettings,
    /// `None` while the zone has not got them.
    published: Option<Arc<OwnSettings>>,
}

impl ZoneWatcher {
    /// Starts the watches.
    pub(crate) fn start(client: &Client, mut caches: CacheGroup, settings: ZoneSettings) -> Self {
        let watches = WATCHED_RESOURCES.map(|(group, plural, extract)| {
            let selection = CacheSelection::all((group, plural));
            let cache = caches.start_with(client, selection, extract);
            ResourceWatch { changes: cache.changes(), cache }
        });
        Self {
            zone: ClusterZone::new(settings.clone()),
            caches,
            watches: watches.into(),
            settings,
            published: None,
        }
    }

    /// Waits for the first complete table. Returns `None` if `stop` fires first.
    pub(crate) async fn first_table(&mut self, stop: &CancellationToken) -> Option<DnsTable> {
        if !self.caches.synced(stop).await {
            return None;
        }
        self.rebuild();
        Some(self.zone.publish(serial_now()))
    }

    /// Publishes every change to the resolver until `stop`.
    pub(crate) async fn run(mut self, resolver: &Resolver, stop: &CancellationToken) {
        while self.caches.changed(stop).await {
            self.apply_pending_changes();
            self.publish(resolver);
        }
        self.caches.stop().await;
    }

    /// Gives the resolver the current table and forwarders. Invalid settings, which an earlier release may have
    /// stored, count as none.
    pub(crate) fn publish(&mut self, resolver: &Resolver) {
        let own =
            self.watches.iter().find_map(|watch| match &watch.cache.get("kube-system", "kube-dns")?.part {
                ObjectData::OwnService(_, own) => Some(Arc::clone(own)),
                _ => None,
            });
        let own = own.unwrap_or_default();
        if self.published.as_ref() != Some(&own) {
            let warn = |error: &DnsEntryError| tracing::warn!(%error, "ignoring an annotation of the Service kube-dns");
            let names = parse_names(&own.names).inspect_err(warn).unwrap_or_default();
            let forwarders = parse_forwarders(&own.forwarders).inspect_err(warn).unwrap_or_default();
            self.zone.set_own_names(names, &Vec::from_iter(forwarders.keys().map(String::as_str)));
            resolver.forwarder.set_zones(forwarders);
            self.published = Some(own);
        }
        resolver.set_table(self.zone.publish(serial_now()));
    }

    /// Applies all changes that have arrived.
    fn apply_pending_changes(&mut self) {
        let mut lagged = false;
        for watch in &mut self.watches {
            loop {
                match watch.changes.try_recv() {
                    Ok(change) => apply_change(&mut self.zone, &change),
                    Err(TryRecvError::Lagged(_)) => lagged = true,
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
        }
        if lagged {
            self.rebuild();
        }
    }

    /// Rebuilds the zone from the caches: after the first list, and when the channel dropped
    /// changes.
    fn rebuild(&mut self) {
        self.zone = ClusterZone::new(self.settings.clone());
        self.published = None;
        for watch in &mut self.watches {
            // Changes before this point are in the list that is read next.
            watch.changes = watch.changes.resubscribe();
            for object in watch.cache.list() {
                apply_change(&mut self.zone, &Change::Applied(object));
            }
        }
    }
}

fn apply_change(zone: &mut ClusterZone, change: &Change<WatchedObject>) {
    let (object, exists) = match change {
        Change::Applied(object) => (object, true),
        Change::Deleted(object) => (object, false),
    };
    let namespace = &object.namespace;
    let name = &object.name;
    match &object.part {
        ObjectData::Namespace => zone.set_namespace(name, exists),
        ObjectData::Service(service) | ObjectData::OwnService(service, _) => {
            zone.set_service(namespace, name, exists.then(|| Arc::clone(service)))
        }
        ObjectData::Slice(slice) if exists => zone.set_slice(namespace, name, slice.clone()),
        ObjectData::Slice(_) => zone.set_slice(namespace, name, None),
    }
}

/// The serial number is the time, so that servers with the same records have about the same number.
#[allow(clippy::disallowed_methods, reason = "the SOA serial is a timestamp and affects no decision")]
fn serial_now() -> u32 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u32::try_from(since.as_secs()).unwrap_or(u32::MAX)
}
