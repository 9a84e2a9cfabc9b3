//! Builds the endpoint of a pod for a Service.

use std::net::IpAddr;

use serde_json::{Value, json};
use xebec_api::object::Object;

use crate::fields::{endpoint, pod, service};
use crate::pods;

/// Returns the endpoint. `None` if the pod is terminated or has no address of the IP family.
pub(crate) fn endpoint_for_pod(service: &Object, pod: &Object, family: &str) -> Option<Value> {
    if pods::is_terminal(pod) {
        return None;
    }
    let address = pod_address(pod, family)?;
    let publishes_not_ready = service::PUBLISH_NOT_READY_ADDRESSES.get(service);
    let (serving, terminating) = (pods::is_ready(pod), pod.is_terminating());
    let ready = publishes_not_ready || (serving && !terminating);
    let mut endpoint = json!({
        "addresses": [address],
        "conditions": {"ready": ready, "serving": serving, "terminating": terminating},
        "targetRef": {"kind": "Pod", "namespace": pod.namespace(), "name": pod.name(), "uid": pod.uid()},
    });
    let node = pod::NODE_NAME.get(pod);
    if !node.is_empty() {
        endpoint::NODE_NAME.set(&mut endpoint, node);
    }
    let hostname = pod::HOSTNAME.get(pod);
    if !hostname.is_empty() && pod::SUBDOMAIN.get(pod) == service.name() {
        endpoint::HOSTNAME.set(&mut endpoint, hostname);
    }
    Some(endpoint)
}

/// Copies the fields that identify the pod behind an address. EndpointSlices and Endpoints share them.
pub(crate) fn copy_target(from: &Value, to: &mut Value) {
    endpoint::HOSTNAME.copy(from, to);
    endpoint::NODE_NAME.copy(from, to);
    endpoint::TARGET_REF.copy(from, to);
}

fn pod_address(pod: &Object, family: &str) -> Option<String> {
    let listed = pod::IPS.get(pod).iter().map(|entry| pod::IP.get(entry));
    let mut addresses = listed.chain([pod::PRIMARY_IP.get(pod)]);
    let has_family =
        |text: &&str| text.parse::<IpAddr>().is_ok_and(|address| address.is_ipv4() == (family == "IPv4"));
    addresses.find(has_family).map(str::to_owned)
}
