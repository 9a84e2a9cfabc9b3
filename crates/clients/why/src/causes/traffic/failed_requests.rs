//! Explains requests that fail at an Ingress or a route, by the outcome that most of them had.

use std::net::SocketAddr;

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::NGINX_PREFIX;
use xebec_model::{ServicePort, pod};
use xebec_traffic::{FailingRequests, IngressFault, Protocol, RequestKey, RequestOutcome, TrafficReport};

use super::policy_denial::{self, CallEnd};
use super::{describe_span, explain_limits, explain_own_calls, listening, redirect_loops};
use crate::causes::{log_clue, sleep};
use crate::evidence::cluster_facts::{ClusterFacts, PodPort};
use crate::evidence::service_backend::{ServiceBackend, target_port};
use crate::evidence::{container, log_tail};
use crate::explanation::Explanation;
use crate::kinds::{ingress, service};
use crate::policy_rules::{INGRESS, PodSet};
use crate::wording::{inline_message, uncapitalized};

/// The most ports that one explanation has greeted in TLS.
const MAX_GREETINGS: usize = 3;

/// Failing requests of one route to one Service.
struct FailedRoute<'a> {
    facts: &'a ClusterFacts,
    traffic: &'a TrafficReport,
    subject: &'a Object,
    failing: FailingRequests<'a>,
    backend: ServiceBackend<'a>,
}

/// Explains the requests in the subject's namespace that `concerns` selects.
pub(crate) fn explain(
    facts: &ClusterFacts,
    subject: &Object,
    concerns: impl Fn(&RequestKey) -> bool,
) -> Option<Explanation> {
    failed_routes(facts, subject, concerns).find_map(|route| route.explain())
}

/// Explains a Service's port that a policy closes to the built-in ingress, also before a request has failed.
pub(crate) fn explain_policy(
    facts: &ClusterFacts,
    backend: &ServiceBackend<'_>,
    port: &ServicePort,
) -> Option<Explanation> {
    let client = CallEnd::Unlisted(PodSet::from_system_server(INGRESS));
    let future_pod = sleep::find_behind(facts, backend.service).map(pod::from_workload);
    let denial = backend.pods.iter().copied().chain(&future_pod).find_map(|pod| {
        policy_denial::find(facts, &client, &CallEnd::from_pod(pod), target_port(port, pod)?)
    })?;
    let sentence = format!("The ingress cannot connect to {}: {}.", backend.server(), denial.cause);
    Some(Explanation::from_sentence(backend.service, sentence).fix(denial.fix))
}

/// The ports whose answers the ingress did not understand. A greeting in TLS would show whether that is the cause.
#[must_use]
pub fn ports_to_greet(facts: &ClusterFacts, subject: &Object) -> Vec<PodPort> {
    let suspects = failed_routes(facts, subject, |_| true).filter(|route| route.may_speak_tls());
    suspects.flat_map(|route| route.pod_ports()).take(MAX_GREETINGS).collect()
}

fn failed_routes<'a>(
    facts: &'a ClusterFacts,
    subject: &'a Object,
    concerns: impl Fn(&RequestKey) -> bool,
) -> impl Iterator<Item = FailedRoute<'a>> {
    let routes = facts.traffic.as_deref().into_iter().flat_map(|traffic| {
        let requests = traffic.requests_in(subject.namespace());
        requests.chunk_by(|one, next| one.key.has_same_backend(&next.key)).map(move |route| (traffic, route))
    });
    routes.filter(move |(_, route)| concerns(&route[0].key)).filter_map(move |(traffic, route)| {
        let key = &route[0].key;
        let (kind, name) = key.route_kind_and_name();
        if facts.is_missing(kind, &key.namespace, name) {
            return None;
        }
        let backend = ServiceBackend::find(facts, &key.namespace, &key.service)?;
        let failing = FailingRequests::find(route, backend.serves_since())?;
        Some(FailedRoute { facts, traffic, subject, failing, backend })
    })
}

impl<'a> FailedRoute<'a> {
    /// `None` if the cause is gone.
    fn explain(&self) -> Option<Explanation> {
        if self.may_speak_tls() && self.pod_ports().iter().any(|port| self.facts.tls_ports.contains(port)) {
            let cause =
                format!("{} speaks TLS, and {} sends it plain HTTP", self.backend.server(), self.route());
            return Some(
                self.because(&cause)
                    .fix(self.suggest_setting("backend-protocol=HTTPS", "a BackendTLSPolicy")),
            );
        }
        let RequestOutcome { status, fault } = self.failing.key.outcome;
        match fault {
            None if status == RequestOutcome::ABANDONED => {
                self.explain_unreachable().or_else(|| Some(self.explain_slowness("clients give up")))
            }
            None => Some(self.explain_status(status)),
            Some(fault) => self.explain_fault(fault, status),
        }
    }

