//! A simulated cluster for tests. It applies plans as the API server would, and simulates a
//! scheduler and kubelets. The clock only advances when a test advances it.

mod api;
mod kubelet;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
use xebec_api::time::rfc3339;
use xebec_api::well_known::SERVICE_NAME;
use xebec_kinds::custom::{CustomKind, DEFINITIONS};
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_kinds::resource::Resource;

use crate::autoscaler::AutoscalerMemory;
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{ENDPOINT_SLICES, PODS, SERVICES};
use crate::storage_link::StorageLink;
use crate::view::{ClusterSettings, ClusterView};

type ObjectId = (String, String, String);

/// A simulated cluster.
pub(crate) struct TestCluster {
    pub(crate) objects: BTreeMap<ObjectId, Object>,
    revision: u64,
    pub(crate) now: Timestamp,
    pub(crate) listening_since: Timestamp,
    pub(crate) running_since: Timestamp,
    pub(crate) last_heartbeats: BTreeMap<String, Timestamp>,
    pub(crate) settings: ClusterSettings,
    pub(crate) masters: Vec<String>,
    pub(crate) aggregated_content: Option<RemainingContent>,
    pub(crate) autoscalers: BTreeMap<ObjectKey, AutoscalerMemory>,
    /// If set, creates and scales fail with this message.
    pub(crate) create_error: Option<String>,
    rejections: BTreeMap<ObjectKey, String>,
    /// Every write and event since the last call of `take_log`, one line each.
    log: Vec<String>,
    /// Resources that were listed across all namespaces since a test last cleared this.
    pub(crate) listed: RefCell<Vec<String>>,
    /// Changed objects that were not yet passed to controllers. Deleted objects have their last
    /// version.
    changes: Vec<(String, Object)>,
}

impl TestCluster {
    pub(crate) fn new() -> Self {
        let now = "2026-11-24T10:00:00Z".parse().expect("the timestamp is valid");
        Self {
            objects: BTreeMap::new(),
            revision: 100,
            now,
            listening_since: now,
            running_since: now,
            last_heartbeats: BTreeMap::new(),
            settings: ClusterSettings { ca_pem: "PEM".to_owned(), ..ClusterSettings::default() },
            masters: vec!["10.99.0.11:6443".to_owned(), "10.99.0.12:6443".to_owned()],
            aggregated_content: Some(RemainingContent::default()),
            autoscalers: BTreeMap::new(),
            create_error: None,
            rejections: BTreeMap::new(),
            log: Vec::new(),
            listed: RefCell::default(),
            changes: Vec::new(),
        }
    }

    /// Creates an object as a user would.
    pub(crate) fn put(&mut self, object: Value) -> Object {
        let object = crate::ensure::object(object);
        let key = self.create(&object);
        self.objects[&key].clone()
    }

