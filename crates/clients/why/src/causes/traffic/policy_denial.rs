//! Names the policy that forbids a call, and the rule that would allow it. It judges as `net trace` and the nodes do.

use std::net::{IpAddr, Ipv4Addr};

use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::pod;
use xebec_network_policy::{Connection, ConnectionEnd, PolicyDirection, PolicyVerdict};
use xebec_service_routes::load_balancer::TransportPort;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::net_path::pod_end;
use crate::policy_rules::{PodSet, rule_ports};
use crate::wording::{list, singular_or_plural};

/// One end of a call.
pub(super) enum CallEnd<'a> {
    Pod(&'a Object),
    /// Pods that are not among the facts. They are judged by these labels alone.
    Unlisted(PodSet),
    /// A host, or a pod in a host's network.
    Host,
}

pub(super) struct PolicyDenial {
    /// Such as `NetworkPolicy shop/closed allows no such ingress on port 8080/TCP`.
    pub(super) cause: String,
    pub(super) fix: String,
}

pub(super) fn find(
    facts: &ClusterFacts,
    client: &CallEnd<'_>,
    server: &CallEnd<'_>,
    port: TransportPort,
) -> Option<PolicyDenial> {
    // An unlisted pod has an address near that of the other end, which is right for most `ipBlock`s.
    let near = client.address().or_else(|| server.address()).unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    let connection = Connection {
        client: client.to_connection_end(facts, near),
        server: server.to_connection_end(facts, near),
        protocol: port.protocol,
        port: port.number,
    };
    [PolicyDirection::Egress, PolicyDirection::Ingress].into_iter().find_map(|direction| {
        let (word, list_name, subject, peer) = match direction {
            PolicyDirection::Egress => ("egress", "to", client, server),
            PolicyDirection::Ingress => ("ingress", "from", server, client),
        };
        match connection.judge(facts.policies(), direction) {
            PolicyVerdict::Open | PolicyVerdict::Allowed(_) => None,
            PolicyVerdict::Denied(policy, index) => Some(PolicyDenial {
                cause: format!("spec.{word}[{index}] of {policy} denies it on port {port}"),
                fix: "Ask the cluster's administrator for a rule that accepts it.".to_owned(),
            }),
            PolicyVerdict::Isolated(policies) => {
                let names = Vec::from_iter(policies.iter().map(ToString::to_string));
                let verb = singular_or_plural(names.len(), "allows", "allow");
                let peers = peer.pod_set();
                let ports = rule_ports([port], peers.as_ref().is_some_and(PodSet::is_dns));
                let rule = match peers {
                    Some(peers) => {
                        json!({list_name: [peers.peer(&subject.pod_set()?.namespace)], "ports": ports})
                    }
                    None => json!({"ports": ports}),
                };
                Some(PolicyDenial {
                    cause: format!("{} {verb} no such {word} on port {port}", list(&names)),
                    fix: format!("Add the rule `{rule}` to spec.{word} of {}.", names.first()?),
                })
            }
        }
    })
}

impl<'a> CallEnd<'a> {
    pub(super) fn from_pod(pod: &'a Object) -> Self {
        if pod::is_host_network(pod) { Self::Host } else { Self::Pod(pod) }
    }

    fn address(&self) -> Option<IpAddr> {
        if let Self::Pod(pod) = self { pod::addresses(pod).next() } else { None }
    }

    fn pod_set(&self) -> Option<PodSet> {
        match self {
            Self::Pod(pod) => Some(PodSet::from_pod(pod)),
            Self::Unlisted(pods) => Some(pods.clone()),
            Self::Host => None,
        }
    }

    fn to_connection_end(&self, facts: &ClusterFacts, near: IpAddr) -> ConnectionEnd {
        let end = |pod: &Object| {
            pod_end(pod, facts.find("Namespace", "", pod.namespace()), self.address().unwrap_or(near))
        };
        match self {
            Self::Pod(pod) => end(pod),
            Self::Unlisted(PodSet { namespace, labels }) => {
                end(&Object::from_typed(&json!({"metadata": {"namespace": namespace, "labels": labels}})))
            }
            Self::Host => ConnectionEnd { address: Ipv4Addr::UNSPECIFIED.into(), pod: None, node: None },
        }
    }
}
