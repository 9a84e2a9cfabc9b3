//! Device taint eviction: deletes the pods that use a device with a `NoExecute` taint, unless their claim
//! tolerates it. The keys are the ResourceSlices and DeviceTaintRules with such a taint, so a cluster without
//! one has no work.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;
use xebec_api::object::Object;
use xebec_model::taint::{Taint, Toleration};

use crate::controller::{Controller, ObjectKey};
use crate::fields::{device, resource_claim};
use crate::plan::Plan;
use crate::resources::{DEVICE_TAINT_RULES, PODS, RESOURCE_CLAIMS, RESOURCE_SLICES};
use crate::view::ClusterView;
use crate::{conditions, pods};

const COMPONENT: &str = "device-taint-eviction";
const NO_EXECUTE: &str = "NoExecute";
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
        let mut evicted = BTreeMap::new();
        let mut needs_taint_times = false;
        for claim in view.scan(RESOURCE_CLAIMS, None) {
            for (taint, seconds) in limiting_taints(&claim, &taints) {
                let added = device::TIME_ADDED.get(taint);
                needs_taint_times |= seconds > 0 && added.is_none();
                for pod in consumers(view, &claim) {
                    match eviction_time(&pod, added.unwrap_or(now), seconds) {
                        Some(time) if seconds > 0 && time > now => plan.requeue_at(time, now),
                        Some(_) => drop(evicted.insert(pod.uid().to_owned(), pod)),
                        None => {}
                    }
                }
            }
        }
        evicted.values().for_each(|pod| evict(pod, now, &mut plan));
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
    view.list(RESOURCE_SLICES, None).iter().any(|other| {
        device::SLICE_DRIVER.get(other) == device::SLICE_DRIVER.get(slice)
            && device::SLICE_POOL.get(other) == device::SLICE_POOL.get(slice)
            && device::SLICE_GENERATION.get(other) > device::SLICE_GENERATION.get(slice)
    })
}

/// A `NoExecute` taint and its devices.
struct EvictingTaint<'a> {
    /// The driver, the pool and the device. `None` stands for all.
    selector: [Option<&'a str>; 3],
    taint: &'a Value,
}

fn evicting_taints<'a>(resource: &str, source: &'a Object) -> Vec<EvictingTaint<'a>> {
    let of_device = |device: &'a Value| {
        let (driver, pool) = (device::SLICE_DRIVER.get(source), device::SLICE_POOL.get(source));
        let selector = [driver, pool, device::NAME.get(device)].map(Some);
        device::TAINTS.get(device).iter().map(move |taint| EvictingTaint { selector, taint })
    };
    let mut taints: Vec<EvictingTaint<'a>> = match resource {
        RESOURCE_SLICES => device::SLICE_DEVICES.get(source).iter().flat_map(of_device).collect(),
        // A rule without a selector selects nothing.
        DEVICE_TAINT_RULES => (device::RULE_SELECTOR.get(source).into_iter())
            .zip(device::RULE_TAINT.get(source))
            .map(|(selector, taint)| EvictingTaint { selector: device_id(selector), taint })
            .collect(),
        _ => Vec::new(),
    };
    taints.retain(|it| device::EFFECT.get(it.taint) == NO_EXECUTE);
    taints
}

fn device_id(holder: &Value) -> [Option<&str>; 3] {
    [device::DRIVER.find(holder), device::POOL.find(holder), device::DEVICE.find(holder)]
}

/// The taints on a claim's devices that it does not tolerate forever, each with the tolerated seconds.
fn limiting_taints<'a>(claim: &Object, taints: &[EvictingTaint<'a>]) -> Vec<(&'a Value, u64)> {
    let mut limiting = Vec::new();
    for allocated in resource_claim::ALLOCATED_DEVICES.get(claim) {
        let id = device_id(allocated);
        for EvictingTaint { selector, taint } in taints {
            if selector.iter().zip(id).all(|(wanted, own)| wanted.is_none() || *wanted == own) {
                limiting.extend(tolerated_seconds(allocated, taint).map(|seconds| (*taint, seconds)));
            }
        }
    }
    limiting
}

/// `None` means forever. The shortest time of the matching tolerations counts, unless one has no limit.
fn tolerated_seconds(allocated: &Value, taint: &Value) -> Option<u64> {
    let value = device::VALUE.get(taint).to_owned();
    let taint = Taint { value, ..Taint::new(device::KEY.get(taint), NO_EXECUTE) };
    let parse = |toleration: &Value| Toleration {
        key: device::KEY.get(toleration).to_owned(),
        operator: device::OPERATOR.get(toleration).to_owned(),
        value: device::VALUE.get(toleration).to_owned(),
        effect: device::EFFECT.get(toleration).to_owned(),
        seconds: device::TOLERATION_SECONDS.find(toleration),
    };
    let tolerations = device::TOLERATIONS.get(allocated).iter().map(parse);
    let matching = tolerations.filter(|toleration| toleration.tolerates(&taint));
    let seconds = matching.map(|toleration| toleration.seconds).min().unwrap_or(Some(0))?;
    Some(u64::try_from(seconds).unwrap_or_default())
}

/// The active pods for which a claim is reserved.
fn consumers(view: &dyn ClusterView, claim: &Object) -> Vec<Object> {
    let find = |consumer: &Value| {
        let pod = view.get(PODS, claim.namespace(), resource_claim::CONSUMER_NAME.get(consumer))?;
        (pod.uid() == resource_claim::CONSUMER_UID.get(consumer) && pods::is_active(&pod)).then_some(pod)
    };
    resource_claim::RESERVED_FOR.get(claim).iter().filter_map(find).collect()
}

/// The time of a pod that came after the taint starts with its binding, or replacements would not run at all.
fn eviction_time(pod: &Object, added: Timestamp, seconds: u64) -> Option<Timestamp> {
    let start = conditions::transition_time(pod, "PodScheduled").map_or(added, |bound| bound.max(added));
    start.checked_add(Duration::from_secs(seconds)).ok()
}

fn evict(pod: &Object, now: Timestamp, plan: &mut Plan) {
    let cause = "Device Taint manager: deleting due to NoExecute taint";
    pods::mark_disrupted(pod, "DeletionByDeviceTaintManager", cause, now, plan);
    plan.delete(PODS, pod);
    plan.record(COMPONENT, pod, "DeviceTaintManagerEviction", "Marking for deletion".to_owned());
}

/// Sets `timeAdded` on the taints without it, or a toleration's time would start again with each reconcile.
fn with_taint_times(mut source: Object, now: Timestamp) -> Object {
    let stamp = |taint: &Value| {
        let mut taint = taint.clone();
        if device::TIME_ADDED.get(&taint).is_none() {
            device::TIME_ADDED.set(&mut taint, now);
        }
        taint
    };
    if let Some(taint) = device::RULE_TAINT.get(&source).map(stamp) {
        device::RULE_TAINT.set(&mut source, taint);
        return source;
    }
    let mut devices = device::SLICE_DEVICES.get(&source).to_vec();
    for device in &mut devices {
        let taints = device::TAINTS.get(device).iter().map(stamp).collect();
        device::TAINTS.set_or_omit(device, taints);
    }
    device::SLICE_DEVICES.set(&mut source, devices);
    source
}

#[cfg(test)]
mod tests;
