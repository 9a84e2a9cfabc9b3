//! Writes the parts of a NetworkPolicy that allow one call.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::well_known::{CONTROLLER_REVISION_HASH, POD_TEMPLATE_HASH};
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;

/// The label that every namespace has.
pub(crate) const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";
/// The namespace of the ingress and of DNS.
pub(crate) const SYSTEM_NAMESPACE: &str = "kube-system";
/// The label that tells the built-in servers apart, and its values.
pub(crate) const SYSTEM_LABEL: &str = "k8s-app";
pub(crate) const INGRESS: &str = "ingress";
pub(crate) const DNS: &str = "kube-dns";
pub(crate) const DNS_PORT: u16 = 53;

/// Labels of a single pod or version. A rule with one of them would stop working.
const PASSING_LABELS: [&str; 11] = [
    "app.kubernetes.io/version",
    "apps.kubernetes.io/pod-index",
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-completion-index",
    CONTROLLER_REVISION_HASH,
    "controller-uid",
    "helm.sh/chart",
    "job-name",
    "pod-template-generation",
    POD_TEMPLATE_HASH,
    "statefulset.kubernetes.io/pod-name",
];

/// The pods of one namespace that have these labels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PodSet {
    pub(crate) namespace: String,
    pub(crate) labels: BTreeMap<String, String>,
}

impl PodSet {
    /// This pod and its successors.
    pub(crate) fn from_pod(pod: &Object) -> Self {
        Self::from_lasting(pod.namespace(), pod.labels())
    }

    /// Keeps only the labels that the next version will have too.
    pub(crate) fn from_lasting<'a>(
        namespace: &str,
        labels: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let is_lasting =
            |key: &str| !PASSING_LABELS.contains(&key) && !key.starts_with("topology.kubernetes.io/");
        Self::new(namespace, labels.filter(|(key, _)| is_lasting(key)))
    }

    pub(crate) fn from_system_server(name: &str) -> Self {
        Self::new(SYSTEM_NAMESPACE, [(SYSTEM_LABEL, name)])
    }

    pub(crate) fn new<'a>(namespace: &str, labels: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let labels = labels.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned()));
        Self { namespace: namespace.to_owned(), labels: labels.collect() }
    }

    pub(crate) fn is_dns(&self) -> bool {
        self.namespace == SYSTEM_NAMESPACE && self.labels.get(SYSTEM_LABEL).is_some_and(|name| name == DNS)
    }

    pub(crate) fn selector(&self) -> Value {
        if self.labels.is_empty() { json!({}) } else { json!({"matchLabels": self.labels}) }
    }

    /// An entry of `from` or `to`, in a policy of `home`.
    pub(crate) fn peer(&self, home: &str) -> Value {
        if self.namespace == home {
            return json!({"podSelector": self.selector()});
        }
        json!({"namespaceSelector": {"matchLabels": {NAMESPACE_NAME: self.namespace}}, "podSelector": self.selector()})
    }
}

/// The `ports` of a rule. A resolver turns to TCP for a long answer, so DNS needs both protocols.
pub(crate) fn rule_ports(ports: impl IntoIterator<Item = TransportPort>, is_dns: bool) -> Value {
    let mut ports = BTreeSet::from_iter(ports);
    if is_dns && ports.iter().any(|port| port.number == DNS_PORT) {
        ports.extend(
            [Protocol::Tcp, Protocol::Udp].map(|protocol| TransportPort { number: DNS_PORT, protocol }),
        );
    }
    ports.iter().map(|port| json!({"port": port.number, "protocol": port.protocol.name()})).collect()
}
