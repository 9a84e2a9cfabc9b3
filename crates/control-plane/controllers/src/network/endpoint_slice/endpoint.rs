//! Builds the endpoint of a pod for a Service.

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::sleep_names::is_asleep;
use xebec_model::{Endpoint, endpoint, pod, service};

use super::IpFamily;
use crate::owner::owner_selector;

/// Returns the endpoint. `None` if the pod is terminated or has no address of the IP family.
pub(crate) fn endpoint_for_pod(service: &Object, pod: &Object, family: IpFamily) -> Option<Endpoint> {
    if pod::is_terminal(pod) {
        return None;
    }
    let address = pod::addresses(pod).find(|address| family.has(*address))?;
    let publishes_not_ready = service::spec::PUBLISH_NOT_READY_ADDRESSES.get(service);
    let serving = pod::is_ready(pod);
    let terminating = pod.is_terminating();
    let ready = publishes_not_ready || (serving && !terminating);
    let mut endpoint = Endpoint::from(json!({
        "addresses": [address],
        "conditions": {"ready": ready, "serving": serving, "terminating": terminating},
        "targetRef": {"kind": "Pod", "namespace": pod.namespace(), "name": pod.name(), "uid": pod.uid()},
    }));
    if let Some(node) = pod::node_name(pod) {
        endpoint::NODE_NAME.set(&mut endpoint, node);
    }
    let hostname = pod::spec::HOSTNAME.get(pod);
    if !hostname.is_empty() && pod::spec::SUBDOMAIN.get(pod) == service.name() {
        endpoint::HOSTNAME.set(&mut endpoint, hostname);
    }
    Some(endpoint)
}

/// Keeps new connections from a pod of one of these workloads if that sleeps, or if the pod is ending. They wait for
/// the next pod instead.
pub(super) fn withdraw_for_sleep(endpoint: &mut Endpoint, pod: &Object, sleepers: &[Object]) {
    let owner = sleepers.iter().find(|it| owner_selector(it).is_some_and(|selector| selector.matches(pod)));
    if owner.is_some_and(|workload| is_asleep(workload) || pod.is_terminating()) {
        endpoint::conditions::READY.set(endpoint, false);
        endpoint::conditions::SERVING.set(endpoint, false);
    }
}
