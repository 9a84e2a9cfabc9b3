//! The classes, slices, taint rules and claims of a cluster, updated object by object.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_model::device_request_allocation_result::{ADMIN_ACCESS, DEVICE, DRIVER, POOL};
use xebec_model::resource_claim::status;
use xebec_model::taint::Taint;
use xebec_model::{
    DeviceClassConfiguration, DeviceTaintSelector, device_class, device_taint_rule, device_taint_selector,
};

use super::device_selector::DeviceSelector;
use super::resource_slice::{DeviceId, PoolId, PublishedDevice, ResourceSlice, parse_taint};

pub(crate) const DEVICE_CLAIMS: &str = "resource.k8s.io/resourceclaims";
const CLASSES: &str = "resource.k8s.io/deviceclasses";
const SLICES: &str = "resource.k8s.io/resourceslices";
const TAINT_RULES: &str = "resource.k8s.io/devicetaintrules";

/// The devices of a cluster and the claims to them.
#[derive(Debug, Default)]
pub struct DeviceInventory {
    classes: BTreeMap<String, DeviceClass>,
    slices: BTreeMap<String, ResourceSlice>,
    /// The names of slices by [`ResourceSlice::node`].
    slices_by_node: BTreeMap<String, BTreeSet<String>>,
    slices_by_pool: BTreeMap<PoolId, BTreeSet<String>>,
    /// The `deviceSelector` and the taint of each rule.
    taint_rules: BTreeMap<String, (Option<DeviceTaintSelector>, Option<Taint>)>,
    claims: BTreeMap<(String, String), Object>,
    /// The names of the claims that hold each device, with their namespaces.
    holders: BTreeMap<DeviceId, BTreeSet<String>>,
}

#[derive(Debug)]
pub(super) struct DeviceClass {
    pub(super) selector: Result<DeviceSelector, String>,
    pub(super) config: Vec<DeviceClassConfiguration>,
}

/// The devices that a node can use.
#[derive(Default)]
pub(super) struct NodeDevices<'a> {
    pub(super) devices: Vec<&'a PublishedDevice>,
    /// A pool that its driver is still publishing. Its devices are left out.
    pub(super) incomplete_pool: Option<&'a PoolId>,
}

impl DeviceInventory {
    /// The storage names of the resources that [`DeviceInventory::apply`] reads.
    pub const RESOURCES: &[&str] = &[DEVICE_CLAIMS, CLASSES, SLICES, TAINT_RULES];

    /// Takes note of a new, changed or deleted object.
    pub fn apply(&mut self, resource: &str, object: &Object, deleted: bool) {
        let name = object.name().to_owned();
        match resource {
            DEVICE_CLAIMS => self.apply_claim(object, deleted),
            SLICES => self.apply_slice(object, deleted),
            CLASSES if deleted => drop(self.classes.remove(&name)),
            CLASSES => {
                let config = device_class::spec::CONFIG.get(object).cloned().collect();
                let selector = DeviceSelector::parse(device_class::spec::SELECTORS.get(object));
                self.classes.insert(name, DeviceClass { selector, config });
            }
            TAINT_RULES if deleted => drop(self.taint_rules.remove(&name)),
            TAINT_RULES => {
                let selector = device_taint_rule::spec::DEVICE_SELECTOR.find(object).cloned();
                self.taint_rules
                    .insert(name, (selector, parse_taint(device_taint_rule::spec::TAINT.get(object))));
            }
            _ => {}
        }
    }

    fn apply_claim(&mut self, claim: &Object, deleted: bool) {
        let key = (claim.namespace().to_owned(), claim.name().to_owned());
        let holder = format!("{}/{}", key.0, key.1);
        if let Some(old) = self.claims.remove(&key) {
            held_devices(&old).for_each(|device| remove_from_index(&mut self.holders, &device, &holder));
        }
        if !deleted {
            for device in held_devices(claim) {
                self.holders.entry(device).or_default().insert(holder.clone());
            }
            self.claims.insert(key, claim.clone());
        }
    }

    fn apply_slice(&mut self, object: &Object, deleted: bool) {
        let name = object.name();
        if let Some(old) = self.slices.remove(name) {
            remove_from_index(&mut self.slices_by_node, &old.node, name);
            remove_from_index(&mut self.slices_by_pool, &old.pool, name);
        }
        if !deleted {
            let slice = ResourceSlice::from_object(object);
            self.slices_by_node.entry(slice.node.clone()).or_default().insert(name.to_owned());
            self.slices_by_pool.entry(slice.pool.clone()).or_default().insert(name.to_owned());
            self.slices.insert(name.to_owned(), slice);
        }
    }

    pub(super) fn claim(&self, namespace: &str, name: &str) -> Option<&Object> {
        self.claims.get(&(namespace.to_owned(), name.to_owned()))
    }

    pub(super) fn class(&self, name: &str) -> Option<&DeviceClass> {
        self.classes.get(name)
    }

    pub(super) fn is_held(&self, device: &DeviceId) -> bool {
        self.holders.contains_key(device)
    }

    /// The taints of a device: its driver's, and those of DeviceTaintRules.
    pub(super) fn taints<'a>(&'a self, device: &'a PublishedDevice) -> impl Iterator<Item = &'a Taint> {
        let DeviceId { driver, pool, name } = &device.id;
        let selects = move |selector: &DeviceTaintSelector| {
            let parts = [
                (device_taint_selector::DRIVER, driver),
                (device_taint_selector::POOL, pool),
                (device_taint_selector::DEVICE, name),
            ];
            parts.iter().all(|(field, own)| field.find(selector).is_none_or(|selected| selected == *own))
        };
        let from_rules =
            self.taint_rules.values().filter(move |(selector, _)| selector.as_ref().is_some_and(selects));
        device.taints.iter().chain(from_rules.filter_map(|(_, taint)| taint.as_ref()))
    }

    /// Only the newest generation of a pool counts, and only once all its slices are there.
    pub(super) fn devices_on(&self, node: &str, labels: &BTreeMap<String, String>) -> NodeDevices<'_> {
        let mut found = NodeDevices::default();
        for slice in self
            .named_slices(self.slices_by_node.get(node))
            .chain(self.named_slices(self.slices_by_node.get("")))
        {
            let pool = || self.named_slices(self.slices_by_pool.get(&slice.pool));
            let mut reachable =
                slice.devices.iter().filter(|device| device.reach.includes(node, labels)).peekable();
            if reachable.peek().is_none() || pool().any(|other| other.generation > slice.generation) {
                continue;
            }
            if pool().filter(|other| other.generation == slice.generation).count() == slice.pool_slices {
                found.devices.extend(reachable);
            } else {
                found.incomplete_pool = Some(&slice.pool);
            }
        }
        found
    }

    fn named_slices<'a>(
        &'a self,
        names: Option<&'a BTreeSet<String>>,
    ) -> impl Iterator<Item = &'a ResourceSlice> {
        names.into_iter().flatten().filter_map(|name| self.slices.get(name))
    }
}

fn held_devices(claim: &Object) -> impl Iterator<Item = DeviceId> {
    status::allocation::devices::RESULTS.get(claim).filter(|result| !ADMIN_ACCESS.get(result)).map(|result| {
        let [driver, pool, name] = [DRIVER, POOL, DEVICE].map(|field| field.get(result).to_owned());
        DeviceId { driver, pool, name }
    })
}

fn remove_from_index<K: Ord>(index: &mut BTreeMap<K, BTreeSet<String>>, key: &K, name: &str) {
    if index.get_mut(key).is_some_and(|names| names.remove(name) && names.is_empty()) {
        index.remove(key);
    }
}
