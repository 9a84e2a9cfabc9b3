//! Explains connections to Services that fail, for their caller and for the Service.

use xebec_apimachinery::object::Object;
use xebec_model::service::spec;
use xebec_model::{TrafficPolicy, service_port};
use xebec_service_routes::load_balancer::TransportPort;
use xebec_traffic::{Caller, ConnectionKey, ConnectionOutcome, FailingConnections, TrafficReport, Workload};

use super::policy_denial::{self, CallEnd};
use super::{RETRY_SECONDS, created_at, describe_span, listening};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::{ServiceBackend, target_port};
use crate::explanation::Explanation;
use crate::kinds::service;
use crate::policy_rules::{DNS, DNS_PORT, PodSet, SYSTEM_NAMESPACE};
use crate::wording::{alternatives, capitalized, list};

/// Failing connections, with all that is known of their two ends.
struct FailedCall<'a> {
    facts: &'a ClusterFacts,
    traffic: &'a TrafficReport,
    subject: &'a Object,
    failing: FailingConnections<'a>,
    /// One of the caller's pods.
    client: Option<&'a Object>,
    backend: Option<ServiceBackend<'a>>,
}

/// Explains the connections that a pod's workload has opened after `since`.
pub(super) fn explain_outgoing(facts: &ClusterFacts, pod: &Object, since: u32) -> Option<Explanation> {
    outgoing(facts, pod, since).find_map(|call| call.explain())
}

/// Like [`explain_outgoing`], only for calls that no waiting will mend.
pub(super) fn explain_blocked(facts: &ClusterFacts, pod: &Object, since: u32) -> Option<Explanation> {
    outgoing(facts, pod, since).find_map(|call| call.explain_policy().or_else(|| call.explain_wrong_port()))
}

/// Explains the connections to a Service.
pub(super) fn explain_incoming(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    let traffic = facts.traffic.as_deref()?;
    let all = traffic.connections_to(service.namespace(), service.name());
    FailingConnections::find(all, traffic.now.saturating_sub(RETRY_SECONDS)).find_map(|failing| {
        let pods = failing.key.caller.workload().map(|workload| facts.pods_of(workload)).unwrap_or_default();
        let client = pods.into_iter().min_by_key(|pod| created_at(pod));
        // The caller's present pods may be a corrected version.
        if client.is_some_and(|pod| created_at(pod) >= failing.span.last_at) {
            return None;
        }
        let backend = Some(ServiceBackend::new(facts, service));
        let call = FailedCall { facts, traffic, subject: service, failing, client, backend };
        // Every pod asks DNS. One whose own policy forbids that has a problem, and DNS has none.
        if is_dns(call.failing.key) && call.explain_policy().is_some() { None } else { call.explain() }
    })
}

/// DNS comes first, because without it no other call can succeed.
fn outgoing<'a>(
    facts: &'a ClusterFacts,
    pod: &'a Object,
    since: u32,
) -> impl Iterator<Item = FailedCall<'a>> {
    let mut calls = Vec::new();
    if let Some(traffic) = facts.traffic.as_deref() {
        let caller = Caller::Workload(Workload::from_pod(pod));
        let own = traffic.connections.chunk_by(|one, next| one.key.caller == next.key.caller);
        let own = own.filter(|run| run[0].key.caller == caller);
        calls.extend(own.flat_map(|run| FailingConnections::find(run, since)).map(|failing| {
            let backend = ServiceBackend::find(facts, &failing.key.namespace, &failing.key.service);
            FailedCall { facts, traffic, subject: pod, failing, client: Some(pod), backend }
        }));
    }
    calls.sort_by_key(|call| !is_dns(call.failing.key));
    calls.into_iter()
}

fn is_dns(key: &ConnectionKey) -> bool {
    key.namespace == SYSTEM_NAMESPACE && key.service == DNS && key.port == DNS_PORT
}

