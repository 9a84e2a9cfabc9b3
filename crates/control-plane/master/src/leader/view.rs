//! The applied state, as controllers see it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_controllers::{AutoscalerMemory, ClusterSettings, ClusterView, ObjectKey, ObjectLink, StorageLink};
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_kinds::resource_table;
use xebec_model::custom_resource_definition;
use xebec_state::{Key, ObjectEntry, State, json_scan};
use xebec_validation::validation_of;

use crate::leader::driver::WorkItem;
use crate::leader::object_index::{IndexKey, ObjectIndex};
use crate::leader::{LeaderTerm, time_before};

/// The JSON that counts as one read: more than a usual pod has.
const BYTES_PER_READ: usize = 16 << 10;
/// A longer pass would only push out of the cache what the others need.
const MAX_CACHED_READS: usize = 500;

/// A state together with its index.
pub(crate) struct StateView {
    /// The index of the controller that is reconciling.
    pub(crate) controller_index: usize,
    /// Why each controller's last plan for a key was refused. A successful plan removes only its
    /// own refusal, not those of other controllers for the same object.
    pub(crate) refusals: BTreeMap<WorkItem, String>,
    pub(crate) autoscalers: BTreeMap<ObjectKey, AutoscalerMemory>,
    pub(crate) term: LeaderTerm,
    pub(crate) state: Arc<State>,
    /// The state before the changes whose keys are being queued.
    pub(crate) earlier: Option<Arc<State>>,
    /// The number of objects that were read. A large one counts several times.
    pub(crate) reads: Cell<usize>,
    /// The kinds of `state`.
    pub(crate) kinds: Arc<KindRegistry>,
    pub(crate) index: ObjectIndex,
}

impl StateView {
    fn read(&self, key: &Key) -> Option<Object> {
        self.decode(self.state.get(key)?)
    }

    fn read_indexed(&self, index_key: &IndexKey) -> Vec<Object> {
        self.index.lookup(index_key).filter_map(|key| self.read(key)).collect()
    }

    /// The names and entries of the objects that a selector matches.
    fn selected<'a>(
        &'a self,
        resource: &str,
        namespace: &'a str,
        selector: &'a LabelSelector,
    ) -> impl Iterator<Item = (&'a str, &'a ObjectEntry)> + use<'a> {
        let labels: Vec<_> = selector.exact().collect();
        // A selector without an exact label visits the whole namespace.
        let reads_per_visit = usize::from(labels.is_empty());
        self.state
            .list_labeled(resource, Some(namespace), &labels, None)
            .inspect(move |_| self.reads.set(self.reads.get() + reads_per_visit))
            .filter(|(.., entry)| selector.matches_labels(json_scan::labels(&entry.value)))
            .map(|(_, name, entry)| (&**name, entry))
    }

    fn count_read(&self, entry: &ObjectEntry) {
        self.reads.set(self.reads.get() + entry.value.len().div_ceil(BYTES_PER_READ));
    }

    fn decode(&self, entry: &ObjectEntry) -> Option<Object> {
        self.count_read(entry);
        let objects = &self.term.objects;
        if self.reads.get() > MAX_CACHED_READS { objects.read_in_passing(entry) } else { objects.read(entry) }
    }
}

impl ClusterView for StateView {
    fn get(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        // The objects of a long pass often ask for the same owner, so this always goes through the cache.
        let entry = self.state.get(&Key::new(resource, namespace, name))?;
        self.count_read(entry);
        self.term.objects.read(entry)
    }

    fn previous(&self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        self.decode(self.earlier.as_ref()?.get(&Key::new(resource, namespace, name))?)
    }

