//! A Service together with the ready pods that it sends traffic to.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::service::spec;
use xebec_model::{ServicePort, condition, pod};
pub(crate) use xebec_service_routes::endpoints::target_port;
use xebec_service_routes::load_balancer::TransportPort;
use xebec_traffic::Workload;

use super::cluster_facts::ClusterFacts;

pub(crate) struct ServiceBackend<'a> {
    pub(crate) service: &'a Object,
    /// Empty for a Service without a selector, and for one whose pods are not known.
    pub(crate) pods: Vec<&'a Object>,
}

impl<'a> ServiceBackend<'a> {
    pub(crate) fn new(facts: &'a ClusterFacts, service: &'a Object) -> Self {
        let selector = spec::SELECTOR.get(service);
        let mut pods = Vec::new();
        if !selector.is_empty() {
            pods = facts.pods_matching(service.namespace(), &LabelSelector::from_pairs(selector));
            pods.retain(|pod| pod::is_ready(pod) && pod::is_active(pod));
        }
        Self { service, pods }
    }

    pub(crate) fn find(facts: &'a ClusterFacts, namespace: &str, name: &str) -> Option<Self> {
        Some(Self::new(facts, facts.find("Service", namespace, name)?))
    }

    pub(crate) fn ports(&self) -> impl Iterator<Item = &'a ServicePort> + use<'a> {
        spec::PORTS.get(self.service)
    }

    pub(crate) fn find_port(&self, called: TransportPort) -> Option<&'a ServicePort> {
        self.ports().find(|port| TransportPort::declared(port) == Some(called))
    }

    /// When the oldest of the pods became ready. What has failed before was not the fault of these.
    pub(crate) fn serves_since(&self) -> u32 {
        let times =
            self.pods.iter().map(|pod| condition::LAST_TRANSITION_TIME.find(condition::get(pod, "Ready")));
        times.flatten().min().and_then(|time| time.as_second().try_into().ok()).unwrap_or_default()
    }

    /// The workload of the pods, if they all have the same.
    pub(crate) fn workload(&self) -> Option<Workload> {
        let first = Workload::from_pod(self.pods.first()?);
        self.pods.iter().all(|pod| Workload::from_pod(pod) == first).then_some(first)
    }

    /// Who answers for the Service: `Deployment web`, or else `Service web`.
    pub(crate) fn server(&self) -> String {
        self.workload()
            .map_or_else(|| format!("Service {}", self.service.name()), |workload| workload.to_string())
    }
}

/// The Services that select a pod.
pub(crate) fn services_of<'a>(facts: &'a ClusterFacts, pod: &Object) -> Vec<&'a Object> {
    let mut services = facts.in_namespace("Service", pod.namespace());
    services.retain(|service| selects(service, pod));
    services
}

pub(crate) fn selects(service: &Object, pod: &Object) -> bool {
    let pairs = spec::SELECTOR.get(service);
    !pairs.is_empty() && LabelSelector::from_pairs(pairs).matches(pod)
}
