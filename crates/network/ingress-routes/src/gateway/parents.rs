//! Gateways and their ListenerSets, which are the parents of routes.
//!
//! A Gateway's own listeners come first, then those of its sets by age. A later one loses a conflict. Within one
//! object there is no order, so both lose.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_service_routes::load_balancer::TransportPort;

use super::host_map::HostMap;
use super::listeners::CompiledListener;
use super::port_routes::PortProtocol;
use super::references::{FirstProblem, GatewayProblem, NamespaceRule, ReferenceResolver};
use super::spec::{ClassSpec, GatewaySpec, ListenerSetSpec, ListenerSpec, ResourceIdentity, read_spec};
use super::status::GatewayStatus;

pub(super) struct CompiledGateway<'a> {
    pub(super) identity: &'a ResourceIdentity,
    pub(super) spec: &'a GatewaySpec,
    /// Why the Gateway is not accepted. Nothing of it is served then.
    pub(super) refusal: Option<GatewayProblem>,
    pub(super) unresolved: FirstProblem,
    pub(super) client_certificate: Option<NamespacedName>,
    /// The Gateway itself, then its ListenerSets.
    pub(super) parents: Vec<RouteParent<'a>>,
    pub(super) ports: BTreeMap<TransportPort, PortUse<'a>>,
    set_namespaces: NamespaceRule<'a>,
}

/// What the listeners without a conflict have taken of one port.
pub(super) struct PortUse<'a> {
    pub(super) protocol: PortProtocol,
    pub(super) hosts: BTreeSet<&'a str>,
    /// The namespace of the port's first listener. The port counts against its limit.
    pub(super) namespace: &'a str,
}

/// What one listener asks of a port.
struct PortClaim<'a> {
    /// The listener's index in its object.
    listener: usize,
    port: TransportPort,
    protocol: PortProtocol,
    host: &'a str,
}

/// A Gateway or a ListenerSet, with its own listeners.
pub(super) struct RouteParent<'a> {
    pub(super) identity: &'a ResourceIdentity,
    /// False for a ListenerSet that the Gateway does not admit. It then has no listeners.
    pub(super) is_allowed: bool,
    pub(super) listeners: Vec<CompiledListener<'a>>,
}

impl<'a> CompiledGateway<'a> {
    pub(super) fn new(
        identity: &'a ResourceIdentity,
        spec: &'a GatewaySpec,
        class: &ClassSpec,
        references: &ReferenceResolver<'a>,
    ) -> Self {
        let mut unresolved = FirstProblem::default();
        let reference = spec.tls.backend.client_certificate_ref.as_ref();
        let client_certificate = reference.and_then(|it| {
            unresolved.check(references.certificate(identity, it, "InvalidClientCertificateRef"))
        });
        let mut gateway = Self {
            identity,
            spec,
            refusal: class_refusal(class).or_else(|| find_refusal(spec)),
            unresolved,
            client_certificate,
            parents: Vec::new(),
            ports: BTreeMap::new(),
            set_namespaces: NamespaceRule::new(&spec.allowed_listeners.namespaces, identity),
        };
        gateway.add_listeners(identity, &spec.listeners, references);
        gateway
    }

    pub(super) fn add_set(
        &mut self,
        identity: &'a ResourceIdentity,
        spec: &'a ListenerSetSpec,
        references: &ReferenceResolver<'a>,
    ) {
        if references.admits(&self.set_namespaces, &identity.namespace) {
            self.add_listeners(identity, &spec.listeners, references);
        } else {
            self.parents.push(RouteParent { identity, is_allowed: false, listeners: Vec::new() });
        }
    }