    fn scan<'a>(
        &'a self,
        resource: &'a str,
        namespace: Option<&'a str>,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        Box::new(self.state.list(resource, namespace).filter_map(|(_, _, entry)| self.decode(entry)))
    }

    fn object_keys(&self, resource: &str) -> Vec<ObjectKey> {
        let entries = self.state.list(resource, None);
        entries
            .map(|(namespace, name, _)| ObjectKey::new(resource, namespace.to_string(), name.to_string()))
            .collect()
    }

    fn names(&self, resource: &str) -> Vec<String> {
        self.state.list(resource, None).map(|(_, name, _)| name.to_string()).collect()
    }

    fn count_in_namespace(&self, resource: &str, namespace: &str) -> usize {
        self.state.list(resource, Some(namespace)).count()
    }

    fn validate_definition(&self, definition: &Object) -> Vec<FieldError> {
        validation_of(resource_table::stored_kind(custom_resource_definition::KIND)).validate(definition)
    }

    fn kinds(&self) -> Arc<KindRegistry> {
        self.kinds.clone()
    }

    fn aggregated_content(&self, namespace: &Object) -> Option<RemainingContent> {
        self.term.context.api.aggregator().request_sweep(namespace)
    }

    fn autoscalers(&self) -> &BTreeMap<ObjectKey, AutoscalerMemory> {
        &self.autoscalers
    }

    fn owned_by(&self, uid: &str) -> Vec<Object> {
        self.read_indexed(&IndexKey::Owner(uid.to_owned()))
    }

    fn count_owned_by(&self, uid: &str) -> usize {
        self.index.count(&IndexKey::Owner(uid.to_owned()))
    }

    fn pods_on(&self, node: &str) -> Vec<Object> {
        self.state.pods_on(node, None).filter_map(|(_, _, entry)| self.decode(entry)).collect()
    }

    fn nodes_with_pods(&self) -> Vec<String> {
        self.state.nodes_with_pods().map(str::to_owned).collect()
    }

    fn count_terminated_pods(&self) -> usize {
        self.index.count(&IndexKey::Terminated)
    }

    fn terminated_pods(&self) -> Vec<Object> {
        self.read_indexed(&IndexKey::Terminated)
    }

    fn slices_with_pod(&self, uid: &str) -> Vec<Object> {
        self.read_indexed(&IndexKey::Target(uid.to_owned()))
    }

    fn slices_for_service(&self, namespace: &str, service: &str) -> Vec<Object> {
        self.read_indexed(&IndexKey::SliceOfService([namespace, service].map(str::to_owned)))
    }

    fn candidate_services(&self, pod: &Object) -> Vec<Object> {
        self.index.candidate_services(pod).filter_map(|key| self.read(key)).collect()
    }

    fn scan_dependents<'a>(
        &'a self,
        resource: &str,
        namespace: &'a str,
        uid: &str,
        selector: Option<&'a LabelSelector>,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        let owned = self.index.lookup(&IndexKey::Owner(uid.to_owned()));
        let owned = owned.filter(|key| *key.resource == *resource && *key.namespace == *namespace);
        let mut by_name: BTreeMap<&str, &ObjectEntry> =
            owned.filter_map(|key| Some((&*key.name, self.state.get(key)?))).collect();
        if let Some(selector) = selector {
            by_name.extend(self.selected(resource, namespace, selector));
        }
        Box::new(by_name.into_values().filter_map(|entry| self.decode(entry)))
    }

    fn selected_pods<'a>(
        &'a self,
        namespace: &'a str,
        selector: &'a LabelSelector,
    ) -> Box<dyn Iterator<Item = Object> + 'a> {
        Box::new(self.selected("pods", namespace, selector).filter_map(|(_, entry)| self.decode(entry)))
    }

    fn linked(&self, link: &StorageLink) -> Vec<Object> {
        self.read_indexed(&IndexKey::Storage(link.clone()))
    }

    fn related(&self, link: &ObjectLink) -> Vec<Object> {
        self.read_indexed(&IndexKey::Related(link.clone()))
    }

    fn count_related(&self, link: &ObjectLink) -> usize {
        self.index.count(&IndexKey::Related(link.clone()))
    }

    fn last_seen(&self, node: &str) -> Option<Timestamp> {
        (self.term.context.last_seen)(node)
    }

    fn running_since(&self) -> Timestamp {
        time_before(self.term.context.clock.now(), self.term.context.running_since.elapsed())
    }

    fn listening_since(&self) -> Timestamp {
        let since = self.term.since.max((self.term.context.listening_since)());
        time_before(self.term.context.clock.now(), since.elapsed())
    }

    fn last_rejection(&self, key: &ObjectKey) -> Option<String> {
        self.refusals.get(&WorkItem { controller: self.controller_index, key: key.clone() }).cloned()
    }

    fn settings(&self) -> &ClusterSettings {
        &self.term.settings
    }

    fn masters(&self) -> Vec<String> {
        (self.term.context.masters)()
    }

    fn unavailable_masters(&self) -> Vec<String> {
        (self.term.context.unavailable_masters)()
    }
}