    fn explain_fault(&self, fault: IngressFault, status: u16) -> Option<Explanation> {
        let server = self.backend.server();
        let route = self.route();
        let service = self.backend.service;
        Some(match fault {
            IngressFault::NoEndpoints => {
                let cause = service::explain_endpoints(self.facts, service, None);
                return (!cause.is_healthy()).then(|| self.caused_by(cause));
            }
            IngressFault::ConnectFailed if self.has_known_state() => return self.explain_unreachable(),
            IngressFault::ConnectFailed => self
                .because(&format!("{server} refuses the connections of {route}"))
                .fix("Check that its endpoints listen at the Service's targetPort, on all addresses."),
            IngressFault::ConnectTimedOut => self.explain_unreachable().unwrap_or_else(|| {
                self.because(&format!("{server} does not accept the connections of {route} in time"))
                    .fix("Check that it is not overloaded, and that the tunnel between the nodes is open.")
            }),
            IngressFault::NoExternalAddress => self
                .because(&format!("The externalName of Service {} has no address that {route} may use", service.name()))
                .fix("Correct the externalName."),
            IngressFault::HandshakeFailed => self
                .because(&format!("{route} speaks TLS to {server}, and the handshake fails"))
                .fix("If the program speaks plain HTTP, remove backend-protocol or the BackendTLSPolicy; otherwise check its certificate."),
            IngressFault::InvalidResponse => self.with_log(
                self.because(&format!("{server} closes the connections of {route}, or answers in another protocol"))
                    .fix(format!(
                        "Check that the rule names its port for HTTP, and that {NGINX_PREFIX}backend-protocol says what it speaks."
                    )),
            ),
            IngressFault::ResponseTimedOut => self
                .explain_slowness("the ingress gives up")
                .fix(format!("If it needs that long, {}", uncapitalized(&self.suggest_setting("proxy-read-timeout=300", "longer timeouts")))),
            IngressFault::EndpointRedirectLoop => {
                let looping = self.because(&format!("{server} redirects requests of {route} in circles"));
                redirect_loops::add_endpoint_causes(self.facts, self.failing.key, looping)
            }
            IngressFault::RuleRedirectLoop => redirect_loops::explain_rule(self.traffic, self.subject, &self.failing),
            IngressFault::BodyTooLarge => self
                .because(&format!("{route} refuses requests whose body is larger than it allows"))
                .fix(self.suggest_setting("proxy-body-size=100m", "a larger limit")),
            IngressFault::NoRule | IngressFault::AddressDenied | IngressFault::OwnAnswer => self
                .because(&format!("The ingress itself answers requests of {route} with status {status}"))
                .fix("Read the reason at the end of each line of `xctl logs deployment/ingress -n kube-system`."),
        })
    }

    /// Whether the facts would show why a connection is refused.
    fn has_known_state(&self) -> bool {
        listening::is_known(self.facts, &self.backend)
            || sleep::find_behind(self.facts, self.backend.service).is_some()
    }

    fn explain_unreachable(&self) -> Option<Explanation> {
        let cause = self.used_ports().into_iter().find_map(|port| {
            listening::explain(self.facts, &self.backend, Some(port))
                .or_else(|| explain_policy(self.facts, &self.backend, port))
        })?;
        Some(self.caused_by(cause))
    }

    fn explain_slowness(&self, effect: &str) -> Explanation {
        let cause =
            format!("{} answers requests of {} so slowly that {effect}", self.backend.server(), self.route());
        self.with_root_cause(self.with_log(self.because(&cause).fix(self.suggest_logs())))
    }

    /// The program itself has sent this status.
    fn explain_status(&self, status: u16) -> Explanation {
        let explanation = self.because(&format!(
            "{} answers requests of {} with status {status}",
            self.backend.server(),
            self.route()
        ));
        if status == 404 {
            return explanation.fix(format!(
                "Check that it serves the path that clients use: the ingress passes that on whole, unless {NGINX_PREFIX}rewrite-target changes it."
            ));
        }
        let explanation = self.with_log(explanation);
        let explanation = match status {
            400 => {
                explanation.fix("Make the program trust the host of the rule, and the ingress as its proxy.")
            }
            _ => explanation,
        };
        self.with_root_cause(explanation.fix(self.suggest_logs()))
    }

