//! Extended resources that a DeviceClass provides: creates one ResourceClaim for a pod that requests them, and
//! names it in the pod's status. From then on it is one of the pod's claims.
//!
//! Nodes that advertise such a resource themselves come first: a pod gets a claim only if it fits on none.

use jiff::Timestamp;
use xebec_admission::quota::{CLASS_RESOURCE_PREFIX, EXTENDED_CLAIM};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::pod::{FAILED_CLAIM_CREATION, node_name};
use xebec_model::resources::requests;
use xebec_model::well_known::MAX_DEVICES_PER_CLAIM;
use xebec_model::{container, device_class, pod, resource_claim};

use crate::conditions;
use crate::controller::{Controller, ObjectKey};
use crate::nodes::resource_claim::generated_name;
use crate::owner::set_dependent_metadata;
use crate::plan::Plan;
use crate::resources::{DEVICE_CLASSES, PODS, RESOURCE_CLAIMS};
use crate::view::ClusterView;

const COMPONENT: &str = "extended-resources";

/// The controller of the claims for extended resources.
pub(crate) struct ExtendedResources;

impl Controller for ExtendedResources {
    fn name(&self) -> &'static str {
        COMPONENT
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            PODS if is_waiting(object) => vec![ObjectKey::from_object(PODS, object)],
            DEVICE_CLASSES => self.initial_keys(view),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(pod) = view.get(PODS, &key.namespace, &key.name).filter(is_waiting) else { return plan };
        if let Some(error) = view.last_rejection(key) {
            plan.warn(COMPONENT, &pod, FAILED_CLAIM_CREATION, error);
        }
        match DeviceRequests::for_pod(&pod, &view.list(DEVICE_CLASSES, None)) {
            Some(wanted) if wanted.requests.is_empty() => {}
            Some(wanted) => provide(view, &pod, wanted, &mut plan),
            None => {
                let message =
                    format!("a pod can get at most {MAX_DEVICES_PER_CLAIM} devices as extended resources");
                plan.warn_once(view, COMPONENT, &pod, FAILED_CLAIM_CREATION, message);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        if view.names(DEVICE_CLASSES).is_empty() {
            return Vec::new();
        }
        view.scan(PODS, None).flat_map(|pod| self.keys(view, PODS, &pod)).collect()
    }
}

/// Whether the scheduler has found no node for a pod with extended resources.
fn is_waiting(pod: &Object) -> bool {
    node_name(pod).is_none()
        && conditions::reason(pod, "PodScheduled") == "Unschedulable"
        && pod::is_active(pod)
        && requests(pod).other.keys().any(|name| name.contains('/'))
}

fn provide(view: &dyn ClusterView, pod: &Object, wanted: DeviceRequests, plan: &mut Plan) {
    let name = generated_name(pod, COMPONENT);
    if view.get(RESOURCE_CLAIMS, pod.namespace(), &name).is_none() {
        let mut claim = Object::default();
        set_dependent_metadata(&mut claim, "resource.k8s.io/v1", "ResourceClaim", &name, pod);
        metadata::ANNOTATIONS.insert(&mut claim, EXTENDED_CLAIM, "true");
        resource_claim::spec::devices::REQUESTS.set(&mut claim, wanted.requests);
        plan.create(claim);
    } else if pod::status::EXTENDED_RESOURCE_CLAIM_STATUS.is_set(pod) {
        return;
    }
    let mut new = pod.clone();
    let status = json!({"resourceClaimName": name, "requestMappings": wanted.mappings});
    pod::status::EXTENDED_RESOURCE_CLAIM_STATUS.set(&mut new, status);
    plan.update_status(pod, new);
}

/// One request for each device, so that an init container can use some devices of the later containers.
#[derive(Default)]
struct DeviceRequests {
    requests: Vec<Value>,
    mappings: Vec<Value>,
}

impl DeviceRequests {
    /// `None` if the pod needs too many devices.
    fn for_pod(pod: &Object, classes: &[Object]) -> Option<Self> {
        let mut wanted = Self::default();
        for resource in requests(pod).other.keys() {
            if let Some(class) = find_class(classes, resource) {
                wanted.add_resource(pod, resource, class.name())?;
            }
        }
        Some(wanted)
    }

