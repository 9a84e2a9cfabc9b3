//! An index of the state's objects, updated from changes, so that controllers need not scan the state.
//! It finds the objects of an owner, and the EndpointSlices and Services of a pod.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use smol_str::SmolStr;
use xebec_apimachinery::object::Object;
use xebec_controllers::{ObjectLink, StorageLink};
use xebec_model::pod::is_terminal;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{endpoint, endpoint_slice, object, owner_reference, service};
use xebec_state::{Key, State};

use crate::leader::object_cache::decode_for_loops;
use crate::leader::panics;
use crate::leader::state_changes::{self, ObjectChange};

/// A property by which objects are found.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum IndexKey {
    /// The uid of an owner.
    Owner(String),
    /// A pod that has ended.
    Terminated,
    /// The uid of a pod that an EndpointSlice refers to.
    Target(String),
    /// The namespace and name of the Service that an EndpointSlice belongs to.
    SliceOfService([String; 2]),
    /// The namespace of a Service, and the first label of its selector.
    SelectedBy([String; 3]),
    /// A reference to a claim, a volume or a class.
    Storage(StorageLink),
    /// Any other relation that controllers follow.
    Related(ObjectLink),
}

/// An index of the objects of a state.
#[derive(Default)]
pub(crate) struct ObjectIndex {
    keys: BTreeMap<Arc<IndexKey>, BTreeSet<Arc<Key>>>,
    /// The index keys of each object, to remove it again. Both maps share their keys.
    index_keys_by_object: BTreeMap<Arc<Key>, Box<[Arc<IndexKey>]>>,
}

impl ObjectIndex {
    /// Builds the index of a whole state.
    pub(crate) fn from_state(state: &State) -> Self {
        let mut index = Self::default();
        for resource in state_changes::resources(state) {
            for (_, _, entry) in state.list(resource, None) {
                if let Some(object) = decode_for_loops(entry) {
                    index.insert(resource, &object);
                }
            }
        }
        index
    }

    /// Updates the index after a change.
    pub(crate) fn apply_change(&mut self, change: &ObjectChange) {
        if change.deleted {
            self.remove(&key(&change.resource, &change.object));
        } else {
            self.insert(&change.resource, &change.object);
        }
    }

    /// The keys of the Services that may select a pod. Includes all that do, and perhaps others.
    pub(crate) fn candidate_services(&self, pod: &Object) -> impl Iterator<Item = &Key> {
        let labels = pod.labels().map(|(key, value)| [pod.namespace(), key, value].map(str::to_owned));
        let labels: Vec<IndexKey> = labels.map(IndexKey::SelectedBy).collect();
        labels.into_iter().flat_map(|label| self.lookup(&label))
    }

    /// The number of objects with this property.
    pub(crate) fn count(&self, index_key: &IndexKey) -> usize {
        self.keys.get(index_key).map_or(0, BTreeSet::len)
    }

    /// The keys of the objects with this property.
    pub(crate) fn lookup(&self, index_key: &IndexKey) -> impl Iterator<Item = &Key> + use<'_> {
        self.keys.get(index_key).into_iter().flatten().map(Arc::as_ref)
    }

    fn insert(&mut self, resource: &SmolStr, object: &Object) {
        let key = key(resource, object);
        let index_keys =
            panics::contain("index", object, || index_keys(resource, object)).unwrap_or_default();
        if self.index_keys_by_object.get(&key).into_iter().flatten().map(Arc::as_ref).eq(&index_keys) {
            return;
        }
        self.remove(&key);
        if index_keys.is_empty() {
            return;
        }
        let key = Arc::new(key);
        let add = |index_key| {
            let entry = self.keys.entry(Arc::new(index_key));
            let shared = entry.key().clone();
            entry.or_default().insert(key.clone());
            shared
        };
        let index_keys = index_keys.into_iter().map(add).collect();
        self.index_keys_by_object.insert(key, index_keys);
    }

    fn remove(&mut self, key: &Key) {
        for index_key in self.index_keys_by_object.remove(key).into_iter().flatten() {
            if let Some(keys) = self.keys.get_mut(&index_key) {
                keys.remove(key);
                if keys.is_empty() {
                    self.keys.remove(&index_key);
                }
            }
        }
    }
}

