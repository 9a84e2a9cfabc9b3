//! The facts for an explanation: API objects, container logs and the counts of traffic at one point in time.
//!
//! A kind is unknown if the user may not read it. In that case, a missing object does not mean that
//! it does not exist.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use jiff::tz::TimeZone;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_history::answers::ObjectChange;
use xebec_model::event::{self, involved_object};
use xebec_model::pod;
use xebec_network_policy::NetworkPolicy;
use xebec_service_routes::ServiceCatalog;
use xebec_traffic::{TrafficReport, Workload};

use super::event_time;
use super::indexed_objects::{IndexKey, IndexedObjects};

/// Identifies the log of one container run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogKey {
    /// The namespace of the pod.
    pub namespace: String,
    /// The name of the pod.
    pub pod: String,
    /// The uid of the pod, since another pod may have the same name.
    pub uid: String,
    /// The name of the container.
    pub container: String,
    /// Whether to read the log of the previous run.
    pub previous: bool,
    /// Only the lines of this many last seconds.
    pub since_seconds: Option<u32>,
}

/// A port of a pod.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodPort {
    /// The namespace of the pod.
    pub namespace: String,
    /// The name of the pod.
    pub pod: String,
    /// The pod's address, with the port.
    pub address: SocketAddr,
}

/// The known objects and logs.
#[derive(Clone, Default)]
pub struct ClusterFacts {
    /// Unix seconds.
    pub(crate) now: i64,
    /// The namespace that commands use without `-n`, if it is known.
    default_namespace: Option<String>,
    objects: Arc<BTreeMap<&'static str, Arc<IndexedObjects>>>,
    /// By the name of their definition, since custom kinds of different groups may share a name.
    custom_objects: Arc<BTreeMap<String, Vec<Object>>>,
    logs: Arc<BTreeMap<LogKey, Vec<String>>>,
    /// The ConfigMap [`crate::HOST_OWNERS`], or an empty object.
    pub host_owners: Arc<Object>,
    /// The recent changes, the newest first.
    pub changes: Arc<[ObjectChange]>,
    /// The zone of the times in an explanation, unless it is UTC.
    pub time_zone: Option<TimeZone>,
    /// Those of the [`crate::outside_names`] that do not exist.
    pub unresolved_names: BTreeSet<String>,
    /// What the nodes have counted in the last [`crate::TRAFFIC_SECONDS`], and where the pods listen.
    pub traffic: Option<Arc<TrafficReport>>,
    /// Those of the [`crate::ports_to_greet`] that speak TLS.
    pub tls_ports: BTreeSet<PodPort>,
    /// Whether the policies of all namespaces and of the cluster are known.
    pub has_all_policies: bool,
    /// Built when somebody asks for it.
    service_catalog: Arc<OnceLock<ServiceCatalog>>,
    /// Built when somebody asks for them.
    policies: Arc<OnceLock<Vec<NetworkPolicy>>>,
    /// The uids of objects that were already visited while following causes.
    visited: Vec<String>,
}

impl ClusterFacts {
    /// Creates facts without objects.
    pub fn new(now: i64, default_namespace: Option<String>) -> Self {
        Self { now, default_namespace, ..Self::default() }
    }

    /// Sets all objects of a kind, and replaces previous ones.
    pub fn set_objects(&mut self, kind: &'static str, objects: Vec<Object>) {
        self.share_objects(kind, objects.into_iter().map(Arc::new).collect());
    }

    /// Like [`Self::set_objects`], for objects that a cache holds too.
    pub fn share_objects(&mut self, kind: &'static str, objects: Vec<Arc<Object>>) {
        Arc::make_mut(&mut self.objects).insert(kind, Arc::new(IndexedObjects::new(objects)));
        self.service_catalog = Arc::default();
        self.policies = Arc::default();
    }

    /// Sets all objects of a definition, such as `boats.example.com`.
    pub fn set_custom_objects(&mut self, definition: String, objects: Vec<Object>) {
        Arc::make_mut(&mut self.custom_objects).insert(definition, objects);
    }

    /// The custom objects, by the name of their definition.
    pub(crate) fn custom_objects(&self) -> &BTreeMap<String, Vec<Object>> {
        &self.custom_objects
    }

    /// Marks a kind as unknown.
    pub fn remove_kind(&mut self, kind: &str) {
        Arc::make_mut(&mut self.objects).remove(kind);
    }

    /// Adds the last lines of a container's log.
    pub fn add_log(&mut self, key: LogKey, lines: Vec<String>) {
        Arc::make_mut(&mut self.logs).insert(key, lines);
    }

    /// Formats a command that can be pasted. It has `-n` unless the namespace is the user's
    /// default.
    pub(crate) fn command(&self, namespace: &str, words: impl Display) -> String {
        if namespace.is_empty() || self.default_namespace.as_deref() == Some(namespace) {
            return format!("`xctl {words}`");
        }
        format!("`xctl {words} -n {namespace}`")
    }

    /// The same facts with `object` marked as visited. `None` if it was visited before, which
    /// prevents cycles.
    pub(crate) fn visit(&self, object: &Object) -> Option<Self> {
        if self.visited.iter().any(|uid| uid == object.uid()) {
            return None;
        }
        let mut visited_facts = self.clone();
        visited_facts.visited.push(object.uid().to_owned());
        Some(visited_facts)
    }

