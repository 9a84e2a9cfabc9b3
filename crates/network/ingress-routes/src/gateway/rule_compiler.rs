//! Compiles the rules of a route once, however many listeners it attaches to. Each backend gets the rule's policy
//! with its own filters added. Policies are shared until one differs.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http::StatusCode;
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;

use super::backend_policies::BackendPolicies;
use super::filters::{apply_filter, apply_timeouts, read_retry};
use super::pod_ports::SERVICE_PREFIX;
use super::references::{FirstProblem, GatewayProblem, ReferenceResolver};
use super::route_match::{RouteMatch, WeightedBackend, WeightedBackends};
use super::spec::{FilterSpec, GatewayKind, MatchSpec, ObjectReference, ResourceIdentity, RuleSpec};
use crate::pattern::PatternAllowance;
use crate::route_policy::RequestMirror;
use crate::service_index::ServiceIndex;
use crate::{EndpointProtocol, EndpointTimeouts, ErrorReason, IngressBackend, RoutePolicy};

/// How long a stream of gRPC may be quiet. A GRPCRoute has no field for it.
const GRPC_PAUSE: Duration = Duration::from_secs(3600);

static PLAIN_POLICY: LazyLock<Arc<RoutePolicy>> = LazyLock::new(Arc::default);
static GRPC_POLICY: LazyLock<Arc<RoutePolicy>> = LazyLock::new(|| {
    let timeouts = EndpointTimeouts { read: GRPC_PAUSE, ..EndpointTimeouts::default() };
    Arc::new(RoutePolicy {
        timeouts,
        protocol: EndpointProtocol { is_http2: true, has_tls: false },
        ..RoutePolicy::default()
    })
});

#[derive(Default)]
pub(super) struct CompiledRules<'a> {
    pub(super) matches: Vec<Arc<RouteMatch>>,
    pub(super) backends: Vec<Arc<IngressBackend>>,
    /// The Services that were found, by namespace and name.
    pub(super) services: Vec<(&'a str, &'a str)>,
    pub(super) unresolved: FirstProblem,
    pub(super) invalid: FirstProblem,
    pub(super) has_valid_rule: bool,
}

pub(super) struct RuleCompiler<'b, 'a> {
    pub(super) route: &'a ResourceIdentity,
    pub(super) references: &'b ReferenceResolver<'a>,
    pub(super) policies: &'b BackendPolicies<'a>,
    pub(super) services: &'b mut ServiceIndex<'a>,
    pub(super) patterns: &'b mut PatternAllowance,
    pub(super) output: CompiledRules<'a>,
}

