//! Measures objects for one quota, and adds them up. Of most kinds only the number counts, so they are not read.
//!
//! The devices of a ResourceClaim also count as the extended resources of their class. A pod that requests such a
//! resource gets a claim for it, and the two count once.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_kinds::admission::resource_list::add;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::{device_class, resource_quota};

use super::{
    CLASS_RESOURCE_PREFIX, DEVICE_CLAIMS, DEVICES_OF_CLASS, EXTENDED_CLAIM, ResourceList, covers, hard,
    is_counted_by_content, is_extended_request, limits_kind, usage,
};

/// The objects of a quota's namespace.
pub trait CountedObjects {
    /// The number of objects of a kind.
    fn count(&self, row: &Resource) -> usize;

    /// The result of [`QuotaMeter::measure`] for each object of a kind.
    fn measure(&self, row: &Resource, meter: &QuotaMeter<'_>) -> Vec<Arc<ObjectUsage>>;
}

/// What an object uses of the resources that one quota limits.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ObjectUsage {
    /// The amount of each resource.
    pub amounts: ResourceList,
    /// For a claim that provides a pod's extended resources, the uid of that pod.
    pub claimed_for: Option<String>,
    /// For a pod that requests extended resources, its uid.
    pod_uid: Option<String>,
}

/// The rules of one quota. Meters with the same hash measure the same.
pub struct QuotaMeter<'a> {
    quota: &'a Object,
    hard: ResourceList,
    /// The `extendedResourceName` of each DeviceClass that has one.
    class_resources: BTreeMap<String, String>,
}

impl<'a> QuotaMeter<'a> {
    /// Reads the `device_classes` only if the quota limits an extended resource.
    pub fn new(quota: &'a Object, device_classes: impl Iterator<Item = Object>) -> Self {
        let hard = hard(quota);
        let mut class_resources = BTreeMap::new();
        if hard.keys().any(|name| is_extended_request(name)) {
            class_resources.extend(device_classes.filter_map(|class| {
                let resource = device_class::spec::EXTENDED_RESOURCE_NAME.non_empty(&class)?;
                Some((class.name().to_owned(), resource.to_owned()))
            }));
        }
        Self { quota, hard, class_resources }
    }

    /// The usage of one object. One outside the quota's scopes has none.
    #[must_use]
    pub fn measure(&self, row: &Resource, object: &Object) -> ObjectUsage {
        if covers(self.quota, row, object) {
            self.measure_unscoped(row, object)
        } else {
            ObjectUsage::default()
        }
    }

    /// Like [`Self::measure`], but ignores the scopes.
    #[must_use]
    pub fn measure_unscoped(&self, row: &Resource, object: &Object) -> ObjectUsage {
        let mut measured = ObjectUsage { amounts: usage(row, object), ..ObjectUsage::default() };
        if row.storage_name() == DEVICE_CLAIMS {
            let requests = self.to_extended_requests(&measured.amounts);
            add(&mut measured.amounts, &requests);
            if ANNOTATIONS.get(object).text(EXTENDED_CLAIM) == "true" {
                measured.claimed_for = object.controller_uid().map(str::to_owned);
            }
        } else if measured.amounts.keys().any(|name| is_extended_request(name)) {
            measured.pod_uid = Some(object.uid().to_owned());
        }
        measured.amounts.retain(|name, _| self.hard.contains_key(name));
        measured
    }

    /// The usage of all objects that can use one of the resources in `limits`.
    pub fn measure_namespace(
        &self,
        kinds: &KindRegistry,
        limits: &ResourceList,
        objects: &dyn CountedObjects,
    ) -> Vec<Arc<ObjectUsage>> {
        let mut usages = Vec::new();
        for row in kinds.stored().filter(|row| limits_kind(limits, row)) {
            if is_counted_by_content(row) {
                usages.extend(objects.measure(row, self));
            } else {
                let count = Quantity::from_value(i64::try_from(objects.count(row)).unwrap_or(i64::MAX));
                let mut all = self.measure(row, &Object::default());
                all.amounts.values_mut().for_each(|amount| *amount = count);
                usages.push(Arc::new(all));
            }
        }
        usages
    }

    /// The usage of every limited resource.
    pub fn count_usage(&self, kinds: &KindRegistry, objects: &dyn CountedObjects) -> ResourceList {
        sum_usage(&self.hard, &self.measure_namespace(kinds, &self.hard, objects))
    }

    fn to_extended_requests(&self, devices: &ResourceList) -> ResourceList {
        let mut requests = ResourceList::new();
        for (name, count) in devices {
            let Some(class) = name.strip_suffix(DEVICES_OF_CLASS) else { continue };
            requests.insert(format!("requests.{CLASS_RESOURCE_PREFIX}{class}"), *count);
            if let Some(resource) = self.class_resources.get(class) {
                add(&mut requests, &[(format!("requests.{resource}"), *count)].into());
            }
        }
        requests
    }
}

impl Hash for QuotaMeter<'_> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        resource_quota::SPEC.json(self.quota).hash(hasher);
        self.class_resources.hash(hasher);
    }
}

/// The sum for each resource in `limits`. The claims of a pod add only what exceeds its requests.
#[must_use]
pub fn sum_usage(limits: &ResourceList, usages: &[Arc<ObjectUsage>]) -> ResourceList {
    let mut sums: ResourceList = limits.keys().map(|name| (name.clone(), Quantity::from_value(0))).collect();
    let mut unclaimed_by_pod: BTreeMap<&str, ResourceList> =
        usages.iter().filter_map(|usage| Some((usage.pod_uid.as_deref()?, usage.amounts.clone()))).collect();
    for usage in usages {
        for (name, &amount) in &usage.amounts {
            let Some(sum) = sums.get_mut(name) else { continue };
            *sum = *sum + amount;
            if let Some(pod) = usage.claimed_for.as_deref()
                && let Some(unclaimed) = unclaimed_by_pod.get_mut(pod).and_then(|pod| pod.get_mut(name))
            {
                let counted_twice = if amount < *unclaimed { amount } else { *unclaimed };
                *unclaimed = *unclaimed - counted_twice;
                *sum = *sum - counted_twice;
            }
        }
    }
    sums
}
