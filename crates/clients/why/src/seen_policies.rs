//! Writes NetworkPolicies that allow the calls into a namespace which the nodes have seen, and no others.
//!
//! They restrict only ingress. Calls to the outside do not pass the proxy, so rules for egress would be guesses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::human_duration;
use xebec_json::{Value, json};
use xebec_model::service::is_headless;
use xebec_model::service::spec;
use xebec_model::{ServicePort, pod, pod_template_spec};
use xebec_service_routes::NodeNetwork;
use xebec_service_routes::load_balancer::TransportPort;
use xebec_traffic::{Caller, ConnectionKey, ConnectionOutcome, TrafficReport, Workload};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::{ServiceBackend, target_port};
use crate::kinds::ingress;
use crate::policy_rules::{INGRESS, PodSet, rule_ports};

const DENY_ALL_NAME: &str = "deny-ingress";

/// The policies, and what to know before they are applied.
pub struct SeenPolicies {
    /// The one that closes the namespace comes last, so that applying them in order cuts nothing off.
    pub policies: Vec<Value>,
    /// Sentences about what was not seen, or could not be written exactly.
    pub notes: Vec<String>,
}

/// Who may call, as a rule can name it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum AllowedPeer {
    Pods(PodSet),
    Nodes,
    Anybody,
}

/// The rules for the pods of one Service.
struct ServiceRules<'a> {
    facts: &'a ClusterFacts,
    backend: ServiceBackend<'a>,
    ports: BTreeMap<AllowedPeer, BTreeSet<TransportPort>>,
    notes: BTreeSet<String>,
}

/// Writes the policies of a namespace from `traffic`, which was asked for the last `seconds`.
#[must_use]
pub fn write(facts: &ClusterFacts, traffic: &TrafficReport, namespace: &str, seconds: u32) -> SeenPolicies {
    let mut policies = Vec::new();
    let mut notes = describe_limits(traffic, seconds);
    for service in facts.in_namespace("Service", namespace) {
        if spec::SELECTOR.get(service).is_empty() {
            continue;
        }
        let backend = ServiceBackend::new(facts, service);
        let mut rules = ServiceRules { facts, backend, ports: BTreeMap::new(), notes: BTreeSet::new() };
        rules.add_connections(traffic);
        rules.add_requests(traffic);
        if is_headless(service) {
            rules.note("is headless: calls to it go straight to the pods, and need rules of your own");
        } else if rules.ports.is_empty() {
            rules.note("had no caller, so its pods get no rule");
        }
        policies.extend(rules.to_policy());
        notes.extend(rules.notes);
    }
    policies.push(policy(namespace, DENY_ALL_NAME, json!({"podSelector": {}, "policyTypes": ["Ingress"]})));
    SeenPolicies { policies, notes }
}

fn describe_limits(traffic: &TrafficReport, seconds: u32) -> Vec<String> {
    let window = human_duration(traffic.covered_seconds(seconds).into());
    let mut notes = vec![
        format!("These policies allow the calls of the last {window}. A rarer caller is missing."),
        "Not seen: calls to a pod's own address, such as those of Prometheus; host ports; TCP, UDP and TLS that the ingress \
         passes through; and connections that were opened earlier. Egress stays open."
            .to_owned(),
    ];
    for node in &traffic.nodes {
        let counted = traffic.now.saturating_sub(node.counts_since);
        // Nodes that have started together differ by moments.
        if counted < traffic.covered_seconds(seconds) / 2 {
            notes.push(format!(
                "Node {} has counted only for {}.",
                node.name,
                human_duration(counted.into())
            ));
        }
    }
    notes.extend(
        traffic.describe_gaps().into_iter().map(|gap| format!("Calls may be missing, because {gap}.")),
    );
    notes
}

fn policy(namespace: &str, name: &str, spec: Value) -> Value {
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": namespace}, "spec": spec,
    })
}