    /// All objects of a kind.
    pub fn objects(&self, kind: &str) -> impl Iterator<Item = &Object> {
        self.objects.get(kind).into_iter().flat_map(|it| &it.all).map(AsRef::as_ref)
    }

    /// The objects of a kind, in any namespace, that have this value.
    pub(crate) fn objects_by<'a>(
        &'a self,
        kind: &str,
        key: IndexKey,
        value: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.objects.get(kind).map(|objects| objects.find(key, value)).into_iter().flatten()
    }

    /// Whether a kind is known. Only then does a missing object not exist.
    pub(crate) fn has_kind(&self, kind: &str) -> bool {
        self.objects.contains_key(kind)
    }

    /// All objects of a kind in a namespace.
    pub(crate) fn in_namespace(&self, kind: &str, namespace: &str) -> Vec<&Object> {
        self.objects(kind).filter(|object| object.namespace() == namespace).collect()
    }

    /// Returns one object.
    pub(crate) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<&Object> {
        self.objects_by(kind, IndexKey::Name, name).find(|object| object.namespace() == namespace)
    }

    /// Whether an object certainly does not exist.
    pub(crate) fn is_missing(&self, kind: &str, namespace: &str, name: &str) -> bool {
        self.has_kind(kind) && self.find(kind, namespace, name).is_none()
    }

    /// The Services with their slices, as the proxies and the ingress see them.
    pub(crate) fn service_catalog(&self) -> &ServiceCatalog {
        self.service_catalog
            .get_or_init(|| ServiceCatalog::new(self.objects("Service"), self.objects("EndpointSlice")))
    }

    /// The NetworkPolicies and ClusterNetworkPolicies, as the nodes read them.
    pub(crate) fn policies(&self) -> &[NetworkPolicy] {
        self.policies.get_or_init(|| {
            let of_cluster =
                self.objects("ClusterNetworkPolicy").cloned().map(NetworkPolicy::from_cluster_object);
            self.objects("NetworkPolicy").map(NetworkPolicy::from_object).chain(of_cluster).collect()
        })
    }

    /// The pods of a workload that have not ended.
    pub(crate) fn pods_of(&self, workload: &Workload) -> Vec<&Object> {
        let mut pods = self.in_namespace("Pod", &workload.namespace);
        pods.retain(|pod| !pod::is_terminal(pod) && Workload::from_pod(pod) == *workload);
        pods
    }

    /// The pods in a namespace that match a selector.
    pub(crate) fn pods_matching(&self, namespace: &str, selector: &LabelSelector) -> Vec<&Object> {
        let candidates =
            selector.exact().map(|(_, value)| self.objects_by("Pod", IndexKey::LabelValue, value).collect());
        let mut pods = candidates.min_by_key(Vec::len).unwrap_or_else(|| self.in_namespace("Pod", namespace));
        pods.retain(|pod| pod.namespace() == namespace && selector.matches(pod));
        pods
    }

    /// Objects of a kind that are controlled by `owner`.
    pub(crate) fn owned(&self, kind: &str, owner: &Object) -> Vec<&Object> {
        self.objects_by(kind, IndexKey::ControllerUid, owner.uid()).collect()
    }

    /// The pods that are bound to a node.
    pub(crate) fn pods_on(&self, node: &str) -> Vec<Object> {
        self.objects_by("Pod", IndexKey::Node, node).cloned().collect()
    }

    /// The newest event of an object with this reason.
    pub(crate) fn latest_event(&self, object: &Object, reason: &str) -> Option<&Object> {
        let events = self.events(object).filter(|event| event::REASON.get(event) == reason);
        events.max_by_key(|event| event_time::last_observed_at(event))
    }

    /// The newest warning event of an object.
    pub(crate) fn latest_warning(&self, object: &Object) -> Option<&Object> {
        let warnings = self.events(object).filter(|event| event::TYPE.get(event) == "Warning");
        warnings.max_by_key(|event| event_time::last_observed_at(event))
    }

    /// The events of an object, without those of earlier objects with the same name. Agents use a
    /// node's name as its uid.
    pub(crate) fn events(&self, object: &Object) -> impl Iterator<Item = &Object> {
        self.objects_by("Event", IndexKey::EventSubject, object.name()).filter(move |event| {
            let is_same_uid = |uid: &str| uid.is_empty() || uid == object.uid() || uid == object.name();
            involved_object::KIND.get(event) == object.kind()
                && (object.namespace().is_empty()
                    || involved_object::NAMESPACE.get(event) == object.namespace())
                && is_same_uid(involved_object::UID.get(event))
        })
    }

    /// The recent changes of an object, the newest first.
    pub(crate) fn changes_of(&self, object: &Object) -> impl Iterator<Item = &ObjectChange> {
        self.changes.iter().filter(|change| {
            let target = &change.target;
            target.kind == object.kind()
                && target.namespace == object.namespace()
                && target.name == object.name()
        })
    }

    /// The last lines of a container run, if they are known.
    pub(crate) fn log(&self, key: &LogKey) -> Option<&[String]> {
        self.logs.get(key).map(Vec::as_slice)
    }
}

/// How often an event occurred.
pub(crate) fn occurrences(event: &Object) -> i64 {
    event::series::COUNT.find(event).or_else(|| event::COUNT.find(event)).unwrap_or(1)
}
