//! The backend of a rule: a Service port and its current endpoints.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use xebec_service_routes::waking::MAX_WAIT;

use crate::access::AccessPolicy;
use crate::pattern::BoundedRegex;
use crate::route_policy::{CanaryBackend, EndpointProtocol, RoutePolicy, SessionCookie};

/// One port of a Service.
#[derive(Clone, Debug)]
pub struct IngressBackend {
    /// The namespace of the Ingress or route.
    pub namespace: String,
    /// The name of the Ingress that leads here, or `KIND/NAME` of a route.
    pub ingress: String,
    /// The name of the Service.
    pub service: String,
    /// The endpoints for requests. Empty if none is ready, or if the Service or port does not
    /// exist. All rules for one port share them.
    pub endpoints: Arc<[SocketAddr]>,
    /// Whether its workload may sleep. Its only endpoint is then the Service's ClusterIP.
    pub may_sleep: bool,
    /// Stands for the endpoints of a Service of type `ExternalName`.
    pub external_server: Option<Arc<ExternalServer>>,
    /// What else the rule does with requests.
    pub policy: Arc<RoutePolicy>,
    /// Whether requests get a 403, because the Ingress asks for a restriction that is not enforced.
    pub is_refused: bool,
    /// The place of the Ingress in the order of precedence, 0 being the first.
    pub(crate) rank: usize,
    /// Whether its prefix may end inside a path element, so that `/api` matches `/apis`.
    pub(crate) is_character_prefix: bool,
    /// What the Service asks for, where the policy says nothing.
    pub(crate) service_protocol: Option<EndpointProtocol>,
    pub(crate) service_cookie: Option<Arc<SessionCookie>>,
    /// The rule's path, if it is a regular expression.
    pub(crate) pattern: Option<Arc<BoundedRegex>>,
    /// Whether the policy's rewrite applies to this rule.
    pub(crate) is_rewritten: bool,
    /// The default path of the session cookie, unless it is `/`.
    pub(crate) cookie_path: Option<String>,
    /// Set while the table is built.
    pub(crate) canary: OnceLock<CanaryBackend>,
    /// The rules of the Ingress that asks for client certificates on its host. Set while the table is built.
    pub(crate) host_access: OnceLock<Arc<AccessPolicy>>,
    /// Who answers `auth-url`. Set while the table is built.
    pub check_server: OnceLock<Arc<IngressBackend>>,
}

/// A server whose addresses the ingress looks up.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct ExternalServer {
    /// A DNS name or an address.
    pub host: String,
    /// Its TCP port.
    pub port: u16,
}

/// How many clients a rule keeps out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Strictness {
    Open,
    Protected,
    Refused,
}

impl IngressBackend {
    /// A backend without a Service.
    pub(crate) fn new(namespace: String, ingress: String, policy: Arc<RoutePolicy>) -> Self {
        Self {
            namespace,
            ingress,
            service: String::new(),
            endpoints: Arc::default(),
            may_sleep: false,
            external_server: None,
            policy,
            is_refused: false,
            rank: 0,
            is_character_prefix: false,
            service_protocol: None,
            service_cookie: None,
            pattern: None,
            is_rewritten: false,
            cookie_path: None,
            canary: OnceLock::new(),
            host_access: OnceLock::new(),
            check_server: OnceLock::new(),
        }
    }

    /// How long a connection may take that would otherwise have `usual`.
    #[must_use]
    pub fn connect_timeout(&self, usual: Duration) -> Duration {
        if self.may_sleep { usual + MAX_WAIT } else { usual }
    }

    /// What its endpoints speak.
    #[must_use]
    pub fn protocol(&self) -> EndpointProtocol {
        self.service_protocol.unwrap_or(self.policy.protocol)
    }

    pub(crate) fn strictness(&self) -> Strictness {
        match &self.policy.access {
            _ if self.is_refused => Strictness::Refused,
            Some(access) if access.protects() => Strictness::Protected,
            _ => Strictness::Open,
        }
    }

    /// Whether it may turn a client away, if only by a limit.
    pub(crate) fn has_access_rules(&self) -> bool {
        self.is_refused || self.policy.access.is_some() || self.host_access.get().is_some()
    }

    /// Whether it may get a request that, as it was sent, belongs to `other`. Mere limits are no reason to send it to
    /// another Service.
    pub(crate) fn may_take_from(&self, other: &Self) -> bool {
        let has_only_limits = self.strictness() == Strictness::Open && self.certificate_check().is_none();
        !has_only_limits || self.namespace == other.namespace && self.service == other.service
    }

    /// Whoever adds a stricter copy of a rule in its own namespace wants that one.
    pub(crate) fn replaces(&self, older: &Self) -> bool {
        self.strictness() > older.strictness() && self.namespace == older.namespace
    }
}