    fn add_resource(&mut self, pod: &Object, resource: &str, class: &str) -> Option<()> {
        let mut first_free = self.requests.len();
        let init_containers = pod::spec::INIT_CONTAINERS.get(pod);
        let init_containers = init_containers.map(|it| (it, container::is_sidecar(it)));
        for (user, keeps_devices) in
            init_containers.chain(pod::spec::CONTAINERS.get(pod).map(|it| (it, true)))
        {
            let count =
                container::resources::REQUESTS.get(user).get(resource).map_or(0, |amount| amount.value());
            let end = first_free
                .checked_add(usize::try_from(count).ok()?)
                .filter(|end| *end <= MAX_DEVICES_PER_CLAIM)?;
            for number in first_free..end {
                let name = format!("device-{number}");
                if number == self.requests.len() {
                    let exactly =
                        json!({"deviceClassName": class, "allocationMode": "ExactCount", "count": 1});
                    self.requests.push(json!({"name": name, "exactly": exactly}));
                }
                let user = container::NAME.get(user);
                self.mappings
                    .push(json!({"containerName": user, "resourceName": resource, "requestName": name}));
            }
            if keeps_devices {
                first_free = end;
            }
        }
        Some(())
    }
}

/// Of several classes for one resource, the newest counts, and then the first by name.
fn find_class<'a>(classes: &'a [Object], resource: &str) -> Option<&'a Object> {
    let provides = |class: &&Object| {
        device_class::spec::EXTENDED_RESOURCE_NAME.get(class) == resource
            || resource.strip_prefix(CLASS_RESOURCE_PREFIX) == Some(class.name())
    };
    classes.iter().rev().filter(provides).max_by_key(|class| metadata::CREATION_TIMESTAMP.find(class))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::tests::TestCluster;

    fn user(name: &str, gpus: &str) -> Value {
        json!({"name": name, "resources": {"requests": {"example.com/gpu": gpus, "example.com/other": "1"}}})
    }

    fn cluster_with_pod(spec: Value) -> TestCluster {
        let mut cluster = TestCluster::new();
        cluster.put(
            json!({"apiVersion": "resource.k8s.io/v1", "kind": "DeviceClass", "metadata": {"name": "gpu"},
            "spec": {"extendedResourceName": "example.com/gpu"}}),
        );
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": "train"},
            "spec": spec}),
        );
        assert_eq!(cluster.run_controllers(&[&ExtendedResources]), "", "the scheduler comes first");
        let conditions = json!([{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]);
        cluster
            .edit_unchecked(PODS, "default", "train", |pod| pod.set(&["status", "conditions"], conditions));
        cluster
    }

    #[test]
    fn containers_get_their_own_devices_and_init_containers_borrow_them() {
        let mut sidecar = user("sidecar", "1");
        sidecar["restartPolicy"] = "Always".into();
        let mut cluster = cluster_with_pod(json!({
            "initContainers": [sidecar, user("init", "2")], "containers": [user("a", "1"), user("b", "1")],
        }));
        cluster.run_controllers(&[&ExtendedResources]);
        let pod = cluster.list(PODS, None).remove(0);
        let claim = cluster.list(RESOURCE_CLAIMS, None).remove(0);
        assert_eq!(pod.text(&["status", "extendedResourceClaimStatus", "resourceClaimName"]), claim.name());
        assert_eq!(
            (resource_claim::spec::devices::REQUESTS.get(&claim).len(), claim.controller_uid()),
            (3, Some(pod.uid()))
        );
        let mappings =
            pod::status::extended_resource_claim_status::REQUEST_MAPPINGS.get(&pod).map(|it| it.json());
        let mappings: Vec<_> =
            mappings.map(|it| format!("{}={}", it["containerName"], it["requestName"])).collect();
        expect![[
            r#""sidecar"="device-0" "init"="device-1" "init"="device-2" "a"="device-1" "b"="device-2""#
        ]]
        .assert_eq(&mappings.join(" "));
    }

    #[test]
    fn too_many_devices_are_refused() {
        let mut cluster = cluster_with_pod(json!({"containers": [user("a", "1000000000")]}));
        cluster.reconcile(&ExtendedResources, &ObjectKey::new(PODS, "default", "train"));
        assert!(cluster.take_log().contains(FAILED_CLAIM_CREATION));
        assert_eq!(cluster.list(RESOURCE_CLAIMS, None), []);
    }
}
