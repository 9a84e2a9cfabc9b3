//! The configuration of an API server.

pub(crate) mod pod_security_defaults;

use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use ipnet::IpNet;
use serde::Deserialize;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::ip::DualStackCidr;
use xebec_model::well_known::{DEFAULT_POD_CIDR, DEFAULT_SERVICE_CIDR};
use xebec_state::State;

use crate::PodSecurityDefaults;
use crate::audit::AuditLog;
use crate::authentication::login::{OidcProvider, TokenWebhook};
use crate::authentication::service_account::TokenKeys;
use crate::clock::{Clock, IdGenerator, RandomIds, SystemClock};
use crate::history::SecretSeal;
use crate::ingress_rules::IngressRules;
use crate::store::MajorityContact;

/// The cluster-wide settings, and the injected clock and ids.
pub struct ApiServerSettings {
    /// The issuer of ServiceAccount tokens, and their default audience.
    pub token_issuer: String,
    /// The range of ClusterIPs.
    pub service_cidr: DualStackCidr,
    /// The range of NodePorts.
    pub node_ports: RangeInclusive<u16>,
    /// The range of pod addresses.
    pub pod_cidr: DualStackCidr,
    /// The API's virtual IP and the pool of load balancers, which no Service may take by itself.
    pub shared_addresses: Vec<IpAddr>,
    /// The ranges that `externalIPs` of Services must be in; `None` allows all addresses.
    pub external_ip_ranges: Option<Vec<AddressRange>>,
    /// The Pod Security levels of namespaces without labels.
    pub pod_security: PodSecurityDefaults,
    /// The admission plugins that are switched off.
    pub disabled_plugins: Vec<OptionalPlugin>,
    /// Whether the masters serve `metrics.k8s.io` themselves.
    pub serves_metrics: bool,
    /// The rules of the ingress. Without them, no annotation earns a warning, and no Gateway's Secret is shown.
    pub ingress_rules: Option<Arc<dyn IngressRules>>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The id generator.
    pub ids: Arc<dyn IdGenerator>,
    /// The keys that sign and verify ServiceAccount tokens, if they are known at start.
    pub token_keys: Option<TokenKeys>,
    /// The key of the deleted Secrets in the history. Without it, none is kept.
    pub secret_seal: Option<SecretSeal>,
    /// Whether the cluster has this release's feature level, so that no master is of the previous release.
    pub is_upgraded: fn(&State) -> bool,
    /// The OpenID provider whose tokens log in.
    pub oidc: Option<OidcProvider>,
    /// The webhook that authenticates all other foreign tokens.
    pub token_webhook: Option<TokenWebhook>,
    /// The audit log.
    pub audit_log: Option<Arc<AuditLog>>,
    /// The number of concurrent requests that the priority levels share.
    pub seats: usize,
    /// The maximum number of bodies that are being received, and separately of refusals that are decided
    /// again and of the running requests of ordinary users. More requests wait and are then refused.
    pub max_in_flight: usize,
    /// The maximum number of open requests of ordinary users, most of which are watches.
    pub max_open_requests: usize,
    /// The maximum size of the answers that clients have not read yet.
    pub max_unread_bytes: usize,
    /// Ends every watch.
    pub shutdown: CancellationToken,
    /// Its loss ends every watch, and refuses lists.
    pub majority_contact: MajorityContact,
    /// After how long a silence gRPC clients should ping this server. Each bookmark tells them.
    pub ping_seconds: Arc<AtomicU32>,
}

/// An admission plugin that a server without nodes can do without, by its name in Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum OptionalPlugin {
    /// Gives a pod its ServiceAccount, token and pull Secrets.
    ServiceAccount,
    /// Gives a pod the priority of its class.
    Priority,
}

impl ApiServerSettings {
    pub(crate) fn runs(&self, plugin: OptionalPlugin) -> bool {
        !self.disabled_plugins.contains(&plugin)
    }
}

impl fmt::Debug for ApiServerSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ApiServerSettings")
            .field("token_issuer", &self.token_issuer)
            .field("service_cidr", &self.service_cidr)
            .field("node_ports", &self.node_ports)
            .finish_non_exhaustive()
    }
}

impl Default for ApiServerSettings {
    fn default() -> Self {
        Self {
            token_issuer: "https://kubernetes.default.svc.cluster.local".into(),
            service_cidr: DEFAULT_SERVICE_CIDR,
            node_ports: xebec_model::well_known::DEFAULT_NODE_PORTS,
            pod_cidr: DEFAULT_POD_CIDR,
            shared_addresses: Vec::new(),
            external_ip_ranges: None,
            pod_security: PodSecurityDefaults::default(),
            disabled_plugins: Vec::new(),
            serves_metrics: true,
            ingress_rules: None,
            clock: Arc::new(SystemClock),
            ids: Arc::new(RandomIds),
            token_keys: None,
            secret_seal: None,
            is_upgraded: |_| true,
            oidc: None,
            token_webhook: None,
            audit_log: None,
            seats: 800,
            max_in_flight: 400,
            max_open_requests: 32_768,
            max_unread_bytes: 384 << 20,
            shutdown: CancellationToken::new(),
            majority_contact: MajorityContact::default(),
            ping_seconds: Arc::new(AtomicU32::new(1)),
        }
    }
}

/// Reads the text file that a key of the configuration names.
pub(crate) fn read_configured_file(key: &str, path: &Path) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|error| format!("{key} = {path:?}: {error}"))?;
    xebec_files::text_file::decode(bytes).map_err(|error| format!("{key} = {path:?}: {error}"))
}

/// An IPv4 or IPv6 network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange(IpNet);

/// The error for an invalid network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not an address range such as 203.0.113.0/24")]
pub struct AddressRangeError {
    text: String,
}

impl std::str::FromStr for AddressRange {
    type Err = AddressRangeError;

    /// Drops the bits after the prefix.
    fn from_str(text: &str) -> Result<Self, AddressRangeError> {
        let range = text.parse::<IpNet>().map(|range| Self(range.trunc()));
        range.map_err(|_| AddressRangeError { text: text.to_owned() })
    }
}

impl AddressRange {
    /// Whether the range contains an address.
    #[must_use]
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(&address)
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}