impl<'a> RuleCompiler<'_, 'a> {
    pub(super) fn compile(mut self, rules: &'a [RuleSpec]) -> CompiledRules<'a> {
        for (index, rule) in rules.iter().enumerate() {
            if let Some(GatewayProblem { reason, message }) = self.add_rule(rule) {
                self.output
                    .invalid
                    .add(GatewayProblem::new(reason, format!("spec.rules[{index}]: {message}")));
            }
        }
        self.output
    }

    /// Compiles a rule, and returns its first problem. The matches that a problem concerns fail their
    /// requests.
    fn add_rule(&mut self, rule: &'a RuleSpec) -> Option<GatewayProblem> {
        let mut of_rule = FirstProblem::default();
        let mut first = None;
        let everything = [MatchSpec::default()];
        let backends = of_rule.check(self.compile_backends(rule)).unwrap_or_default();
        self.output.backends.extend(backends.iter().map(|it| Arc::clone(&it.backend)));
        let backends = WeightedBackends(backends.into());
        for spec in if rule.matches.is_empty() { &everything[..] } else { &rule.matches } {
            let mut invalid = of_rule.clone();
            let mut compiled = RouteMatch::new(spec, backends.clone(), self.patterns, &mut invalid);
            if compiled.is_invalid {
                let failing = self.failing(self.base_policy(), "a rule of the route is invalid");
                self.output.backends.push(Arc::clone(&failing));
                compiled.backends =
                    WeightedBackends([WeightedBackend { weight: 1, backend: failing }].into());
            }
            self.output.has_valid_rule |= !compiled.is_invalid;
            self.output.matches.push(Arc::new(compiled));
            first = first.or_else(|| invalid.get().cloned());
        }
        first
    }

    fn base_policy(&self) -> Arc<RoutePolicy> {
        Arc::clone(if self.route.kind == GatewayKind::GrpcRoute { &GRPC_POLICY } else { &PLAIN_POLICY })
    }

    /// Compiles the backends of a rule. A rule without any gets one that fails or redirects its requests.
    fn compile_backends(&mut self, rule: &'a RuleSpec) -> Result<Vec<WeightedBackend>, GatewayProblem> {
        if rule.session_persistence.is_some() {
            return Err(GatewayProblem::unsupported("sessionPersistence is not supported: remove it"));
        }
        let mut policy = self.add_filters(self.base_policy(), &rule.filters, rule)?;
        if let Some(timeouts) = &rule.timeouts {
            apply_timeouts(&mut Arc::make_mut(&mut policy).timeouts, timeouts)?;
        }
        if let Some(retry) = &rule.retry {
            Arc::make_mut(&mut policy).retry = Some(read_retry(retry)?);
        }
        let mut backends = Vec::new();
        for spec in &rule.backend_refs {
            let policy = self.add_filters(Arc::clone(&policy), &spec.filters, rule)?;
            let backend = self.backend(&spec.reference, policy);
            if spec.weight > 0 {
                backends.push(WeightedBackend { weight: spec.weight, backend });
            }
        }
        if backends.is_empty() {
            backends.push(WeightedBackend {
                weight: 1,
                backend: self.failing(policy, "the rule has no backend"),
            });
        }
        Ok(backends)
    }

    fn add_filters(
        &mut self,
        mut policy: Arc<RoutePolicy>,
        filters: &'a [FilterSpec],
        rule: &RuleSpec,
    ) -> Result<Arc<RoutePolicy>, GatewayProblem> {
        for filter in filters {
            let Some(mirror) = &filter.request_mirror else {
                apply_filter(Arc::make_mut(&mut policy), filter, rule)?;
                continue;
            };
            let (numerator, denominator) = match &mirror.fraction {
                Some(fraction) => (fraction.numerator, fraction.denominator),
                None => (mirror.percent.unwrap_or(100), 100),
            };
            // The copy of a request gets only the header changes of the filters before the mirror.
            let mut own = self.base_policy();
            Arc::make_mut(&mut own).request_edits.clone_from(&policy.request_edits);
            let backend = self.backend(&mirror.backend_ref, own);
            Arc::make_mut(&mut policy).mirrors.push(RequestMirror { backend, numerator, denominator });
        }
        Ok(policy)
    }

    /// Resolves a backend. One that cannot be found keeps its share of the requests, and fails them.
    fn backend(&mut self, reference: &'a ObjectReference, policy: Arc<RoutePolicy>) -> Arc<IngressBackend> {
        let found = self.find_backend(reference, Arc::clone(&policy));
        self.output
            .unresolved
            .check(found)
            .unwrap_or_else(|| self.failing(policy, "a backend of the route is invalid"))
    }

    fn find_backend(
        &mut self,
        reference: &'a ObjectReference,
        mut policy: Arc<RoutePolicy>,
    ) -> Result<Arc<IngressBackend>, GatewayProblem> {
        let (namespace, name) = self.references.resolve(self.route, reference, "Service", "InvalidKind")?;
        if name.starts_with(SERVICE_PREFIX) {
            return Err(GatewayProblem::new(
                "InvalidKind",
                format!(
                    "Service {name:?} leads to a Gateway, so requests could loop: name the application's Service"
                ),
            ));
        }
        let protocol = if self.route.kind == GatewayKind::UdpRoute { Protocol::Udp } else { Protocol::Tcp };
        let port = self.services.find_port(
            namespace,
            name,
            TransportPort { number: reference.port.unwrap_or_default(), protocol },
        );
        let port = port.map_err(|error| GatewayProblem::new("BackendNotFound", error.to_string()))?;
        self.output.services.push((namespace, name));
        if port.app_protocol == "kubernetes.io/h2c" && self.route.kind == GatewayKind::HttpRoute {
            Arc::make_mut(&mut policy).protocol.is_http2 = true;
        }
        if protocol == Protocol::Tcp
            && let Some(tls) = self.policies.find(namespace, name, port.name)
        {
            let Some(verification) = &tls.verification else {
                return Ok(self.failing(policy, "the BackendTLSPolicy of the service is invalid"));
            };
            let policy = Arc::make_mut(&mut policy);
            policy.protocol.has_tls = true;
            policy.verification = Some(Arc::clone(verification));
        } else if port.app_protocol == "kubernetes.io/wss" && self.route.kind == GatewayKind::HttpRoute {
            return Err(GatewayProblem::new(
                "UnsupportedProtocol",
                format!("Service {name:?} asks for TLS: give it a BackendTLSPolicy"),
            ));
        }
        Ok(Arc::new(IngressBackend {
            service: name.to_owned(),
            endpoints: port.endpoints,
            may_sleep: port.may_sleep,
            ..self.without_service(policy)
        }))
    }

    /// A backend that answers with an error, unless the policy redirects and so needs no Service. The status
    /// is 500, or 503 for gRPC, whose clients read that as `UNAVAILABLE`.
    fn failing(&self, mut policy: Arc<RoutePolicy>, reason: &'static str) -> Arc<IngressBackend> {
        if policy.url_redirect.is_none() {
            let status = if self.route.kind == GatewayKind::GrpcRoute {
                StatusCode::SERVICE_UNAVAILABLE
            } else {
                StatusCode::INTERNAL_SERVER_ERROR
            };
            Arc::make_mut(&mut policy).error = Some(ErrorReason::new(status, reason));
        }
        Arc::new(self.without_service(policy))
    }

    fn without_service(&self, policy: Arc<RoutePolicy>) -> IngressBackend {
        IngressBackend::new(self.route.namespace.clone(), self.route.kind_and_name(), policy)
    }
}