    /// The ports and names of TLS listeners that cover another one, or that another one covers.
    pub(super) fn overlapping_names(&self) -> BTreeSet<(u16, &'a str)> {
        let mut overlapping = BTreeSet::new();
        for (port, PortUse { hosts, .. }) in
            self.ports.iter().filter(|(_, it)| it.protocol == PortProtocol::Tls)
        {
            let mut names = HostMap::default();
            for &host in hosts {
                names.entry(host).or_insert(host);
            }
            for &host in hosts {
                let wider = names.matching(host).filter(|name| **name != host);
                overlapping.extend(wider.flat_map(|name| [(port.number, *name), (port.number, host)]));
            }
        }
        overlapping
    }

    fn add_listeners(
        &mut self,
        identity: &'a ResourceIdentity,
        specs: &'a [ListenerSpec],
        references: &ReferenceResolver<'a>,
    ) {
        let compile = |spec: &'a ListenerSpec| {
            let validation = self.spec.client_validation(spec.port);
            CompiledListener::new(spec, identity, self.identity, validation, references)
        };
        let mut listeners: Vec<_> = specs.iter().map(compile).collect();
        let mut claims = Vec::new();
        // Conflicts with the listeners of earlier objects.
        for (index, listener) in listeners.iter_mut().enumerate() {
            let Some(routes) = &listener.routes else { continue };
            let protocol = routes.protocol.of_port();
            let host = listener.spec.hostname.as_str();
            let port = protocol.port(listener.spec.port);
            listener.conflict = self.ports.get(&port).and_then(|first| {
                find_conflict(port, first.protocol == protocol, first.hosts.contains(host))
            });
            if listener.conflict.is_none() {
                claims.push(PortClaim { listener: index, port, protocol, host });
            }
        }
        // Conflicts among the remaining listeners of this object.
        for &PortClaim { listener: index, port, protocol, host } in &claims {
            let mut rivals = claims.iter().filter(|other| other.listener != index && other.port == port);
            listeners[index].conflict =
                rivals.find_map(|rival| find_conflict(port, rival.protocol == protocol, rival.host == host));
            if listeners[index].conflict.is_none() {
                let unused = PortUse { protocol, hosts: BTreeSet::new(), namespace: &identity.namespace };
                self.ports.entry(port).or_insert(unused).hosts.insert(host);
            }
        }
        self.parents.push(RouteParent { identity, is_allowed: true, listeners });
    }
}

fn find_conflict(
    port: TransportPort,
    has_same_protocol: bool,
    has_same_host: bool,
) -> Option<GatewayProblem> {
    let (reason, difference) = match (has_same_protocol, has_same_host) {
        (false, _) => ("ProtocolConflict", "another protocol"),
        (true, true) => ("HostnameConflict", "the same hostname"),
        (true, false) => return None,
    };
    Some(GatewayProblem::new(
        reason,
        format!("another listener of the Gateway has port {port} with {difference}: change one of them"),
    ))
}

pub(super) fn class_refusal(class: &ClassSpec) -> Option<GatewayProblem> {
    let message = "spec.parametersRef of the GatewayClass is not supported: remove it";
    class.parameters_ref.as_ref().map(|_| GatewayProblem::new("InvalidParameters", message))
}

fn find_refusal(spec: &GatewaySpec) -> Option<GatewayProblem> {
    if spec.infrastructure.parameters_ref.is_some() {
        return Some(GatewayProblem::new(
            "InvalidParameters",
            "spec.infrastructure.parametersRef is not supported: remove it",
        ));
    }
    let kind = &spec.addresses.iter().find(|address| address.kind != "IPAddress")?.kind;
    Some(GatewayProblem::new(
        "UnsupportedAddress",
        format!("spec.addresses: the type {kind:?} is not supported: use IPAddress"),
    ))
}

/// The namespace of the Gateway that has admitted a ListenerSet, by the set's status.
pub(crate) fn admitting_namespace(set: &Object) -> Option<String> {
    let namespace = read_spec::<ListenerSetSpec>(set)?.parent_ref.namespace?;
    let is_admitted = GatewayStatus::from_object(set).has_listeners_of(set.generation());
    is_admitted.then_some(namespace)
}
