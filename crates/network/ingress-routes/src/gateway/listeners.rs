//! Checks one listener of a Gateway or a ListenerSet.

use xebec_service_routes::load_balancer::TransportPort;

use super::host_map::HostMap;
use super::port_routes::{ClientValidation, ListenerProtocol, ListenerRoutes};
use super::references::{FirstProblem, GatewayProblem, NamespaceRule, ReferenceResolver};
use super::spec::{ClientValidationSpec, GatewayKind, ListenerSpec, ResourceIdentity};

pub(super) const INSECURE_FALLBACK: &str = "AllowInsecureFallback";

pub(super) struct CompiledListener<'a> {
    pub(super) spec: &'a ListenerSpec,
    /// The kinds of routes that may attach.
    pub(super) kinds: Vec<GatewayKind>,
    pub(super) namespaces: NamespaceRule<'a>,
    /// Why it is not accepted, other than by a conflict.
    pub(super) refusal: FirstProblem,
    pub(super) conflict: Option<GatewayProblem>,
    pub(super) unresolved: FirstProblem,
    pub(super) attached_routes: usize,
    /// What it serves. `None` if its protocol is unknown.
    pub(super) routes: Option<ListenerRoutes>,
}

impl<'a> CompiledListener<'a> {
    /// Checks a listener of `owner`, which is `gateway` or one of its ListenerSets. `validation` is what the
    /// Gateway demands of clients at this port.
    pub(super) fn new(
        spec: &'a ListenerSpec,
        owner: &'a ResourceIdentity,
        gateway: &'a ResourceIdentity,
        validation: Option<&'a ClientValidationSpec>,
        references: &ReferenceResolver<'a>,
    ) -> Self {
        let mut listener = Self {
            spec,
            kinds: Vec::new(),
            namespaces: NamespaceRule::new(&spec.allowed_routes.namespaces, owner),
            refusal: FirstProblem::default(),
            conflict: None,
            unresolved: FirstProblem::default(),
            attached_routes: 0,
            routes: None,
        };
        let Some((protocol, kinds)) = listener.refusal.check(read_protocol(spec)) else { return listener };
        if let Some(option) = spec.tls.options.keys().next() {
            listener.refusal.add(GatewayProblem::unsupported(format!(
                "tls.options: {option:?} is not supported: remove it"
            )));
        }
        let mut routes = ListenerRoutes {
            protocol,
            certificates: Vec::new(),
            validation: None,
            is_open: true,
            hosts: HostMap::default(),
            invalid_matches: HostMap::default(),
        };
        if matches!(protocol, ListenerProtocol::Https | ListenerProtocol::TlsTerminate) {
            listener.read_certificates(&mut routes, owner, references);
        }
        if protocol == ListenerProtocol::Https
            && let Some(validation) = validation
        {
            let bundles = references.ca_bundles(
                gateway,
                &validation.ca_certificate_refs,
                "InvalidCACertificateKind",
                &mut listener.unresolved,
            );
            routes.validation =
                listener.refusal.check(bundles).map(|bundles| match validation.mode.as_str() {
                    INSECURE_FALLBACK => ClientValidation::Requested,
                    _ => ClientValidation::Required(bundles.into()),
                });
        }
        listener.read_kinds(kinds);
        routes.is_open &= listener.refusal.get().is_none();
        listener.routes = Some(routes);
        listener
    }

    fn read_certificates(
        &mut self,
        routes: &mut ListenerRoutes,
        owner: &'a ResourceIdentity,
        references: &ReferenceResolver<'a>,
    ) {
        let reason = "InvalidCertificateRef";
        for reference in &self.spec.tls.certificate_refs {
            routes
                .certificates
                .extend(self.unresolved.check(references.certificate(owner, reference, reason)));
        }
        if routes.certificates.is_empty() {
            self.unresolved.add(GatewayProblem::new(reason, "tls.certificateRefs is empty: name a Secret"));
            routes.is_open = false;
        }
    }

    fn read_kinds(&mut self, possible: &[GatewayKind]) {
        let allowed = &self.spec.allowed_routes.kinds;
        self.kinds.extend(
            possible.iter().filter(|kind| allowed.is_empty() || allowed.iter().any(|it| it.is(**kind))),
        );
        if let Some(other) = allowed.iter().find(|it| !possible.iter().any(|kind| it.is(*kind))) {
            let message = format!(
                "allowedRoutes.kinds: the protocol {} has no {}: remove it",
                self.spec.protocol, other.kind
            );
            self.unresolved.add(GatewayProblem::new("InvalidRouteKinds", message));
        }
    }

    pub(super) fn port(&self) -> Option<TransportPort> {
        Some(self.routes.as_ref()?.protocol.of_port().port(self.spec.port))
    }

    pub(super) fn rejection(&self) -> Option<&GatewayProblem> {
        self.conflict.as_ref().or(self.refusal.get())
    }

    pub(super) fn is_valid(&self) -> bool {
        self.conflict.is_none() && self.routes.as_ref().is_some_and(|routes| routes.is_open)
    }
}

fn read_protocol(spec: &ListenerSpec) -> Result<(ListenerProtocol, &'static [GatewayKind]), GatewayProblem> {
    use GatewayKind::{GrpcRoute, HttpRoute, TcpRoute, TlsRoute, UdpRoute};
    Ok(match spec.protocol.as_str() {
        "HTTP" => (ListenerProtocol::Http, &[HttpRoute, GrpcRoute]),
        "HTTPS" => (ListenerProtocol::Https, &[HttpRoute, GrpcRoute]),
        "TLS" if spec.tls.mode == "Passthrough" => (ListenerProtocol::TlsPassthrough, &[TlsRoute]),
        "TLS" => (ListenerProtocol::TlsTerminate, &[TlsRoute]),
        "TCP" => (ListenerProtocol::Tcp, &[TcpRoute]),
        "UDP" => (ListenerProtocol::Udp, &[UdpRoute]),
        other => {
            let message = format!("protocol {other:?} is not supported: use HTTP, HTTPS, TLS, TCP or UDP");
            return Err(GatewayProblem::new("UnsupportedProtocol", message));
        }
    })
}