impl FailedCall<'_> {
    /// `None` if the cause is gone.
    fn explain(&self) -> Option<Explanation> {
        match self.failing.key.outcome {
            ConnectionOutcome::Connected => None,
            ConnectionOutcome::NotServed => self.explain_wrong_port().or_else(|| self.explain_no_endpoint()),
            ConnectionOutcome::Refused => self.explain_refusal(),
            ConnectionOutcome::Denied => self.explain_policy().or_else(|| self.explain_unknown_policy()),
            ConnectionOutcome::Unanswered => self.explain_policy().or_else(|| Some(self.explain_silence())),
        }
    }

    fn explain_wrong_port(&self) -> Option<Explanation> {
        let backend = self.backend.as_ref()?;
        if backend.find_port(self.port()).is_some() {
            return None;
        }
        let numbers = Vec::from_iter(backend.ports().map(|port| service_port::PORT.get(port).to_string()));
        let same_number =
            backend.ports().filter_map(TransportPort::declared).find(|it| it.number == self.port().number);
        Some(match same_number {
            Some(declared) => self
                .because(&format!("the Service has that port only for {}", declared.protocol.name()))
                .fix(format!("Give the Service that port for {}.", self.port().protocol.name())),
            None => {
                self.because(&format!("the Service has no such port, only {}", list(&numbers))).fix(format!(
                    "Call port {}, or add port {} to the Service.",
                    alternatives(&numbers),
                    self.port().number
                ))
            }
        })
    }

    fn explain_no_endpoint(&self) -> Option<Explanation> {
        let key = self.failing.key;
        if self.facts.is_missing("Service", &key.namespace, &key.service) && self.is_within_namespace() {
            return None;
        }
        // The pods of another namespace may not be among the facts.
        let Some(backend) =
            self.backend.as_ref().filter(|it| self.is_within_namespace() || !it.pods.is_empty())
        else {
            return Some(self.because("the Service has no endpoint for that port").fix(self.suggest_why()));
        };
        let cause = service::explain_endpoints(&self.facts.visit(self.subject)?, backend.service, None);
        if !cause.is_healthy() {
            return Some(self.caused_by(cause));
        }
        spec::INTERNAL_TRAFFIC_POLICY.is(backend.service, TrafficPolicy::Local).then(|| {
            self.because(
                "the Service's internalTrafficPolicy is Local, and it has no pod on the caller's node",
            )
            .fix("Set its internalTrafficPolicy to Cluster, or run one of its pods on every node.")
        })
    }

    fn explain_refusal(&self) -> Option<Explanation> {
        match &self.backend {
            Some(backend) if listening::is_known(self.facts, backend) => {
                Some(self.caused_by(listening::explain(self.facts, backend, backend.find_port(self.port()))?))
            }
            _ => Some(self.because("its endpoints refuse the connection").fix(self.suggest_why())),
        }
    }

    fn explain_policy(&self) -> Option<Explanation> {
        let key = self.failing.key;
        if !matches!(key.outcome, ConnectionOutcome::Denied | ConnectionOutcome::Unanswered) {
            return None;
        }
        let client = match (self.client, key.caller.namespace()) {
            (Some(pod), _) => CallEnd::from_pod(pod),
            (None, Some(namespace)) => CallEnd::Unlisted(PodSet::new(namespace, [])),
            (None, None) => CallEnd::Host,
        };
        let denial = self
            .servers()
            .iter()
            .find_map(|(server, port)| policy_denial::find(self.facts, &client, server, *port))?;
        Some(self.because(&denial.cause).fix(denial.fix))
    }

    /// The endpoints of the called port, each with its own port.
    fn servers(&self) -> Vec<(CallEnd<'_>, TransportPort)> {
        let called = self.port();
        let declared = self.backend.as_ref().and_then(|backend| Some((backend, backend.find_port(called)?)));
        let Some((backend, port)) = declared else {
            let server = if is_dns(self.failing.key) {
                CallEnd::Unlisted(PodSet::from_system_server(DNS))
            } else {
                CallEnd::Host
            };
            return vec![(server, called)];
        };
        if !backend.pods.is_empty() {
            return backend
                .pods
                .iter()
                .filter_map(|pod| Some((CallEnd::from_pod(pod), target_port(port, pod)?)))
                .collect();
        }
        let selector = spec::SELECTOR.get(backend.service);
        let server = if selector.is_empty() {
            CallEnd::Host
        } else {
            CallEnd::Unlisted(PodSet::new(backend.service.namespace(), selector))
        };
        vec![(server, target_port(port, &Object::default()).unwrap_or(called))]
    }

    /// With all policies at hand, one that forbids nothing any more was corrected.
    fn explain_unknown_policy(&self) -> Option<Explanation> {
        (!self.facts.has_all_policies).then(|| {
            self.because("a network policy has denied it, and none that you may read does so now")
                .fix("Try it again, and then ask the owner of the Service or the cluster's administrator.")
        })
    }

    fn explain_silence(&self) -> Explanation {
        let key = self.failing.key;
        let fix = match self.client {
            Some(pod) => {
                let words =
                    format!("net trace {} {}.{}:{}", pod.name(), key.service, key.namespace, key.port);
                format!("Find where it stops with {}.", self.facts.command(pod.namespace(), words))
            }
            None => {
                "Check that the endpoints are not overloaded, and that the tunnel between the nodes is open."
                    .to_owned()
            }
        };
        self.because("its endpoints do not answer").fix(fix)
    }

    fn port(&self) -> TransportPort {
        TransportPort { number: self.failing.key.port, protocol: self.failing.key.protocol }
    }

    fn is_within_namespace(&self) -> bool {
        self.failing.key.namespace == self.subject.namespace()
    }

    fn suggest_why(&self) -> String {
        let key = self.failing.key;
        format!(
            "Check its pods and its targetPort with {}.",
            self.facts.command(&key.namespace, format!("why service/{}", key.service))
        )
    }

    /// `Deployment web cannot connect to Service db on port 5432`.
    fn symptom(&self) -> String {
        let key = self.failing.key;
        let caller = &key.caller;
        if is_dns(key) {
            return format!("{caller} cannot reach the cluster's DNS");
        }
        match caller.workload().filter(|workload| workload.namespace != key.namespace) {
            Some(workload) => format!(
                "{caller} of namespace {} cannot connect to Service {}.{} on port {}",
                workload.namespace, key.service, key.namespace, key.port
            ),
            None => format!("{caller} cannot connect to Service {} on port {}", key.service, key.port),
        }
    }

    fn evidence(&self) -> String {
        describe_span(
            self.traffic,
            &self.failing.span,
            if is_dns(self.failing.key) { "attempt" } else { "connection" },
        )
    }

    fn because(&self, cause: &str) -> Explanation {
        Explanation::from_sentence(self.subject, capitalized(&format!("{}: {cause}.", self.symptom())))
            .reason(self.evidence())
    }

    fn caused_by(&self, cause: Explanation) -> Explanation {
        Explanation::from_sentence(self.subject, format!("{}.", self.symptom()))
            .reason(self.evidence())
            .caused_by(cause)
    }
}
