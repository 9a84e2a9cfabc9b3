//! What each series counts, and which namespaces it concerns.

use std::fmt;

use serde::{Deserialize, Serialize};
use xebec_service_routes::Protocol;

use crate::{ConnectionOutcome, RequestOutcome, Workload};

/// The key of a series.
pub(crate) trait SeriesKey: Clone + Ord {
    /// The namespace whose share of a node's memory the series takes.
    fn owner(&self) -> &str;

    /// Whether a user who sees only this namespace may see the series.
    fn concerns(&self, namespace: &str) -> bool {
        self.owner() == namespace
    }
}

/// Who has opened a connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Caller {
    /// A pod of this workload.
    Workload(Workload),
    /// A pod of this namespace, in which the user may not list pods.
    Namespace(String),
    /// A pod that was deleted before its node could name it.
    UnknownPod,
    /// A program of a node, or a pod in its network.
    Node,
    /// A client outside the cluster.
    Outside,
}

impl Caller {
    /// The namespace of a pod.
    #[must_use]
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Self::Workload(workload) => Some(&workload.namespace),
            Self::Namespace(namespace) => Some(namespace),
            Self::UnknownPod | Self::Node | Self::Outside => None,
        }
    }

    /// The workload, if it is known.
    #[must_use]
    pub fn workload(&self) -> Option<&Workload> {
        if let Self::Workload(workload) = self { Some(workload) } else { None }
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Workload(workload) => workload.fmt(formatter),
            Self::Namespace(namespace) => write!(formatter, "a pod of namespace {namespace}"),
            Self::UnknownPod => formatter.write_str("a deleted pod"),
            Self::Node => formatter.write_str("a node"),
            Self::Outside => formatter.write_str("an outside client"),
        }
    }
}

/// The connections of one caller to one port of a Service, with one outcome.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConnectionKey {
    /// The namespace of the Service.
    pub namespace: String,
    /// The name of the Service.
    pub service: String,
    /// The Service's own port, also for a connection to its node port.
    pub port: u16,
    /// The protocol.
    pub protocol: Protocol,
    /// Who has opened them.
    pub caller: Caller,
    /// What became of them.
    pub outcome: ConnectionOutcome,
}

impl ConnectionKey {
    /// Whether the two keys differ at most in their outcome.
    #[must_use]
    pub fn has_same_ends(&self, other: &Self) -> bool {
        self.port == other.port
            && self.protocol == other.protocol
            && self.service == other.service
            && self.namespace == other.namespace
            && self.caller == other.caller
    }
}

impl SeriesKey for ConnectionKey {
    /// The caller, because it chooses how many different keys there are.
    fn owner(&self) -> &str {
        self.caller.namespace().unwrap_or(&self.namespace)
    }

    fn concerns(&self, namespace: &str) -> bool {
        self.namespace == namespace || self.caller.namespace() == Some(namespace)
    }
}

/// The requests of one Ingress or route to one Service, with one outcome.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RequestKey {
    /// The namespace of the Ingress or route.
    pub namespace: String,
    /// The name of an Ingress, or `KIND/NAME` of a route.
    pub route: String,
    /// The name of the Service. Empty for a rule that only redirects, and for requests without a rule.
    pub service: String,
    /// How they have ended.
    pub outcome: RequestOutcome,
}

impl RequestKey {
    /// Whether the two keys differ at most in their outcome.
    #[must_use]
    pub fn has_same_backend(&self, other: &Self) -> bool {
        self.route == other.route && self.service == other.service && self.namespace == other.namespace
    }

    /// The kind and the name of the Ingress or route.
    #[must_use]
    pub fn route_kind_and_name(&self) -> (&str, &str) {
        self.route.split_once('/').unwrap_or(("Ingress", &self.route))
    }
}

impl SeriesKey for RequestKey {
    fn owner(&self) -> &str {
        &self.namespace
    }
}

/// The failed look-ups of one name by one workload.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LookupKey {
    /// Who has asked.
    pub workload: Workload,
    /// The name as the program gave it to its resolver, in lower case.
    pub name: String,
}

impl SeriesKey for LookupKey {
    fn owner(&self) -> &str {
        &self.workload.namespace
    }
}

/// The usage of one container, or of a whole node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ContainerKey {
    /// The workload of the pod. For a node: the kind `Node` and its name, without a namespace.
    pub workload: Workload,
    /// The name of the pod. Empty for a node.
    pub pod: String,
    /// The name of the container. Empty for a node.
    pub container: String,
}

impl ContainerKey {
    /// The key of a whole node.
    #[must_use]
    pub fn from_node(name: &str) -> Self {
        let workload = Workload { namespace: String::new(), kind: "Node".to_owned(), name: name.to_owned() };
        Self { workload, pod: String::new(), container: String::new() }
    }

    /// Whether this is the key of a whole node.
    #[must_use]
    pub fn is_node(&self) -> bool {
        self.pod.is_empty()
    }
}

impl SeriesKey for ContainerKey {
    fn owner(&self) -> &str {
        &self.workload.namespace
    }
}
