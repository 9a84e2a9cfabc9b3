//! The answer to a question about traffic, of one node or of all. It says what it has not seen, too.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};
use xebec_service_routes::Protocol;

use crate::keys::SeriesKey;
use crate::series::append;
use crate::{
    Caller, ConnectionKey, ContainerKey, LookupKey, PeriodAmount, RequestKey, ResourceUsage, Series, Tally,
};

/// A question about traffic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficQuery {
    /// `""` for all namespaces and the nodes.
    pub namespace: String,
    /// How far to look back.
    pub seconds: u32,
}

/// The series that a query has asked for, each list sorted by its keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TrafficReport {
    /// The time of the answer.
    pub now: u32,
    /// Connections to Services.
    pub connections: Vec<Series<ConnectionKey, Tally>>,
    /// Requests to Ingresses and routes.
    pub requests: Vec<Series<RequestKey, Tally>>,
    /// Look-ups that got no address.
    pub failed_lookups: Vec<Series<LookupKey, Tally>>,
    /// CPU, throttling and memory.
    pub usage: Vec<Series<ContainerKey, ResourceUsage>>,
    /// Where the running pods listen now. A pod is missing if its node cannot tell, or if it uses the host's network.
    pub sockets: Vec<PodSockets>,
    /// The nodes that have answered.
    pub nodes: Vec<NodeCoverage>,
    /// For each node that has not answered or was not asked, why.
    pub gaps: Vec<String>,
    /// Whether series of connections or requests were dropped for lack of room.
    pub has_lost_counts: bool,
}

/// A built-in server that runs as a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SystemServer {
    /// It serves Services.
    Proxy,
    /// It serves Ingresses and Gateways.
    Ingress,
    /// It serves DNS.
    Dns,
}

/// What a node says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeCoverage {
    /// The name of the node.
    pub name: String,
    /// When its agent has started, and with it the counts.
    pub counts_since: u32,
    /// The servers that have a running pod on it.
    pub running: BTreeSet<SystemServer>,
    /// Those of them that have just handed over their counts.
    pub counting: BTreeSet<SystemServer>,
    /// The addresses of load balancers for which it answers.
    pub announced_addresses: Vec<IpAddr>,
}

/// The sockets at which a pod waits for clients.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PodSockets {
    /// The namespace of the pod.
    pub namespace: String,
    /// The uid of the pod.
    pub uid: String,
    /// Sorted.
    pub listening: Vec<ListeningSocket>,
}

/// A TCP socket that listens, or a UDP socket without a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ListeningSocket {
    /// The protocol.
    pub protocol: Protocol,
    /// Where it is bound.
    pub address: SocketAddr,
}

impl TrafficReport {
    /// Joins the reports of several nodes.
    #[must_use]
    pub fn from_nodes(reports: Vec<Self>, now: u32) -> Self {
        let mut all = Self { now, ..Self::default() };
        for report in reports {
            all.connections.extend(report.connections);
            all.requests.extend(report.requests);
            all.failed_lookups.extend(report.failed_lookups);
            all.usage.extend(report.usage);
            all.sockets.extend(report.sockets);
            all.nodes.extend(report.nodes);
            all.gaps.extend(report.gaps);
            all.has_lost_counts |= report.has_lost_counts;
        }
        join_equal_keys(&mut all.connections);
        join_equal_keys(&mut all.requests);
        join_equal_keys(&mut all.failed_lookups);
        join_equal_keys(&mut all.usage);
        all.sockets.sort();
        all
    }

    /// Removes what does not concern a namespace. An agent has done so already, but a node is not trusted.
    pub fn keep_only(&mut self, namespace: &str) {
        self.connections.retain(|series| series.key.concerns(namespace));
        self.requests.retain(|series| series.key.concerns(namespace));
        self.failed_lookups.retain(|series| series.key.concerns(namespace));
        self.usage.retain(|series| series.key.concerns(namespace));
        self.sockets.retain(|pod| pod.namespace == namespace);
    }

    /// Replaces each calling workload by its namespace, unless the user may see that.
    pub fn hide_callers(&mut self, mut may_see: impl FnMut(&str) -> bool) {
        for series in &mut self.connections {
            if let Caller::Workload(workload) = &series.key.caller
                && !may_see(&workload.namespace)
            {
                series.key.caller = Caller::Namespace(workload.namespace.clone());
            }
        }
        join_equal_keys(&mut self.connections);
    }