    /// Puts first what keeps the program from answering well: a limit, or a call of its own that fails.
    fn with_root_cause(&self, effect: Explanation) -> Explanation {
        let pods = &self.backend.pods;
        match explain_limits(self.facts, pods).or_else(|| explain_own_calls(self.facts, pods)) {
            Some(cause) => effect.caused_by(cause),
            None => effect,
        }
    }

    /// Adds what the log of a pod with one container shows.
    fn with_log(&self, explanation: Explanation) -> Explanation {
        let Some(pod) = self.backend.pods.first() else { return explanation };
        let mut containers = container::in_start_order(pod).into_iter().filter(|container| !container.init);
        let (Some(container), None) = (containers.next(), containers.next()) else { return explanation };
        let log = log_tail::for_current_run(self.facts, pod, &container);
        let explanation = match log_clue::find(self.facts, pod, container.spec, &log.lines) {
            Some(clue) => explanation.append_clause(&format!("it {}", clue.cause)).fix(clue.fix),
            None => explanation,
        };
        // The access log often follows the error.
        let last = match log.lines.iter().rfind(|line| log_tail::has_error_word(line)) {
            Some(error) => {
                Some(format!("The last error in the log of {} is: {}.", pod.name(), inline_message(error)))
            }
            None => log.last_line().map(|line| format!("The log of {} ends with: {line}.", pod.name())),
        };
        log.request_log(explanation.reason_if_some(last))
    }

    /// A server of TLS closes the connection at a plain request, or refuses it with 400.
    fn may_speak_tls(&self) -> bool {
        let RequestOutcome { status, fault } = self.failing.key.outcome;
        fault == Some(IngressFault::InvalidResponse) || fault.is_none() && status == 400
    }

    /// The ports of the Service that the route sends to. Those of a Gateway's route are not known, so all count.
    fn used_ports(&self) -> Vec<&'a ServicePort> {
        let key = self.failing.key;
        let of_ingress = self.facts.find("Ingress", &key.namespace, &key.route);
        match of_ingress {
            Some(found) => ingress::used_ports(found, self.backend.service),
            None => self.backend.ports().collect(),
        }
    }

    /// Where the route sends to, in one of the pods.
    fn pod_ports(&self) -> Vec<PodPort> {
        let Some(pod) = self.backend.pods.first() else { return Vec::new() };
        let targets = self.used_ports().into_iter().filter_map(|port| target_port(port, pod));
        let ports = targets.filter(|target| target.protocol == Protocol::Tcp).filter_map(|target| {
            let address = SocketAddr::new(pod::addresses(pod).next()?, target.number);
            Some(PodPort { namespace: pod.namespace().to_owned(), pod: pod.name().to_owned(), address })
        });
        ports.collect()
    }

    /// `Ingress shop`.
    fn route(&self) -> String {
        let (kind, name) = self.failing.key.route_kind_and_name();
        format!("{kind} {name}")
    }

    fn suggest_logs(&self) -> String {
        match self.backend.pods.first() {
            Some(pod) => {
                let logs = self.facts.command(pod.namespace(), format!("logs {}", pod.name()));
                format!("Look for the error with {logs}.")
            }
            None => "Look for the error in the log of its endpoints.".to_owned(),
        }
    }

    /// An Ingress takes an annotation. A route of a Gateway needs what `for_route` names.
    fn suggest_setting(&self, annotation: &str, for_route: &str) -> String {
        let key = self.failing.key;
        match key.route_kind_and_name() {
            ("Ingress", name) => {
                let words = format!("annotate --overwrite ingress {name} {NGINX_PREFIX}{annotation}");
                format!("Run {}.", self.facts.command(&key.namespace, words))
            }
            _ => format!("Give it {for_route}."),
        }
    }

    fn evidence(&self) -> String {
        describe_span(self.traffic, &self.failing.span, "request")
    }

    fn because(&self, cause: &str) -> Explanation {
        Explanation::from_sentence(self.subject, format!("{cause}.")).reason(self.evidence())
    }

    fn caused_by(&self, cause: Explanation) -> Explanation {
        Explanation::from_sentence(self.subject, format!("the requests of {} fail.", self.route()))
            .reason(self.evidence())
            .caused_by(cause)
    }
}
