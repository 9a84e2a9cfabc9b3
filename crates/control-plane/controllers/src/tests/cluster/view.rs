//! The simulated cluster as controllers read it. It returns what the leader's index would, and counts
//! the objects, so that tests can state the cost of a change.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::custom::{CustomKind, DEFINITIONS};
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_kinds::resource_table;
use xebec_model::custom_resource_definition;
use xebec_model::well_known::SERVICE_NAME;
use xebec_model::{endpoint_slice, pod};
use xebec_validation::validation_of;

use super::{ObjectId, TestCluster};
use crate::controller::ObjectKey;
use crate::object_link::ObjectLink;
use crate::owner::owner_references;
use crate::resources::{ENDPOINT_SLICES, PODS, SERVICES};
use crate::storage::storage_link::StorageLink;
use crate::view::{ClusterSettings, ClusterView};
use crate::workloads::autoscaler::AutoscalerMemory;

impl TestCluster {
    fn read(&self, object: &Object) -> Object {
        self.reads.set(self.reads.get() + 1);
        object.clone()
    }

    /// Reads the objects that pass a test, which gets the resource and the object.
    fn read_matching(&self, matches: impl Fn(&str, &Object) -> bool) -> Vec<Object> {
        let matching = self.objects.iter().filter(|(id, object)| matches(&id.0, object));
        matching.map(|(_, object)| self.read(object)).collect()
    }

    fn read_from(&self, resource: &str, matches: impl Fn(&Object) -> bool) -> Vec<Object> {
        self.read_matching(|other, object| other == resource && matches(object))
    }
}

fn object_id(resource: &str, namespace: &str, name: &str) -> ObjectId {
    (resource.to_owned(), namespace.to_owned(), name.to_owned())
}

fn is_owned_by(object: &Object, uid: &str) -> bool {
    owner_references(object).any(|reference| reference.json()["uid"] == uid)
}

impl ClusterView for TestCluster {
    fn get(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.objects.get(&object_id(resource, namespace, name)).map(|object| self.read(object))
    }

    fn previous(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.previous.get(&object_id(resource, namespace, name)).map(|object| self.read(object))
    }

    fn scan<'a>(
        &'a self,
        resource: &'a str,
        namespace: Option<&'a str>,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        let is_in_scope = |object: &Object| namespace.is_none_or(|namespace| object.namespace() == namespace);
        Box::new(self.read_from(resource, is_in_scope).into_iter())
    }

    fn object_keys(&self, resource: &str) -> Vec<ObjectKey> {
        let ids = self.objects.keys().filter(|id| id.0 == resource);
        ids.map(|(_, namespace, name)| ObjectKey::new(resource, namespace, name)).collect()
    }

    fn names(&self, resource: &str) -> Vec<String> {
        self.objects.keys().filter(|key| key.0 == resource).map(|key| key.2.clone()).collect()
    }

    fn count_in_namespace(&self, resource: &str, namespace: &str) -> usize {
        self.objects.keys().filter(|key| key.0 == resource && key.1 == namespace).count()
    }

    fn validate_definition(&self, definition: &Object) -> Vec<FieldError> {
        validation_of(resource_table::stored_kind(custom_resource_definition::KIND)).validate(definition)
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
        self.read_matching(|_, object| is_owned_by(object, uid))
    }

    fn count_owned_by(&self, uid: &str) -> usize {
        self.objects.values().filter(|object| is_owned_by(object, uid)).count()
    }

    fn pods_on(&self, node: &str) -> Vec<Object> {
        self.read_from(PODS, |pod| pod.text(&["spec", "nodeName"]) == node)
    }

    fn nodes_with_pods(&self) -> Vec<String> {
        let pods = self.objects.iter().filter(|(id, _)| id.0 == PODS);
        let nodes: std::collections::BTreeSet<_> =
            pods.filter_map(|(_, object)| pod::node_name(object)).collect();
        nodes.into_iter().map(str::to_owned).collect()
    }

    fn count_terminated_pods(&self) -> usize {
        self.objects.iter().filter(|(id, object)| id.0 == PODS && pod::is_terminal(object)).count()
    }

    fn terminated_pods(&self) -> Vec<Object> {
        self.read_from(PODS, pod::is_terminal)
    }

    fn slices_with_pod(&self, uid: &str) -> Vec<Object> {
        self.read_from(ENDPOINT_SLICES, |slice| {
            endpoint_slice::ENDPOINTS.get(slice).any(|endpoint| endpoint.json()["targetRef"]["uid"] == uid)
        })
    }

    fn slices_for_service(&self, namespace: &str, service: &str) -> Vec<Object> {
        self.read_from(ENDPOINT_SLICES, |slice| {
            slice.namespace() == namespace && slice.text(&["metadata", "labels", SERVICE_NAME]) == service
        })
    }

    fn candidate_services(&self, pod: &Object) -> Vec<Object> {
        self.read_from(SERVICES, |service| {
            let first = service.text_map(&["spec", "selector"]).next();
            service.namespace() == pod.namespace() && pod.labels().any(|label| Some(label) == first)
        })
    }

    fn scan_dependents<'a>(
        &'a self,
        resource: &str,
        namespace: &'a str,
        uid: &str,
        selector: Option<&'a LabelSelector>,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        let found = self.read_from(resource, |object| {
            object.namespace() == namespace
                && (is_owned_by(object, uid) || selector.is_some_and(|selector| selector.matches(object)))
        });
        Box::new(found.into_iter())
    }

    fn selected_pods<'a>(
        &'a self,
        namespace: &'a str,
        selector: &'a LabelSelector,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        Box::new(
            self.read_from(PODS, |pod| pod.namespace() == namespace && selector.matches(pod)).into_iter(),
        )
    }

    fn linked(&self, link: &StorageLink) -> Vec<Object> {
        self.read_matching(|resource, object| StorageLink::from_object(resource, object).contains(link))
    }

    fn related(&self, link: &ObjectLink) -> Vec<Object> {
        self.read_matching(|resource, object| ObjectLink::from_object(resource, object).contains(link))
    }

    fn count_related(&self, link: &ObjectLink) -> usize {
        let objects = self.objects.iter();
        objects.filter(|(id, object)| ObjectLink::from_object(&id.0, object).contains(link)).count()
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

    fn unavailable_masters(&self) -> Vec<String> {
        Vec::new()
    }

    fn masters(&self) -> Vec<String> {
        self.masters.clone()
    }
}
