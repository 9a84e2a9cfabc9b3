//! Judges a client that waits for a sleeping workload. No pod exists whose node could do that, so the template stands
//! for one.

use std::collections::BTreeMap;
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_model::{pod, service, service_port};
use xebec_network_policy::{
    Connection, ConnectionEnd, NamespaceIdentity, NetworkPolicy, PodIdentity, PolicyDirection, PolicyVerdict,
};
use xebec_rpc::v1::ServiceUse;
use xebec_rpc::v1::service_use::Client;
use xebec_service_routes::endpoints::target_port;
use xebec_state::{Key, State};

use crate::store::decode_entry;

const POLICIES: &str = "networking.k8s.io/networkpolicies";
const CLUSTER_POLICIES: &str = "policy.networking.k8s.io/clusternetworkpolicies";

pub(super) enum ClientVerdict {
    Allowed,
    Denied,
    /// The status with the pod's address has not arrived yet.
    UnknownPod,
}

/// Reads what it needs once for all uses of a report.
pub(super) struct ClientJudge<'a> {
    state: &'a State,
    node: &'a str,
    pods_by_address: Option<BTreeMap<IpAddr, Object>>,
    /// The policies of each namespace, together with those of the cluster.
    policies: BTreeMap<String, Vec<NetworkPolicy>>,
}

impl<'a> ClientJudge<'a> {
    pub(super) fn new(state: &'a State, node: &'a str) -> Self {
        Self { state, node, pods_by_address: None, policies: BTreeMap::new() }
    }

    /// Removes the workloads that the client of a use may not reach. It is denied if it may reach none of them.
    pub(super) fn keep_reachable(
        &mut self,
        used: &ServiceUse,
        workloads: &mut Vec<(Key, Object)>,
    ) -> ClientVerdict {
        let has_policies = self.state.count(POLICIES) + self.state.count(CLUSTER_POLICIES) > 0;
        let client = match &used.client {
            Some(client) if has_policies && !workloads.is_empty() => client,
            _ => return ClientVerdict::Allowed,
        };
        let (Client::PodAddress(address) | Client::OutsideAddress(address)) = client;
        let Ok(address) = address.parse() else { return ClientVerdict::Denied };
        let client_pod = match client {
            Client::OutsideAddress(_) => None,
            Client::PodAddress(_) => match self.find_pod(address) {
                None => return ClientVerdict::UnknownPod,
                found => found,
            },
        };
        workloads.retain(|(_, workload)| self.allows(used, address, client_pod.as_ref(), workload));
        if workloads.is_empty() { ClientVerdict::Denied } else { ClientVerdict::Allowed }
    }

    fn allows(
        &mut self,
        used: &ServiceUse,
        address: IpAddr,
        client: Option<&Object>,
        workload: &Object,
    ) -> bool {
        let server = pod::from_workload(workload);
        let service = self.read("services", &used.namespace, &used.service);
        let port =
            service::spec::PORTS.get(&service).find(|port| service_port::NAME.get(port) == used.port_name);
        let Some(port) = port.and_then(|port| target_port(port, &server)) else { return false };
        // The server has no address yet. That of a calling pod is in the same network, which suits most `ipBlock`s.
        let connection = Connection {
            client: self.connection_end(address, client),
            server: self.connection_end(address, Some(&server)),
            protocol: port.protocol,
            port: port.number,
        };
        [(PolicyDirection::Egress, client), (PolicyDirection::Ingress, Some(&server))].into_iter().all(
            |(direction, pod)| {
                pod.is_none_or(|pod| {
                    let verdict = connection.judge(self.policies_of(pod.namespace()), direction);
                    matches!(verdict, PolicyVerdict::Open | PolicyVerdict::Allowed(_))
                })
            },
        )
    }

    fn connection_end(&self, address: IpAddr, pod: Option<&Object>) -> ConnectionEnd {
        let pod = pod.map(|pod| {
            let namespace = self.read("namespaces", "", pod.namespace());
            (PodIdentity::from_object(pod), NamespaceIdentity::from_object(&namespace))
        });
        ConnectionEnd { address, pod, node: None }
    }

    fn find_pod(&mut self, address: IpAddr) -> Option<Object> {
        let pods = self.pods_by_address.get_or_insert_with(|| {
            let mut by_address = BTreeMap::new();
            let pods = self.state.pods_on(self.node, None).filter_map(|(.., entry)| decode_entry(entry));
            for pod in pods.filter(|pod| !pod::is_terminal(pod)) {
                by_address.extend(pod::addresses(&pod).map(|address| (address, pod.clone())));
            }
            by_address
        });
        pods.get(&address).cloned()
    }

    fn policies_of(&mut self, namespace: &str) -> &[NetworkPolicy] {
        self.policies.entry(namespace.to_owned()).or_insert_with(|| {
            let list = |resource, namespace| {
                self.state.list(resource, namespace).filter_map(|(.., it)| decode_entry(it))
            };
            let own = list(POLICIES, Some(namespace)).map(|policy| NetworkPolicy::from_object(&policy));
            own.chain(list(CLUSTER_POLICIES, None).map(NetworkPolicy::from_cluster_object)).collect()
        })
    }

    /// An empty object if there is none.
    fn read(&self, resource: &str, namespace: &str, name: &str) -> Object {
        self.state.get(&Key::new(resource, namespace, name)).and_then(decode_entry).unwrap_or_default()
    }
}