    /// Creates a ready node with a current heartbeat.
    pub(crate) fn put_node(&mut self, name: &str) {
        self.put(json!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
            "spec": {}, "status": {"conditions": [{"type": "Ready", "status": "True", "reason": "KubeletReady",
                "lastTransitionTime": rfc3339(self.now)}]},
        }));
        self.last_heartbeats.insert(name.to_owned(), self.now);
    }

    /// Changes an object as a user would: the status is kept, and the generation increases.
    pub(crate) fn edit(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        change: impl FnOnce(&mut Object),
    ) {
        let mut object = self.get(resource, namespace, name).expect("the object exists");
        change(&mut object);
        self.replace(resource, &object);
    }

    /// Changes any part of an object without the API server's rules.
    pub(crate) fn edit_unchecked(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        change: impl FnOnce(&mut Object),
    ) {
        let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
        let object = self.objects.get_mut(&key).expect("the object exists");
        change(object);
        self.changes.push((key.0, object.clone()));
    }

    pub(crate) fn advance(&mut self, seconds: u64) {
        self.now = self.now.checked_add(Duration::from_secs(seconds)).expect("the time is in range");
    }

    /// Records a heartbeat for every node except `lost_nodes`.
    pub(crate) fn heartbeat_all_except(&mut self, lost_nodes: &[&str]) {
        for (name, seen) in &mut self.last_heartbeats {
            if !lost_nodes.contains(&name.as_str()) {
                *seen = self.now;
            }
        }
    }

    /// Reconciles one key and applies the plan.
    pub(crate) fn reconcile(&mut self, controller: &dyn Controller, key: &ObjectKey) -> Plan {
        // Generated names are derived from the time, so it has to advance.
        self.now = self.now.checked_add(Duration::from_nanos(1)).expect("the time is in range");
        let plan = controller.reconcile(self, key, self.now);
        match self.apply(&plan) {
            Ok(()) => drop(self.rejections.remove(key)),
            Err(error) => drop(self.rejections.insert(key.clone(), error)),
        }
        plan
    }

    /// Runs controllers and kubelets until nothing changes. Panics if that takes too long.
    pub(crate) fn reconcile_until_stable(&mut self, controllers: &[&dyn Controller]) {
        for _ in 0..100 {
            let mut changed = false;
            for controller in controllers {
                for key in controller.initial_keys(self) {
                    changed |= !self.reconcile(*controller, &key).actions.is_empty();
                }
            }
            changed |= self.run_kubelets();
            if !changed {
                return;
            }
        }
        panic!("the controllers did not converge: {:#?}", self.log);
    }

    /// Runs only controllers until nothing changes. Returns their writes.
    pub(crate) fn run_controllers(&mut self, controllers: &[&dyn Controller]) -> String {
        self.take_log();
        for _ in 0..20 {
            let mut changed = false;
            for controller in controllers {
                for key in controller.initial_keys(self) {
                    changed |= !self.reconcile(*controller, &key).actions.is_empty();
                }
            }
            if !changed {
                return self.take_log();
            }
        }
        panic!("the controllers did not converge: {:#?}", self.log);
    }

    /// Runs controllers as the driver does, only for keys that are affected by changes, with
    /// kubelets in between. Afterwards, a complete reconcile must find nothing to write.
    pub(crate) fn run_by_events(&mut self, controllers: &[Box<dyn Controller>]) {
        let mut queue: BTreeSet<(usize, ObjectKey)> = BTreeSet::new();
        for _ in 0..5000 {
            for (resource, object) in std::mem::take(&mut self.changes) {
                for (index, controller) in controllers.iter().enumerate() {
                    let keys = controller.keys(self, &resource, &object);
                    queue.extend(keys.into_iter().map(|key| (index, key)));
                }
            }
            if let Some((index, key)) = queue.pop_first() {
                self.reconcile(controllers[index].as_ref(), &key);
            } else if !self.run_kubelets() && self.changes.is_empty() {
                let all: Vec<&dyn Controller> = controllers.iter().map(AsRef::as_ref).collect();
                let log = self.take_log();
                assert_eq!(self.run_controllers(&all), "", "no event triggered these writes, after:\n{log}");
                return;
            }
        }
        panic!("the controllers did not converge: {:#?}", self.log);
    }

    /// The row of an object's kind.
    fn row(&self, object: &Object) -> Arc<Resource> {
        self.kinds().stored_by_kind(object.api_version(), object.kind()).expect("the kind is known").clone()
    }

    pub(crate) fn take_log(&mut self) -> String {
        std::mem::take(&mut self.log).into_iter().map(|line| line + "\n").collect()
    }

    /// The status of an object as JSON, without timestamps.
    pub(crate) fn status(&self, resource: &str, namespace: &str, name: &str) -> String {
        let object = self.get(resource, namespace, name).expect("the object exists");
        let mut status = object.get(&["status"]).cloned().unwrap_or_default();
        for condition in status.get_mut("conditions").and_then(Value::as_array_mut).into_iter().flatten() {
            let condition = condition.as_object_mut().expect("the value is a map");
            condition.retain(|key, _| !key.starts_with("last"));
        }
        serde_json::to_string_pretty(&status).expect("the status serializes") + "\n"
    }

    /// One line per pod: its name or that of its owner, its node, and its readiness.
    pub(crate) fn pods(&self) -> String {
        let line = |pod: &Object| {
            let ready = if crate::pods::is_ready(pod) { "ready" } else { "unready" };
            let terminating = if pod.is_terminating() { " terminating" } else { "" };
            format!(
                "{} on {} {ready}{terminating}\n",
                generate_name_or_name(pod),
                pod.text(&["spec", "nodeName"])
            )
        };
        let mut lines: Vec<String> = self.list(PODS, None).iter().map(line).collect();
        lines.sort();
        lines.concat()
    }
}

/// A pod's name without its generated suffix.
fn generate_name_or_name(object: &Object) -> &str {
    let generated = object.text(&["metadata", "generateName"]);
    if generated.is_empty() { object.name() } else { generated }
}

impl ClusterView for TestCluster {
    fn get(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.objects.get(&(resource.to_owned(), namespace.to_owned(), name.to_owned())).cloned()
    }