impl ServiceRules<'_> {
    fn add_connections(&mut self, traffic: &TrafficReport) {
        let service = self.backend.service;
        let all = traffic.connections_to(service.namespace(), service.name());
        for call in all.chunk_by(|one, next| one.key.has_same_ends(&next.key)) {
            let ConnectionKey { caller, port: number, protocol, .. } = &call[0].key;
            let Some(port) = self.backend.find_port(TransportPort { number: *number, protocol: *protocol })
            else {
                continue;
            };
            if !call.iter().any(|series| series.key.outcome == ConnectionOutcome::Connected) {
                self.note(&format!("has never accepted {caller} on port {number}, so no rule allows that"));
            } else if let Some(peer) = self.find_peer(caller) {
                self.allow(peer, port);
            }
        }
    }

    fn add_requests(&mut self, traffic: &TrafficReport) {
        let service = self.backend.service;
        let requests = traffic.requests_in(service.namespace()).iter().map(|series| &series.key);
        let answered = requests.filter(|key| key.service == service.name() && key.outcome.fault.is_none());
        for route in BTreeSet::from_iter(answered.map(|key| key.route.as_str())) {
            // The ports of a Gateway's route are not known.
            let ports = match self.facts.find("Ingress", service.namespace(), route) {
                Some(found) => ingress::used_ports(found, service),
                None => self.backend.ports().collect(),
            };
            for port in ports {
                self.allow(AllowedPeer::Pods(PodSet::from_system_server(INGRESS)), port);
            }
        }
    }

    fn find_peer(&mut self, caller: &Caller) -> Option<AllowedPeer> {
        let pods = match caller {
            Caller::Outside => return Some(AllowedPeer::Anybody),
            Caller::Node if self.facts.has_kind("Node") => return Some(AllowedPeer::Nodes),
            Caller::Workload(workload) => self.find_pods(workload),
            Caller::Namespace(namespace) => Some(PodSet::new(namespace, [])),
            Caller::Node | Caller::UnknownPod => None,
        };
        match &pods {
            None => self.note(&format!("was called by {caller}, which no rule can name")),
            Some(all) if all.labels.is_empty() => self.note(&format!(
                "is open to all of namespace {}, because no labels of {caller} are known",
                all.namespace
            )),
            Some(_) => {}
        }
        pods.map(AllowedPeer::Pods)
    }

    /// The labels come from the workload's template, or else from one of its pods.
    fn find_pods(&self, workload: &Workload) -> Option<PodSet> {
        let owner = self.facts.find(&workload.kind, &workload.namespace, &workload.name);
        match owner.zip(pod::template_field(&workload.kind)) {
            Some((owner, template)) => Some(PodSet::from_lasting(
                &workload.namespace,
                pod_template_spec::metadata::LABELS.get(template.get(owner)),
            )),
            None => self.facts.pods_of(workload).first().map(|pod| PodSet::from_pod(pod)),
        }
    }

    fn allow(&mut self, peer: AllowedPeer, port: &ServicePort) {
        let without_pod = Object::default();
        let pods = self.backend.pods.iter().copied().chain([&without_pod]);
        let targets = BTreeSet::from_iter(pods.filter_map(|pod| target_port(port, pod)));
        if targets.is_empty() {
            return self
                .note("has no ready pod that gives its named targetPort a number, so a rule is missing");
        }
        self.ports.entry(peer).or_default().extend(targets);
    }

    fn note(&mut self, predicate: &str) {
        self.notes.insert(format!("Service {} {predicate}.", self.backend.service.name()));
    }

    fn to_policy(&self) -> Option<Value> {
        let service = self.backend.service;
        let namespace = service.namespace();
        let rules = self.ports.iter().map(|(peer, ports)| {
            let ports = rule_ports(ports.iter().copied(), false);
            match peer {
                AllowedPeer::Pods(pods) => json!({"from": [pods.peer(namespace)], "ports": ports}),
                AllowedPeer::Nodes => json!({"from": self.node_blocks(), "ports": ports}),
                AllowedPeer::Anybody => json!({"ports": ports}),
            }
        });
        let selector = PodSet::new(namespace, spec::SELECTOR.get(service)).selector();
        let spec =
            json!({"podSelector": selector, "policyTypes": ["Ingress"], "ingress": Value::from_iter(rules)});
        (!self.ports.is_empty()).then(|| policy(namespace, &format!("allow-{}", service.name()), spec))
    }

    /// A node calls with its own address, or in the tunnel with the first one of its pods' range.
    fn node_blocks(&self) -> Value {
        let addresses = self.facts.objects("Node").map(NodeNetwork::from_node).flat_map(|node| {
            node.addresses.into_iter().chain(node.pod_ranges.into_iter().map(|range| range.network()))
        });
        let block = |address: IpAddr| json!({"ipBlock": {"cidr": format!("{address}/{}", if address.is_ipv4() { 32 } else { 128 })}});
        BTreeSet::from_iter(addresses).into_iter().map(block).collect()
    }
}
