//! Simulates the API server: resource versions, generations, finalizers and grace periods.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_validation::{preparation, validation_of};

use super::{ObjectId, TestCluster, generate_name_or_name};
use crate::plan::{Action, EventRecord, EventType, Plan};
use crate::pods;
use crate::resources::EVENTS;
use crate::view::ClusterView;

impl TestCluster {
    /// Executes a plan up to the first rejected create.
    pub(crate) fn apply(&mut self, plan: &Plan) -> Result<(), String> {
        for action in &plan.actions {
            match action {
                Action::Create(object) => {
                    if let Some(error) = self.create_error.clone() {
                        return Err(error);
                    }
                    self.log_write("create", object, "");
                    self.create(object);
                }
                Action::Update(object) => {
                    self.log_write("update", object, "");
                    self.check_version(object);
                    self.replace(self.row(object).storage_name(), object);
                }
                Action::OfferStatus(object) => self.replace_subresource("status", object),
                Action::UpdateSubresource(subresource, object) => {
                    self.log_write(subresource, object, "");
                    self.check_version(object);
                    self.replace_subresource(subresource, object);
                }
                Action::Scale { api_version, kind, scale } => {
                    self.create_error.clone().map_or(Ok(()), Err)?;
                    let row = self.kinds().by_kind(api_version, kind).expect("the kind is known").clone();
                    let replicas = scale.get(&["spec", "replicas"]).cloned().unwrap_or_default();
                    self.log.push(format!("scale {kind} {} to {replicas}", scale.name()));
                    self.edit(row.storage_name(), scale.namespace(), scale.name(), |target| {
                        target.set(&xebec_kinds::scale::replicas_path(&row), replicas);
                    });
                }
                Action::Delete { resource, namespace, name, uid, grace_seconds, foreground } => {
                    let stored = self.get(resource, namespace, name).expect("the object exists");
                    assert_eq!(stored.uid(), uid);
                    let grace = grace_seconds.map(|grace| format!(" within {grace}")).unwrap_or_default();
                    let order = if *foreground { " after its dependents" } else { "" };
                    self.log_write("delete", &stored, &format!("{grace}{order}"));
                    let finalizer = foreground.then_some("foregroundDeletion");
                    self.delete_with_policy(resource, namespace, name, *grace_seconds, finalizer);
                }
                Action::Record(event) => {
                    let kind = event.kind.as_str();
                    let line =
                        format!("  {kind} {}/{}: {}", event.involved.kind, event.involved.name, event.reason);
                    self.log.push(line);
                    self.store_event(event);
                }
            }
        }
        Ok(())
    }

    /// Controllers read warnings and the events of claims back, to record each only once.
    fn store_event(&mut self, event: &EventRecord) {
        let involved = &event.involved;
        if involved.kind == "PersistentVolumeClaim" || event.kind == EventType::Warning {
            self.put(json!({
                "apiVersion": "v1", "kind": "Event", "reason": event.reason, "message": event.message,
                "metadata": {"namespace": involved.namespace, "name": format!("event-{}", self.revision)},
                "involvedObject": {"kind": involved.kind, "name": involved.name, "uid": involved.uid},
            }));
        }
    }

    /// Removes all events, so that controllers repeat the warnings that still hold.
    pub(crate) fn expire_events(&mut self) {
        for event in self.list(EVENTS, None) {
            self.delete_with_policy(EVENTS, event.namespace(), event.name(), None, None);
        }
    }

    fn log_write(&mut self, verb: &str, object: &Object, suffix: &str) {
        let replicas = match object.get(&["spec", "replicas"]) {
            Some(replicas) if object.kind() == "ReplicaSet" => format!(" to {replicas}"),
            _ => String::new(),
        };
        self.log.push(format!(
            "{verb} {} {}{replicas}{suffix}",
            object.kind(),
            generate_name_or_name(object)
        ));
    }

    fn check_version(&self, object: &Object) {
        let stored = self
            .get(self.row(object).storage_name(), object.namespace(), object.name())
            .expect("the object exists");
        assert_eq!(stored.resource_version(), object.resource_version(), "conflict on {}", object.name());
    }

    pub(super) fn create(&mut self, object: &Object) -> ObjectId {
        let key = (
            self.row(object).storage_name().to_owned(),
            object.namespace().to_owned(),
            object.name().to_owned(),
        );
        assert!(!self.objects.contains_key(&key), "{key:?} already exists");
        let mut object = object.clone();
        let row = self.row(&object);
        preparation::prepare_create(&row, &mut object);
        row.normalize(&mut object);
        self.revision += 1;
        object.set(&["metadata", "uid"], format!("uid-{}", self.revision));
        row.strategy.default_fields(&mut object);
        object.set(&["metadata", "generation"], 1);
        object.set(&["metadata", "creationTimestamp"], rfc3339(self.now));
        object.set(&["metadata", "resourceVersion"], self.revision.to_string());
        self.changes.push((key.0.clone(), object.clone()));
        self.objects.insert(key.clone(), object);
        key
    }

