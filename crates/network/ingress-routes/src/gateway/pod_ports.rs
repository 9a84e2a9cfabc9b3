//! What the leader and the ingress pods agree on about Gateways.
//!
//! Each port of a Gateway gets a port of the ingress pods, to which the Gateway's Service leads. The leader records
//! them in `kube-system`, where the Gateway's owner cannot claim the port of another. It also copies there the CA
//! certificates that are in use, so that the ingress reads no ConfigMap of another namespace.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use xebec_apimachinery::object::NamespacedName;
use xebec_service_routes::load_balancer::TransportPort;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::port_routes::PortProtocol;

/// The ConfigMap that exists while a Gateway is served.
pub const PORTS_CONFIG_MAP: &str = "gateway-ports";
/// Its key with the [`PodPorts`].
pub const PORTS_KEY: &str = "ports";
/// Its key with the resources whose CRDs are installed, separated by spaces.
pub const RESOURCES_KEY: &str = "resources";
/// The key of a ConfigMap with CA certificates.
pub const BUNDLE_KEY: &str = "ca.crt";
/// The port at which the pods serve Ingresses without TLS.
pub const HTTP_POD_PORT: u16 = 8080;
/// The port at which they serve them with TLS.
pub const HTTPS_POD_PORT: u16 = 8443;

/// Begins the name of each Gateway's Service.
pub const SERVICE_PREFIX: &str = "xebec-gateway-";
pub(super) const MAX_PORTS: usize = 4096;
pub(super) const MAX_PORTS_PER_NAMESPACE: usize = 256;
/// The ports of the pods that Gateways get: above the port for metrics, and below those that the kernel gives
/// to outgoing connections.
const POD_PORTS: Range<u16> = 11_000..32_000;

/// Whether Ingresses are served at this port of the pods.
#[must_use]
pub fn is_shared_port(pod_port: u16) -> bool {
    matches!(pod_port, HTTP_POD_PORT | HTTPS_POD_PORT)
}

/// The name of a Gateway's Service. A digest replaces a name that is too long for a Service, or that has a
/// dot.
#[must_use]
pub fn gateway_service_name(gateway: &str) -> String {
    let fits = SERVICE_PREFIX.len() + gateway.len() <= 63 && !gateway.contains('.');
    let suffix = if fits { gateway } else { &digest(gateway) };
    format!("{SERVICE_PREFIX}{suffix}")
}

/// The name of the copy of a ConfigMap with CA certificates.
#[must_use]
pub fn bundle_copy_name((namespace, name): &NamespacedName) -> String {
    format!("gateway-ca-{}", digest(&format!("{namespace}/{name}")))
}

pub(crate) fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..20])
}

/// A port that a Gateway listens on.
pub(super) struct PortRequest<'a> {
    pub(super) uid: &'a str,
    pub(super) namespace: &'a str,
    /// Whether the Gateway uses the ports of the Ingresses.
    pub(super) is_shared: bool,
    pub(super) number: u16,
    pub(super) protocol: PortProtocol,
}

/// A port of a Gateway, and the port of the pods that stands for it. It is stored as a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(TransportPort, u16)", into = "(TransportPort, u16)")]
pub struct PortMapping {
    /// Where clients connect.
    pub port: TransportPort,
    /// Where the pods listen.
    pub pod_port: u16,
}

impl From<(TransportPort, u16)> for PortMapping {
    fn from((port, pod_port): (TransportPort, u16)) -> Self {
        Self { port, pod_port }
    }
}

impl From<PortMapping> for (TransportPort, u16) {
    fn from(mapping: PortMapping) -> Self {
        (mapping.port, mapping.pod_port)
    }
}

/// The ports of the ingress pods, by the uid of their Gateway.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PodPorts(BTreeMap<String, Vec<PortMapping>>);

impl PodPorts {
    /// Each port of a Gateway, with that of the pods.
    #[must_use]
    pub fn of_gateway(&self, uid: &str) -> &[PortMapping] {
        self.0.get(uid).map_or(&[], Vec::as_slice)
    }

    pub(super) fn find(&self, uid: &str, port: TransportPort) -> Option<u16> {
        self.of_gateway(uid).iter().find(|it| it.port == port).map(|it| it.pod_port)
    }

    /// Keeps the ports that are still requested, and adds others up to the limits.
    pub(super) fn reassign(&self, mut requests: Vec<PortRequest<'_>>) -> Self {
        let held = |it: &PortRequest<'_>| self.find(it.uid, it.protocol.port(it.number));
        // Ports in use come first, so that a new Gateway cannot push one beyond a limit.
        requests.sort_by_cached_key(|request| held(request).is_none());
        let mut taken: BTreeSet<u16> = self.0.values().flatten().map(|it| it.pod_port).collect();
        let mut next = Self::default();
        let mut counts = BTreeMap::<&str, usize>::new();
        let admitted = requests.iter().filter(|request| {
            let count = counts.entry(request.namespace).or_default();
            *count += 1;
            *count <= MAX_PORTS_PER_NAMESPACE
        });
        for request @ &PortRequest { uid, number, protocol, is_shared, .. } in admitted.take(MAX_PORTS) {
            let pod_port = match (protocol, number) {
                (PortProtocol::Http, 80) if is_shared => Some(HTTP_POD_PORT),
                (PortProtocol::Tls, 443) if is_shared => Some(HTTPS_POD_PORT),
                _ => held(request)
                    .filter(|it| POD_PORTS.contains(it))
                    .or_else(|| take_port(request, &mut taken)),
            };
            let mappings = next.0.entry(uid.to_owned()).or_default();
            if let Some(pod_port) = pod_port {
                mappings.push(PortMapping { port: protocol.port(number), pod_port });
            }
        }
        next.0.values_mut().for_each(|ports| ports.sort());
        next
    }
}

/// Takes a free port of the pods. The search starts at a hash, because the lowest free port would often be
/// one to which a deleted Gateway's Service still leads.
fn take_port(request: &PortRequest<'_>, taken: &mut BTreeSet<u16>) -> Option<u16> {
    let hash = xxh3_64_with_seed(request.uid.as_bytes(), request.number.into());
    POD_PORTS.skip(hash as usize % POD_PORTS.len()).chain(POD_PORTS).find(|port| taken.insert(*port))
}
