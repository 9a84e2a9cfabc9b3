//! Device taint eviction: deletes the pods that use a device with a `NoExecute` taint, unless their claim
//! tolerates it. The keys are the ResourceSlices and DeviceTaintRules with such a taint, so a cluster without
//! one has no work.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::resource_slice::spec;
use xebec_model::taint::{Taint, Toleration};
use xebec_model::{
    Device, DeviceRequestAllocationResult, DeviceTaint, DeviceTaintSelector, DeviceToleration,
    ResourceClaimConsumerReference, TaintEffect, device, device_request_allocation_result as allocation,
    device_taint, device_taint_rule, device_taint_selector, device_toleration, pod, resource_claim,
    resource_claim_consumer_reference as consumer,
};

use crate::conditions;
use crate::controller::{Controller, ObjectKey};
use crate::nodes::eviction::{EvictionTime, Evictor, stamp_taint, toleration_start};
use crate::object_link::pool_link;
use crate::plan::Plan;
use crate::resources::{DEVICE_TAINT_RULES, PODS, RESOURCE_CLAIMS, RESOURCE_SLICES};
use crate::view::ClusterView;

const COMPONENT: &str = "device-taint-eviction";
const EVICTOR: Evictor = Evictor {
    component: COMPONENT,
    condition_reason: "DeletionByDeviceTaintManager",
    condition_message: "Device Taint manager: deleting due to NoExecute taint",
    event_reason: "DeviceTaintManagerEviction",
    event_message: |_| "Marking for deletion".to_owned(),
};
/// No index leads from a claim to the taints of its devices, so each taint looks for new claims.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The device taint eviction controller.
pub(crate) struct DeviceTaintEviction;

impl Controller for DeviceTaintEviction {
    fn name(&self) -> &'static str {
        COMPONENT
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        let is_evicting = !evicting_taints(resource, object).is_empty();
        is_evicting.then(|| ObjectKey::from_object(resource, object)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(source) = view.get(&key.resource, "", &key.name) else { return plan };
        let taints = evicting_taints(&key.resource, &source);
        if taints.is_empty() {
            return plan;
        }
        plan.requeue(RECHECK_INTERVAL);
        if key.resource == RESOURCE_SLICES && is_outdated(view, &source) {
            return plan;
        }
        let mut by_uid = BTreeMap::new();
        let mut needs_taint_times = false;
        for claim in view.scan(RESOURCE_CLAIMS, None) {
            for (taint, seconds) in limiting_taints(&claim, &taints) {
                let added = device_taint::TIME_ADDED.find(taint);
                needs_taint_times |= seconds > 0 && added.is_none();
                for pod in consumers(view, &claim) {
                    let time = eviction_time(&pod, added, seconds, now);
                    let (_, earliest) = by_uid.entry(pod.uid().to_owned()).or_insert((pod, time));
                    *earliest = earliest.earliest(time, now);
                }
            }
        }
        by_uid.values().for_each(|(pod, time)| EVICTOR.evict_when_due(pod, *time, now, &mut plan));
        if needs_taint_times {
            plan.update(&source, with_taint_times(source.clone(), now));
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let keys_of = |resource| view.scan(resource, None).flat_map(move |it| self.keys(view, resource, &it));
        keys_of(RESOURCE_SLICES).chain(keys_of(DEVICE_TAINT_RULES)).collect()
    }
}

/// Whether the driver has published a newer generation of the slice's pool. The scheduler reads only that.
fn is_outdated(view: &dyn ClusterView, slice: &Object) -> bool {
    let generation = spec::pool::GENERATION.get(slice);
    view.related(&pool_link(slice)).iter().any(|other| spec::pool::GENERATION.get(other) > generation)
}

/// A `NoExecute` taint and its devices.
struct EvictingTaint<'a> {
    /// The driver, the pool and the device. `None` stands for all.
    selector: [Option<&'a str>; 3],
    taint: &'a DeviceTaint,
}

fn evicting_taints<'a>(resource: &str, source: &'a Object) -> Vec<EvictingTaint<'a>> {
    let of_device = |device: &'a Device| {
        let driver = spec::DRIVER.get(source);
        let pool = spec::pool::NAME.get(source);
        let selector = [driver, pool, device::NAME.get(device)].map(Some);
        device::TAINTS.get(device).map(move |taint| EvictingTaint { selector, taint })
    };
    let mut taints: Vec<EvictingTaint<'a>> = match resource {
        RESOURCE_SLICES => spec::DEVICES.get(source).flat_map(of_device).collect(),
        // A rule without a selector selects nothing.
        DEVICE_TAINT_RULES => (device_taint_rule::spec::DEVICE_SELECTOR.find(source).into_iter())
            .zip(device_taint_rule::spec::TAINT.find(source))
            .map(|(selector, taint)| EvictingTaint { selector: selected_devices(selector), taint })
            .collect(),
        _ => Vec::new(),
    };
    taints.retain(|it| device_taint::EFFECT.get(it.taint) == TaintEffect::NoExecute.as_str());
    taints
}

