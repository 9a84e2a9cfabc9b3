//! Reads a ClusterNetworkPolicy of `policy.networking.k8s.io`, v1alpha2 or v1beta1.
//!
//! As its API demands, a peer or a protocol that is not understood matches nothing in an `Accept` rule, and makes any other rule deny
//! everything. That includes `domainNames`.

use ipnet::IpNet;
use serde::Deserialize;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;

use crate::identity::PortName;
use crate::network_policy::protocol_number;
use crate::pod_group::GroupSelector;
use crate::{NetworkPolicy, PeerMatch, PodGroup, PolicyRule, PolicyTier, PortMatch, RuleAction};

/// The group and the resource.
pub const CLUSTER_POLICIES: (&str, &str) = ("policy.networking.k8s.io", "clusternetworkpolicies");

#[derive(Default, Deserialize)]
struct ClusterPolicy {
    spec: PolicySpec,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicySpec {
    tier: String,
    priority: i64,
    subject: Value,
    ingress: Vec<Value>,
    egress: Vec<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct RuleSpec {
    #[serde(rename = "name")]
    _name: String,
    action: RuleAction,
    #[serde(alias = "from")]
    to: Vec<Value>,
    protocols: Vec<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum PeerSpec {
    Namespaces(Value),
    Pods {
        #[serde(default)]
        namespace_selector: Value,
        #[serde(default)]
        pod_selector: Value,
    },
    Nodes(Value),
    Networks(Vec<String>),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum ProtocolSpec {
    Tcp(PortsSpec),
    Udp(PortsSpec),
    Sctp(PortsSpec),
    DestinationNamedPort(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PortsSpec {
    destination_port: Option<PortSpec>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum PortSpec {
    Number(u16),
    Range { start: u16, end: u16 },
}

impl NetworkPolicy {
    /// Reads any stored ClusterNetworkPolicy.
    #[must_use]
    pub fn from_cluster_object(policy: Object) -> Self {
        let name = policy.name().to_owned();
        let revision = policy.resource_version().parse().unwrap_or_default();
        let spec = ClusterPolicy::deserialize(policy.as_map()).unwrap_or_default().spec;
        let subjects = match read_peer(&spec.subject).as_deref() {
            Some([PeerMatch::Pods(group)]) => Some(group.clone()),
            _ => None,
        };
        let mut has_unknown_parts = subjects.is_none();
        let mut read_rules = |rules: &[Value]| {
            if rules.is_empty() || subjects.is_none() {
                return None;
            }
            Some(rules.iter().map(|rule| read_rule(rule, &mut has_unknown_parts)).collect())
        };
        let ingress = read_rules(&spec.ingress);
        let egress = read_rules(&spec.egress);
        let tier = if spec.tier == "Baseline" {
            PolicyTier::Baseline(spec.priority)
        } else {
            PolicyTier::Admin(spec.priority)
        };
        Self {
            namespace: String::new(),
            name,
            revision,
            subjects: subjects.unwrap_or_else(|| PodGroup::new(select_pods(&Value::Null, &Value::Null))),
            tier,
            has_unknown_parts,
            ingress,
            egress,
        }
    }
}

fn read_rule(rule: &Value, has_unknown_parts: &mut bool) -> PolicyRule {
    let RuleSpec { action, to, protocols, .. } = RuleSpec::deserialize(rule).unwrap_or_default();
    let peers = Vec::from_iter(to.iter().map(read_peer));
    let ports = Vec::from_iter(protocols.iter().map(read_ports));
    let is_unknown = peers.is_empty() || peers.contains(&None) || ports.contains(&None);
    *has_unknown_parts |= is_unknown;
    if is_unknown && action != RuleAction::Accept {
        return PolicyRule {
            action: RuleAction::Deny,
            peers: vec![PeerMatch::Any],
            ports: vec![PortMatch::Any],
        };
    }
    let any_port = ports.is_empty().then_some(PortMatch::Any);
    PolicyRule {
        action,
        peers: peers.into_iter().flatten().flatten().collect(),
        ports: ports.into_iter().flatten().flatten().chain(any_port).collect(),
    }
}

fn read_peer(peer: &Value) -> Option<Vec<PeerMatch>> {
    let selector = match PeerSpec::deserialize(peer).ok()? {
        PeerSpec::Namespaces(namespaces) => select_pods(&namespaces, &Value::Null),
        PeerSpec::Pods { namespace_selector, pod_selector } => {
            select_pods(&namespace_selector, &pod_selector)
        }
        PeerSpec::Nodes(nodes) => GroupSelector::Nodes(LabelSelector::from_object(&nodes)),
        PeerSpec::Networks(networks) => {
            return networks
                .iter()
                .map(|text| {
                    text.parse::<IpNet>().ok().map(|it| PeerMatch::Addresses(it.network()..=it.broadcast()))
                })
                .collect();
        }
    };
    Some(vec![PeerMatch::Pods(PodGroup::new(selector))])
}

fn select_pods(namespaces: &Value, pods: &Value) -> GroupSelector {
    GroupSelector::AcrossNamespaces {
        namespaces: LabelSelector::from_object(namespaces),
        pods: LabelSelector::from_object(pods),
    }
}

fn read_ports(protocol: &Value) -> Option<Vec<PortMatch>> {
    let (protocol, ports) = match ProtocolSpec::deserialize(protocol).ok()? {
        ProtocolSpec::Tcp(ports) => ("TCP", ports),
        ProtocolSpec::Udp(ports) => ("UDP", ports),
        ProtocolSpec::Sctp(ports) => ("SCTP", ports),
        ProtocolSpec::DestinationNamedPort(name) => {
            let named = |protocol: u8| {
                PortMatch::Named(
                    protocol,
                    PodGroup::new(GroupSelector::WithPort(PortName { protocol, name: name.clone() })),
                )
            };
            return ["TCP", "UDP", "SCTP"]
                .into_iter()
                .map(|protocol| protocol_number(protocol).map(named))
                .collect();
        }
    };
    let range = match ports.destination_port {
        None => 0..=u16::MAX,
        Some(PortSpec::Number(port)) => port..=port,
        Some(PortSpec::Range { start, end }) => start..=end,
    };
    Some(vec![PortMatch::Numbers(protocol_number(protocol)?, range)])
}