    fn list(&self, resource: &str, namespace: Option<&str>) -> Vec<Object> {
        self.listed.borrow_mut().push(resource.to_owned());
        let matches =
            |key: &ObjectId| key.0 == resource && namespace.is_none_or(|namespace| key.1 == namespace);
        self.objects.iter().filter(|(key, _)| matches(key)).map(|(_, object)| object.clone()).collect()
    }

    fn names(&self, resource: &str) -> Vec<String> {
        self.objects.keys().filter(|key| key.0 == resource).map(|key| key.2.clone()).collect()
    }

    fn kinds(&self) -> Arc<KindRegistry> {
        let from = self.objects.range((DEFINITIONS.to_owned(), String::new(), String::new())..);
        let definitions = from.take_while(|(key, _)| key.0 == DEFINITIONS);
        Arc::new(definitions.filter_map(|(_, object)| CustomKind::from_definition(object, None)).collect())
    }

    fn aggregated_content(&self, _namespace: &Object) -> Option<RemainingContent> {
        self.aggregated_content.clone()
    }

    fn autoscalers(&self) -> &BTreeMap<ObjectKey, AutoscalerMemory> {
        &self.autoscalers
    }

    fn owned_by(&self, uid: &str) -> Vec<Object> {
        let owned = |object: &&Object| {
            crate::owner::owner_references(object)
                .iter()
                .any(|reference| reference.get("uid") == Some(&uid.into()))
        };
        self.objects.values().filter(owned).cloned().collect()
    }

    fn pods_on(&self, node: &str) -> Vec<Object> {
        let pods = self.objects.iter().filter(|(key, _)| key.0 == PODS).map(|(_, pod)| pod);
        pods.filter(|pod| pod.text(&["spec", "nodeName"]) == node).cloned().collect()
    }

    fn count_terminated_pods(&self) -> usize {
        self.terminated_pods().len()
    }

    fn terminated_pods(&self) -> Vec<Object> {
        let pods = self.objects.iter().filter(|(key, _)| key.0 == PODS).map(|(_, pod)| pod);
        pods.filter(|pod| crate::pods::is_terminal(pod)).cloned().collect()
    }

    fn slices_with_pod(&self, uid: &str) -> Vec<Object> {
        let targets = |slice: &Object| {
            let endpoints = slice.get(&["endpoints"]).and_then(Value::as_array).cloned().unwrap_or_default();
            endpoints.iter().any(|endpoint| endpoint.pointer("/targetRef/uid") == Some(&uid.into()))
        };
        self.list(ENDPOINT_SLICES, None).into_iter().filter(targets).collect()
    }

    fn slices_for_service(&self, namespace: &str, service: &str) -> Vec<Object> {
        let has_label = |slice: &Object| slice.text(&["metadata", "labels", SERVICE_NAME]) == service;
        self.list(ENDPOINT_SLICES, Some(namespace)).into_iter().filter(has_label).collect()
    }

    fn candidate_services(&self, pod: &Object) -> Vec<Object> {
        self.list(SERVICES, Some(pod.namespace()))
    }

    fn candidate_dependents(
        &self,
        resource: &str,
        namespace: &str,
        uid: &str,
        selector: Option<&LabelSelector>,
    ) -> Vec<Object> {
        let is_owned = |object: &Object| {
            crate::owner::owner_references(object)
                .iter()
                .any(|reference| reference.get("uid") == Some(&uid.into()))
        };
        let selected = |object: &Object| selector.is_some_and(|selector| selector.matches(object));
        let in_namespace = self.objects.iter().filter(|(key, _)| key.0 == resource && key.1 == namespace);
        let matching = in_namespace.filter(|(_, object)| is_owned(object) || selected(object));
        matching.map(|(_, object)| object.clone()).collect()
    }

    fn linked(&self, link: &StorageLink) -> Vec<Object> {
        let linked = self
            .objects
            .iter()
            .filter(|(key, object)| StorageLink::from_object(&key.0, object).contains(link));
        linked.map(|(_, object)| object.clone()).collect()
    }

    fn last_seen(&self, node: &str) -> Option<Timestamp> {
        self.last_heartbeats.get(node).copied()
    }

    fn running_since(&self) -> Timestamp {
        self.running_since
    }

    fn listening_since(&self) -> Timestamp {
        self.listening_since
    }

    fn last_rejection(&self, key: &ObjectKey) -> Option<String> {
        self.rejections.get(key).cloned()
    }

    fn settings(&self) -> &ClusterSettings {
        &self.settings
    }

    fn masters(&self) -> Vec<String> {
        self.masters.clone()
    }
}
