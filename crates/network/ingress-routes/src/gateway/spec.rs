//! The fields of the Gateway API that are read. Its CRDs have validated them and filled in their defaults.

mod gateways;
mod policies;
mod routes;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object;
use xebec_model::well_known::GATEWAY_GROUP;

pub use self::gateways::GatewaySpec;
pub(crate) use self::gateways::NamedHost;
pub(super) use self::gateways::*;
pub(super) use self::policies::*;
pub(super) use self::routes::*;

/// The `controllerName` of the GatewayClasses that are served.
pub const GATEWAY_CONTROLLER: &str = "xebec.io/gateway-controller";

/// A kind of the Gateway API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "each variant is the kind of that name")]
pub enum GatewayKind {
    GatewayClass,
    Gateway,
    ListenerSet,
    HttpRoute,
    GrpcRoute,
    TlsRoute,
    TcpRoute,
    UdpRoute,
    ReferenceGrant,
    BackendTlsPolicy,
}

impl GatewayKind {
    /// All kinds.
    pub const ALL: [Self; 10] = [
        Self::GatewayClass,
        Self::Gateway,
        Self::ListenerSet,
        Self::HttpRoute,
        Self::GrpcRoute,
        Self::TlsRoute,
        Self::TcpRoute,
        Self::UdpRoute,
        Self::ReferenceGrant,
        Self::BackendTlsPolicy,
    ];

    /// The value of `kind`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::GatewayClass => "GatewayClass",
            Self::Gateway => "Gateway",
            Self::ListenerSet => "ListenerSet",
            Self::HttpRoute => "HTTPRoute",
            Self::GrpcRoute => "GRPCRoute",
            Self::TlsRoute => "TLSRoute",
            Self::TcpRoute => "TCPRoute",
            Self::UdpRoute => "UDPRoute",
            Self::ReferenceGrant => "ReferenceGrant",
            Self::BackendTlsPolicy => "BackendTLSPolicy",
        }
    }

    /// The name of the resource.
    #[must_use]
    pub fn plural(self) -> &'static str {
        match self {
            Self::GatewayClass => "gatewayclasses",
            Self::Gateway => "gateways",
            Self::ListenerSet => "listenersets",
            Self::HttpRoute => "httproutes",
            Self::GrpcRoute => "grpcroutes",
            Self::TlsRoute => "tlsroutes",
            Self::TcpRoute => "tcproutes",
            Self::UdpRoute => "udproutes",
            Self::ReferenceGrant => "referencegrants",
            Self::BackendTlsPolicy => "backendtlspolicies",
        }
    }

    /// Whether each controller has entries of its own in the status.
    #[must_use]
    pub fn has_shared_status(self) -> bool {
        !matches!(self, Self::GatewayClass | Self::Gateway | Self::ListenerSet | Self::ReferenceGrant)
    }
}

/// What routing reads of one object. A change of its status or annotations leaves this as it is.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct GatewayResource {
    pub(super) identity: ResourceIdentity,
    pub(super) spec: ResourceSpec,
}

/// Which object a resource is. Identities sort in the order of precedence: by age, then by namespace and
/// name.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ResourceIdentity {
    /// In seconds since 1970.
    created: i64,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) kind: GatewayKind,
    pub(super) uid: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum ResourceSpec {
    Class(Box<ClassSpec>),
    Gateway(Box<GatewaySpec>),
    ListenerSet(Box<ListenerSetSpec>),
    Route(RouteSpec),
    Grant(GrantSpec),
    Policy(Box<PolicySpec>),
}

impl ResourceIdentity {
    /// `KIND/NAME`, as in the access log.
    pub(super) fn kind_and_name(&self) -> String {
        [self.kind.name(), &self.name].join("/")
    }
}

impl GatewayResource {
    /// Reads an object of any kind. `None` for one that the published CRDs would not admit.
    #[must_use]
    pub fn from_object(object: &Object) -> Option<Self> {
        let kind = GatewayKind::ALL.into_iter().find(|kind| kind.name() == object.kind())?;
        let spec = match kind {
            GatewayKind::GatewayClass => ResourceSpec::Class(read_spec(object)?),
            GatewayKind::Gateway => ResourceSpec::Gateway(read_spec(object)?),
            GatewayKind::ListenerSet => ResourceSpec::ListenerSet(read_spec(object)?),
            GatewayKind::ReferenceGrant => ResourceSpec::Grant(read_spec(object)?),
            GatewayKind::BackendTlsPolicy => ResourceSpec::Policy(read_spec(object)?),
            _ => ResourceSpec::Route(read_spec(object)?),
        };
        let created = object::metadata::CREATION_TIMESTAMP.find(object).map_or(0, |time| time.as_second());
        let identity = ResourceIdentity {
            created,
            namespace: object.namespace().to_owned(),
            name: object.name().to_owned(),
            kind,
            uid: object.uid().to_owned(),
        };
        Some(Self { identity, spec })
    }
}

pub(super) fn read_spec<T: DeserializeOwned>(object: &Object) -> Option<T> {
    T::deserialize(object::SPEC.json(object)?).ok()
}

/// A reference to a parent, a backend, a certificate or a kind. Each of them uses some of these fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ObjectReference {
    pub(super) group: String,
    pub(super) kind: String,
    pub(super) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) section_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) port: Option<u16>,
}

impl ObjectReference {
    pub(super) fn is_core(&self, kind: &str) -> bool {
        self.group.is_empty() && self.kind == kind
    }

    pub(super) fn is(&self, kind: GatewayKind) -> bool {
        self.group == GATEWAY_GROUP && self.kind == kind.name()
    }

    /// The namespace and the name of the target. The namespace defaults to that of the referring object
    /// `from`.
    pub(super) fn target<'a>(&'a self, from: &'a ResourceIdentity) -> (&'a str, &'a str) {
        (self.namespace.as_deref().unwrap_or(&from.namespace), &self.name)
    }
}
