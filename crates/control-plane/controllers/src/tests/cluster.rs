//! A simulated cluster for tests. It applies plans as the API server would, and simulates a
//! scheduler and kubelets. The clock only advances when a test advances it.

mod api;
mod kubelet;
mod view;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_kinds::remaining_content::RemainingContent;
use xebec_kinds::resource::Resource;
use xebec_model::pod;

use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::PODS;
use crate::view::{ClusterSettings, ClusterView};
use crate::workloads::autoscaler::AutoscalerMemory;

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
    /// The number of objects that were read through the view.
    pub(crate) reads: Cell<usize>,
    /// The objects as they were before `changes`.
    previous: BTreeMap<ObjectId, Object>,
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
            reads: Cell::default(),
            previous: BTreeMap::new(),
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
            queue.extend(self.take_triggered_keys(controllers));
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

    /// The keys that the changes since the last call affect, each with the index of its controller.
    pub(crate) fn take_triggered_keys(
        &mut self,
        controllers: &[Box<dyn Controller>],
    ) -> BTreeSet<(usize, ObjectKey)> {
        let changes = std::mem::take(&mut self.changes);
        let mut keys = BTreeSet::new();
        for (resource, object) in &changes {
            for (index, controller) in controllers.iter().enumerate() {
                keys.extend(controller.keys(self, resource, object).into_iter().map(|key| (index, key)));
            }
        }
        for (resource, object) in changes {
            let id = (resource, object.namespace().to_owned(), object.name().to_owned());
            match self.objects.get(&id) {
                Some(stored) => self.previous.insert(id, stored.clone()),
                None => self.previous.remove(&id),
            };
        }
        keys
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
            let ready = if pod::is_ready(pod) { "ready" } else { "unready" };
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