/// The index keys of an object.
fn index_keys(resource: &str, object: &Object) -> Vec<IndexKey> {
    let owners =
        object::metadata::OWNER_REFERENCES.get(object).filter_map(|owner| owner_reference::UID.find(owner));
    let mut index_keys: Vec<IndexKey> = owners.map(|uid| IndexKey::Owner(uid.to_owned())).collect();
    index_keys.extend(StorageLink::from_object(resource, object).into_iter().map(IndexKey::Storage));
    index_keys.extend(ObjectLink::from_object(resource, object).into_iter().map(IndexKey::Related));
    match resource {
        "pods" => index_keys.extend(is_terminal(object).then_some(IndexKey::Terminated)),
        "discovery.k8s.io/endpointslices" => {
            let uids = endpoint_slice::ENDPOINTS
                .get(object)
                .filter_map(|endpoint| endpoint::target_ref::UID.find(endpoint));
            index_keys.extend(uids.map(|uid| IndexKey::Target(uid.to_owned())));
            let service = object::metadata::LABELS.get(object).text(SERVICE_NAME);
            index_keys.push(IndexKey::SliceOfService([object.namespace(), service].map(str::to_owned)));
        }
        "services" => {
            if let Some((label, value)) = service::spec::SELECTOR.get(object).next() {
                index_keys.push(IndexKey::SelectedBy([object.namespace(), label, value].map(str::to_owned)));
            }
        }
        _ => {}
    }
    index_keys
}

fn key(resource: &SmolStr, object: &Object) -> Key {
    Key { resource: resource.clone(), namespace: object.namespace().into(), name: object.name().into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::{Value, json};

    fn pod(owner: &str, phase: &str, deleted: bool) -> ObjectChange {
        let object = json!({"kind": "Pod", "status": {"phase": phase},
            "metadata": {"namespace": "default", "name": "a", "ownerReferences": [{"uid": owner, "controller": true}]}});
        let object = Object::from_json(object.to_string().as_bytes()).expect("an object");
        ObjectChange { resource: "pods".into(), deleted, object }
    }

    fn summary(index: &ObjectIndex) -> String {
        let found = index.keys.iter().map(|(index_key, keys)| format!("{index_key:?}: {}", keys.len()));
        format!("{} of {}", found.collect::<Vec<_>>().join(", "), index.index_keys_by_object.len())
    }

    #[test]
    fn index_follows_changes_and_deletions() {
        let mut index = ObjectIndex::default();
        index.apply_change(&pod("u1", "Running", false));
        assert_eq!(summary(&index), r#"Owner("u1"): 1 of 1"#);
        index.apply_change(&pod("u2", "Failed", false));
        assert_eq!(summary(&index), r#"Owner("u2"): 1, Terminated: 1 of 1"#);
        index.apply_change(&pod("u2", "Failed", true));
        assert_eq!(summary(&index), " of 0");
    }

    #[test]
    fn slices_and_services_of_a_pod_are_found() {
        let mut index = ObjectIndex::default();
        let change = |resource: &str, object: Value| {
            let object = Object::from_json(object.to_string().as_bytes()).expect("an object");
            ObjectChange { resource: resource.into(), deleted: false, object }
        };
        let slice = |uids: &[&str]| {
            let endpoints: Vec<Value> = uids.iter().map(|uid| json!({"targetRef": {"uid": uid}})).collect();
            let metadata = json!({"namespace": "a", "name": "s", "labels": {SERVICE_NAME: "web"}});
            let slice = json!({"metadata": metadata, "endpoints": endpoints});
            change("discovery.k8s.io/endpointslices", slice)
        };
        let service = |namespace: &str, name: &str, selector: Value| {
            let metadata = json!({"namespace": namespace, "name": name});
            change("services", json!({"metadata": metadata, "spec": {"selector": selector}}))
        };
        index.apply_change(&slice(&["u1", "u2"]));
        index.apply_change(&slice(&["u2"]));
        let slices_with_pod = |uid: &str| index.count(&IndexKey::Target(uid.to_owned()));
        assert_eq!((slices_with_pod("u1"), slices_with_pod("u2")), (0, 1));
        let slices_for_service = |namespace: &str, service: &str| {
            index.count(&IndexKey::SliceOfService([namespace, service].map(str::to_owned)))
        };
        assert_eq!(
            (
                slices_for_service("a", "web"),
                slices_for_service("a", "other"),
                slices_for_service("b", "web")
            ),
            (1, 0, 0)
        );
        index.apply_change(&service("a", "web", json!({"app": "web"})));
        index.apply_change(&service("a", "both", json!({"app": "web", "tier": "front"})));
        index.apply_change(&service("a", "other", json!({"app": "other"})));
        index.apply_change(&service("a", "none", json!({})));
        index.apply_change(&service("b", "web", json!({"app": "web"})));
        let pod = json!({"metadata": {"namespace": "a", "name": "p", "labels": {"app": "web", "x": "y"}}});
        let pod = Object::from_json(pod.to_string().as_bytes()).expect("an object");
        let names: Vec<&str> = index.candidate_services(&pod).map(|key| &*key.name).collect();
        assert_eq!(names, ["both", "web"]);
    }
}
