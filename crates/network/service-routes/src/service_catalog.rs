//! Keeps each Service with its slices, and tells which Services a change has touched. The proxy and the ingress
//! compile only those again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_model::endpoint_slice;

use crate::endpoints::service_name;
use crate::route_budget::{left_out, service_routes, slice_routes};
use crate::seen_objects::SeenObjects;

/// The Services and slices of the last [`ServiceCatalog::update`].
#[derive(Default)]
pub struct ServiceCatalog {
    services: SeenObjects<Object>,
    slices: SeenObjects<Object>,
    namespaces: BTreeMap<String, BTreeMap<String, CatalogEntry>>,
}

/// What exists under the name of one Service.
#[derive(Default)]
pub struct CatalogEntry {
    /// `None` while it has only slices.
    pub service: Option<Arc<Object>>,
    /// Whether it is [left out](crate::route_budget).
    pub is_over_budget: bool,
    slices: Vec<Arc<Object>>,
    /// What it needs of its namespace's budget.
    routes: usize,
}

impl CatalogEntry {
    /// Its slices of one family.
    #[must_use]
    pub fn slices_of(&self, family: IpFamily) -> Vec<&Object> {
        let slices = self.slices.iter().map(Arc::as_ref);
        slices.filter(|slice| endpoint_slice::ADDRESS_TYPE.text(*slice) == family.name()).collect()
    }
}

/// What an update has changed.
#[derive(Debug, Default)]
pub struct CatalogChanges {
    /// The Services that have changed, by themselves, in a slice, or in whether they fit the budget.
    pub touched: BTreeSet<NamespacedName>,
    /// Whether any has changed by itself.
    pub has_changed_service: bool,
}

impl ServiceCatalog {
    /// A catalog for a reader without caches.
    pub fn new<'a>(
        services: impl IntoIterator<Item = &'a Object>,
        slices: impl IntoIterator<Item = &'a Object>,
    ) -> Self {
        let share = |object: &Object| Arc::new(object.clone());
        let mut catalog = Self::default();
        catalog.update(services.into_iter().map(share).collect(), slices.into_iter().map(share).collect());
        catalog
    }

    /// Takes the current lists of the caches.
    pub fn update(&mut self, services: Vec<Arc<Object>>, slices: Vec<Arc<Object>>) -> CatalogChanges {
        let services = self.services.replace(services);
        let slices = self.slices.replace(slices);
        let mut changes = CatalogChanges { has_changed_service: !services.is_empty(), ..Default::default() };
        for service in services.removed {
            self.touch(service.namespace(), service.name(), &mut changes).service = None;
        }
        for service in services.added {
            self.touch(service.namespace(), service.name(), &mut changes).service = Some(service.clone());
        }
        for slice in slices.removed {
            let entry = self.touch(slice.namespace(), service_name(&slice), &mut changes);
            entry.slices.retain(|other| !Arc::ptr_eq(other, &slice));
        }
        for slice in slices.added {
            self.touch(slice.namespace(), service_name(&slice), &mut changes).slices.push(slice.clone());
        }
        for name in &changes.touched {
            self.count_routes(name);
        }
        let namespaces: BTreeSet<String> =
            changes.touched.iter().map(|(namespace, _)| namespace.clone()).collect();
        for namespace in namespaces {
            self.apply_budget(namespace, &mut changes);
        }
        changes
    }

    /// `None` if there is neither such a Service nor a slice for it.
    #[must_use]
    pub fn get(&self, namespace: &str, name: &str) -> Option<&CatalogEntry> {
        self.namespaces.get(namespace)?.get(name)
    }

    /// `None` if there is no such Service.
    #[must_use]
    pub fn service(&self, namespace: &str, name: &str) -> Option<&Object> {
        self.get(namespace, name)?.service.as_deref()
    }

    /// Whether this Service is [left out](crate::route_budget).
    #[must_use]
    pub fn is_over_budget(&self, service: &Object) -> bool {
        self.get(service.namespace(), service.name()).is_some_and(|entry| entry.is_over_budget)
    }

    fn touch(&mut self, namespace: &str, name: &str, changes: &mut CatalogChanges) -> &mut CatalogEntry {
        changes.touched.insert((namespace.to_owned(), name.to_owned()));
        self.namespaces.entry(namespace.to_owned()).or_default().entry(name.to_owned()).or_default()
    }

    /// Also drops an entry that has become empty.
    fn count_routes(&mut self, (namespace, name): &NamespacedName) {
        let entries = self.namespaces.get_mut(namespace).expect("it was touched");
        let entry = entries.get_mut(name).expect("it was touched");
        let of_slices: usize = entry.slices.iter().map(|slice| slice_routes(slice)).sum();
        entry.routes = entry.service.as_deref().map_or(0, |service| service_routes(service) + of_slices);
        if entry.service.is_none() && entry.slices.is_empty() {
            entries.remove(name);
        }
    }

    /// Also drops a namespace that has become empty.
    fn apply_budget(&mut self, namespace: String, changes: &mut CatalogChanges) {
        let entries = self.namespaces.get_mut(&namespace).expect("it was touched");
        let routes = entries.iter().map(|(name, entry)| (name, entry.routes)).collect();
        let over_budget: BTreeSet<String> = left_out(&routes).into_iter().cloned().collect();
        for (name, entry) in &mut *entries {
            if entry.is_over_budget != over_budget.contains(name) {
                entry.is_over_budget = !entry.is_over_budget;
                changes.touched.insert((namespace.clone(), name.clone()));
            }
        }
        if entries.is_empty() {
            self.namespaces.remove(&namespace);
        }
    }
}