    /// Says what is missing from the counts, as clauses such as `node n2 is not ready`.
    #[must_use]
    pub fn describe_gaps(&self) -> Vec<String> {
        let mut gaps = self.gaps.clone();
        for node in &self.nodes {
            // Another DNS server may have taken the place of the built-in one.
            for (server, name) in [(SystemServer::Proxy, "proxy"), (SystemServer::Ingress, "ingress")] {
                if node.running.contains(&server) && !node.counting.contains(&server) {
                    gaps.push(format!("the {name} of node {} has not handed over its counts", node.name));
                }
            }
        }
        if self.has_lost_counts {
            gaps.push("a node has dropped the counts of rare calls for lack of room".to_owned());
        }
        gaps
    }

    /// Where a pod listens, if that is known.
    #[must_use]
    pub fn sockets_of(&self, namespace: &str, uid: &str) -> Option<&[ListeningSocket]> {
        let found = self.sockets.binary_search_by_key(&(namespace, uid), |pod| (&pod.namespace, &pod.uid));
        found.ok().map(|index| self.sockets[index].listening.as_slice())
    }

    /// The connections to one Service.
    #[must_use]
    pub fn connections_to(&self, namespace: &str, service: &str) -> &[Series<ConnectionKey, Tally>] {
        let order = |series: &Series<ConnectionKey, Tally>| {
            (series.key.namespace.as_str(), series.key.service.as_str()).cmp(&(namespace, service))
        };
        let start = self.connections.partition_point(|series| order(series).is_lt());
        let end = self.connections.partition_point(|series| order(series).is_le());
        self.connections.get(start..end).unwrap_or_default()
    }

    /// The requests to the Ingresses and routes of one namespace.
    #[must_use]
    pub fn requests_in(&self, namespace: &str) -> &[Series<RequestKey, Tally>] {
        let start = self.requests.partition_point(|series| series.key.namespace.as_str() < namespace);
        let end = self.requests.partition_point(|series| series.key.namespace.as_str() <= namespace);
        self.requests.get(start..end).unwrap_or_default()
    }
}

/// Sorts series by their keys, and makes one of those with the same key.
fn join_equal_keys<K: SeriesKey, A: PeriodAmount>(all: &mut Vec<Series<K, A>>) {
    all.sort_by(|one, other| one.key.cmp(&other.key));
    all.dedup_by(|later, earlier| {
        let is_same = later.key == earlier.key;
        if is_same {
            earlier.points.append(&mut later.points);
        }
        is_same
    });
    for series in all {
        let mut points = std::mem::take(&mut series.points);
        points.sort_by_key(|point| point.at);
        points.into_iter().for_each(|point| append(&mut series.points, point.at, point.amount));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConnectionOutcome, TrafficHistory, Workload};

    const NOW: u32 = 1_800_000_000;

    /// A node on which each of these Deployments has called `shop/db`, and `blog/web` has called `blog/db`.
    fn node_report(callers: &[(&str, &str)], namespace: &str) -> TrafficReport {
        let mut history = TrafficHistory::default();
        let calls = callers.iter().map(|caller| (*caller, "shop")).chain([(("blog", "web"), "blog")]);
        for ((namespace, name), called) in calls {
            let workload = Workload {
                namespace: namespace.to_owned(),
                kind: "Deployment".to_owned(),
                name: name.to_owned(),
            };
            let key = ConnectionKey {
                namespace: called.to_owned(),
                service: "db".to_owned(),
                port: 5432,
                protocol: Protocol::Tcp,
                caller: Caller::Workload(workload),
                outcome: ConnectionOutcome::Connected,
            };
            history.add_connections(key, NOW, 2);
        }
        history.report(&TrafficQuery { namespace: namespace.to_owned(), seconds: 60 }, NOW)
    }

    #[test]
    fn a_tenant_sees_its_own_calls_and_only_the_namespaces_of_other_callers() {
        let honest = node_report(&[("shop", "web"), ("audit", "reader")], "shop");
        let talkative = node_report(&[("shop", "web"), ("audit", "writer")], "");
        let mut report = TrafficReport::from_nodes(vec![honest, talkative], NOW);
        report.keep_only("shop");
        report.hide_callers(|namespace| namespace == "shop");
        assert_eq!(report.connections_to("shop", "db"), report.connections);
        let json = serde_json::to_string(&report.connections).expect("serializable");
        expect_test::expect![[r#"
            [{"namespace":"shop","service":"db","port":5432,"protocol":"Tcp","caller":{"Workload":{"namespace":"shop","kind":"Deployment","name":"web"}},"outcome":"Connected","points":[{"at":1800000000,"count":4}]},
            {"namespace":"shop","service":"db","port":5432,"protocol":"Tcp","caller":{"Namespace":"audit"},"outcome":"Connected","points":[{"at":1800000000,"count":4}]}]"#]].assert_eq(&json.replace("},{\"namespace", "},\n{\"namespace"));
        assert_eq!(serde_json::from_str::<Vec<Series<_, _>>>(&json).expect("readable"), report.connections);
    }
}