fn selected_devices(selector: &DeviceTaintSelector) -> [Option<&str>; 3] {
    [device_taint_selector::DRIVER, device_taint_selector::POOL, device_taint_selector::DEVICE]
        .map(|field| field.find(selector))
}

/// The taints on a claim's devices that it does not tolerate forever, each with the tolerated seconds.
fn limiting_taints<'a>(claim: &Object, taints: &[EvictingTaint<'a>]) -> Vec<(&'a DeviceTaint, i64)> {
    let mut limiting = Vec::new();
    for allocated in resource_claim::status::allocation::devices::RESULTS.get(claim) {
        let id =
            [allocation::DRIVER, allocation::POOL, allocation::DEVICE].map(|field| field.find(allocated));
        for EvictingTaint { selector, taint } in taints {
            if selector.iter().zip(id).all(|(wanted, own)| wanted.is_none() || *wanted == own) {
                limiting.extend(tolerated_seconds(allocated, taint).map(|seconds| (*taint, seconds)));
            }
        }
    }
    limiting
}

/// `None` means forever. The shortest time of the matching tolerations counts, unless one has no limit.
fn tolerated_seconds(allocated: &DeviceRequestAllocationResult, taint: &DeviceTaint) -> Option<i64> {
    let value = device_taint::VALUE.get(taint).to_owned();
    let taint = Taint { value, ..Taint::new(device_taint::KEY.get(taint), TaintEffect::NoExecute) };
    let parse = |toleration: &DeviceToleration| Toleration {
        key: device_toleration::KEY.get(toleration).to_owned(),
        operator: device_toleration::OPERATOR.get(toleration).to_owned(),
        value: device_toleration::VALUE.get(toleration).to_owned(),
        effect: device_toleration::EFFECT.get(toleration).to_owned(),
        seconds: device_toleration::TOLERATION_SECONDS.find(toleration),
    };
    let tolerations = allocation::TOLERATIONS.get(allocated).map(parse);
    let matching = tolerations.filter(|toleration| toleration.tolerates(&taint));
    matching.map(|toleration| toleration.seconds).min().unwrap_or(Some(0))
}

/// The active pods for which a claim is reserved.
fn consumers(view: &dyn ClusterView, claim: &Object) -> Vec<Object> {
    let find = |consumer: &ResourceClaimConsumerReference| {
        let pod = view.get(PODS, claim.namespace(), consumer::NAME.get(consumer))?;
        (pod.uid() == consumer::UID.get(consumer) && pod::is_active(&pod)).then_some(pod)
    };
    resource_claim::status::RESERVED_FOR.get(claim).filter_map(find).collect()
}

fn eviction_time(pod: &Object, added: Option<Timestamp>, seconds: i64, now: Timestamp) -> EvictionTime {
    if seconds <= 0 {
        return EvictionTime::At(now);
    }
    let bound = conditions::transition_time(pod, "PodScheduled");
    EvictionTime::after(toleration_start(added, bound, now), seconds)
}

fn with_taint_times(mut source: Object, now: Timestamp) -> Object {
    let stamp = |taint: &mut DeviceTaint| stamp_taint(device_taint::TIME_ADDED, taint, now);
    device_taint_rule::spec::TAINT.find_mut(&mut source).into_iter().for_each(stamp);
    let devices = spec::DEVICES.items_mut(&mut source);
    devices.flat_map(|device| device::TAINTS.items_mut(device)).for_each(stamp);
    source
}

#[cfg(test)]
mod tests;