    pub(super) fn replace(&mut self, resource: &str, object: &Object) {
        let key = (resource.to_owned(), object.namespace().to_owned(), object.name().to_owned());
        let old = &self.objects[&key];
        let mut new = object.clone();
        let row = self.row(object);
        preparation::prepare_update(&row, &mut new, old);
        row.strategy.record_change_time(&mut new, old, self.now);
        row.strategy.default_fields(&mut new);
        let _ = new.remove(&["status"]);
        if let Some(status) = old.get(&["status"]) {
            new.set(&["status"], status.clone());
        }
        if old.get(&["spec"]) != new.get(&["spec"]) {
            new.set(&["metadata", "generation"], old.generation() + 1);
        }
        self.store(key, new);
    }

    fn replace_subresource(&mut self, subresource: &str, object: &Object) {
        let key = (
            self.row(object).storage_name().to_owned(),
            object.namespace().to_owned(),
            object.name().to_owned(),
        );
        let mut new = self.objects[&key].clone();
        let path: &[&str] = if subresource == "finalize" { &["spec", "finalizers"] } else { &["status"] };
        new.set(path, object.get(path).cloned().unwrap_or_default());
        if new.kind() == "Job" {
            assert_eq!(validation_of(&self.row(object)).validate_status(&new, &self.objects[&key]), []);
        }
        self.store(key, new);
    }

    /// Stores an object, or deletes it if it is terminating and has no finalizers.
    fn store(&mut self, key: ObjectId, mut object: Object) {
        self.revision += 1;
        object.set(&["metadata", "resourceVersion"], self.revision.to_string());
        self.changes.push((key.0.clone(), object.clone()));
        let pod_runs =
            object.kind() == "Pod" && !pod::is_terminal(&object) && !pods::is_force_deleted(&object);
        if object.is_terminating() && !has_finalizers(&object) && !pod_runs {
            self.objects.remove(&key);
        } else {
            self.objects.insert(key, object);
        }
    }

    pub(crate) fn delete(&mut self, resource: &str, namespace: &str, name: &str, grace: Option<u32>) {
        self.delete_with_policy(resource, namespace, name, grace, None);
    }

    /// Deletes an object with a propagation policy, given as the finalizer that it sets.
    pub(crate) fn delete_with_policy(
        &mut self,
        resource: &str,
        namespace: &str,
        name: &str,
        grace: Option<u32>,
        finalizer: Option<&str>,
    ) {
        let mut object = self.get(resource, namespace, name).expect("the object exists");
        if finalizer.is_some() || !object.is_terminating() {
            set_propagation_finalizer(&mut object, finalizer);
        }
        let is_bound = object.kind() == "Pod" && !object.text(&["spec", "nodeName"]).is_empty();
        let waits = has_finalizers(&object) || (is_bound && !pod::is_terminal(&object) && grace != Some(0));
        let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
        if !waits {
            self.changes.push((key.0.clone(), object));
            self.objects.remove(&key);
        } else if object.kind() == "Pod"
            && (!is_bound || grace == Some(0))
            && !pods::is_force_deleted(&object)
        {
            object.set(&["metadata", "deletionTimestamp"], rfc3339(self.now));
            object.set(&["metadata", "deletionGracePeriodSeconds"], 0);
            self.store(key, object);
        } else if !object.is_terminating() {
            object.set(&["metadata", "deletionTimestamp"], rfc3339(self.now));
            self.store(key, object);
        }
    }
}

fn set_propagation_finalizer(object: &mut Object, finalizer: Option<&str>) {
    let list = object.get(&["metadata", "finalizers"]).and_then(Value::as_array).cloned();
    let mut list = list.unwrap_or_default();
    list.retain(|entry| !matches!(entry.as_str(), Some("foregroundDeletion" | "orphan")));
    list.extend(finalizer.map(Value::from));
    if list.is_empty() {
        object.remove(&["metadata", "finalizers"]);
    } else {
        object.set(&["metadata", "finalizers"], list);
    }
}

fn has_finalizers(object: &Object) -> bool {
    let list =
        |path: &[&str]| object.get(path).and_then(Value::as_array).is_some_and(|list| !list.is_empty());
    list(&["metadata", "finalizers"]) || (object.kind() == "Namespace" && list(&["spec", "finalizers"]))
}
