//! Finds what the cluster itself lacks for traffic to arrive: a node's proxy, the ingress, or a node that announces an
//! address.

use xebec_apimachinery::object::Object;
use xebec_model::service::has_cluster_ip;
use xebec_model::well_known::NETWORK_TEST_FAILED;
use xebec_model::{condition, pod};
use xebec_service_routes::load_balancer::pool_addresses;
use xebec_traffic::{Caller, NodeCoverage, SystemServer, TrafficReport};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::ServiceBackend;
use crate::explanation::Explanation;
use crate::kinds::node;

/// Explains a node on which the proxy does not run.
pub(crate) fn explain_node(facts: &ClusterFacts, node: &Object) -> Option<Explanation> {
    let coverage = facts.traffic.as_ref()?.nodes.iter().find(|coverage| coverage.name == node.name())?;
    explain_missing_proxy(node, coverage)
}

/// Explains a Service by a node that has no proxy, or by one of its pods' nodes whose network does not work.
pub(crate) fn explain_service(facts: &ClusterFacts, backend: &ServiceBackend<'_>) -> Option<Explanation> {
    let traffic = facts.traffic.as_ref()?;
    let service = backend.service;
    if has_cluster_ip(service)
        && let Some(cause) =
            traffic.nodes.iter().find_map(|coverage| explain_missing_proxy(service, coverage))
    {
        return Some(Explanation::unhealthy(service, "cannot be reached from that node.").caused_by(cause));
    }
    let mut nodes = backend.pods.iter().filter_map(|pod| facts.find("Node", "", pod::node_name(pod)?));
    let broken = nodes.find(|node| condition::is_true(node, NETWORK_TEST_FAILED))?;
    let effect = Explanation::unhealthy(service, "has a pod there that not every client may reach.");
    Some(effect.caused_by(node::explain_network_test(broken)))
}

fn explain_missing_proxy(subject: &Object, node: &NodeCoverage) -> Option<Explanation> {
    (!node.running.contains(&SystemServer::Proxy)).then(|| {
        let sentence =
            format!("Node {} has no running proxy, so its pods and its ports reach no Service.", node.name);
        Explanation::from_sentence(subject, sentence)
            .fix("Find the cause with `xctl why daemonset/kube-proxy -n kube-system`.")
    })
}

/// Explains an Ingress or a route if no node runs the built-in ingress.
pub(crate) fn explain_missing_ingress(facts: &ClusterFacts, route: &Object) -> Option<Explanation> {
    let traffic = facts.traffic.as_deref().filter(|traffic| has_every_node(traffic))?;
    let is_missing = traffic.nodes.iter().all(|node| !node.running.contains(&SystemServer::Ingress));
    is_missing.then(|| {
        Explanation::from_sentence(route, "No pod of the built-in ingress is running.".to_owned())
            .fix("Find the cause with `xctl why deployment/ingress -n kube-system`.")
    })
}

/// Explains a load balancer whose address no node answers for, unless a router brings clients to it anyway.
pub(crate) fn explain_unannounced(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    let traffic = facts.traffic.as_deref().filter(|traffic| has_every_node(traffic))?;
    let connections = traffic.connections_to(service.namespace(), service.name());
    if !traffic.nodes.iter().all(|node| node.counting.contains(&SystemServer::Proxy))
        || connections.iter().any(|series| series.key.caller == Caller::Outside)
    {
        return None;
    }
    let is_announced = |address| traffic.nodes.iter().any(|node| node.announced_addresses.contains(address));
    let addresses = pool_addresses(service);
    let address = addresses.iter().find(|address| !is_announced(address))?;
    Some(
        Explanation::unhealthy(service, format!("has the address {address}, but no node announces it."))
            .reason("A node announces only an address that is in one of its own networks, and that no other device has.")
            .fix("Give it a free address in the nodes' network, or have your router send this one to a node."),
    )
}

/// What no node reports is missing only if every node has answered.
fn has_every_node(traffic: &TrafficReport) -> bool {
    traffic.gaps.is_empty() && !traffic.nodes.is_empty()
}
