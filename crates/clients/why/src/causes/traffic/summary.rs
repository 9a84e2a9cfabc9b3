//! Says what the verdict "healthy" rests on: the traffic that was seen, or that there was none.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::service::has_cluster_ip;
use xebec_traffic::{IngressFault, PeriodAmount as _, RequestKey, Tally, TrafficReport, format_latency};

use super::{TRAFFIC_SECONDS, listening};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::ServiceBackend;
use crate::explanation::Explanation;
use crate::wording::{count, list};

/// The traffic of one object.
#[derive(Default)]
struct SeenTraffic {
    connections: u64,
    failed_connections: u64,
    requests: Tally,
    failed_requests: u64,
    /// Requests that an access rule or a limit of the ingress has turned away.
    refused_requests: u64,
    /// Requests for a path that no rule has.
    unmatched_requests: u64,
    /// The statuses that the endpoints have sent.
    statuses: BTreeSet<u16>,
}

pub(crate) fn add_for_service(facts: &ClusterFacts, service: &Object, healthy: Explanation) -> Explanation {
    let Some(traffic) = &facts.traffic else { return healthy };
    let healthy = healthy
        .reason_if_some(listening::describe_closed_ports(traffic, &ServiceBackend::new(facts, service)));
    add_for_pods(facts, &[service], healthy)
}

/// For the pods that these Services select. Pods without a Service expect no traffic.
pub(super) fn add_for_pods(facts: &ClusterFacts, services: &[&Object], healthy: Explanation) -> Explanation {
    let Some(traffic) = &facts.traffic else { return healthy };
    if services.is_empty() {
        return healthy;
    }
    let mut seen = SeenTraffic::default();
    for service in services {
        seen.add_connections(traffic, service);
        seen.add_requests(traffic, service.namespace(), |key| key.service == service.name());
    }
    if seen.is_empty() && !services.iter().any(|service| has_cluster_ip(service)) {
        return healthy
            .reason("Connections to a headless Service go straight to the pods, so none are seen.");
    }
    seen.describe(traffic, healthy)
}

/// For an Ingress, or for a route as `KIND/NAME`.
pub(crate) fn add_for_route(
    facts: &ClusterFacts,
    namespace: &str,
    route: &str,
    healthy: Explanation,
) -> Explanation {
    let Some(traffic) = &facts.traffic else { return healthy };
    let mut seen = SeenTraffic::default();
    seen.add_requests(traffic, namespace, |key| key.route == route);
    seen.describe(traffic, healthy)
}

impl SeenTraffic {
    fn add_connections(&mut self, traffic: &TrafficReport, service: &Object) {
        for series in traffic.connections_to(service.namespace(), service.name()) {
            let number = u64::from(series.total_after(0).count);
            self.connections += number;
            self.failed_connections += if series.key.outcome.is_failure() { number } else { 0 };
        }
    }

    fn add_requests(
        &mut self,
        traffic: &TrafficReport,
        namespace: &str,
        concerns: impl Fn(&RequestKey) -> bool,
    ) {
        for series in traffic.requests_in(namespace).iter().filter(|series| concerns(&series.key)) {
            let total = series.total_after(0);
            let outcome = series.key.outcome;
            self.requests.add(total);
            let count = u64::from(total.count);
            match outcome.fault {
                _ if outcome.is_failure() => self.failed_requests += count,
                Some(IngressFault::NoRule) => self.unmatched_requests += count,
                Some(_) => self.refused_requests += count,
                None => self.statuses.extend([outcome.status]),
            }
        }
    }

    fn is_empty(&self) -> bool {
        self.connections == 0 && self.requests.count == 0
    }

    fn describe(&self, traffic: &TrafficReport, healthy: Explanation) -> Explanation {
        if traffic.nodes.is_empty() {
            return healthy.reason(format!("Its traffic is not known: {}.", list(&traffic.gaps)));
        }
        let window = time::human_duration(traffic.covered_seconds(TRAFFIC_SECONDS).into());
        let sentence = if self.is_empty() {
            format!("It has seen no traffic in the last {window}, so nothing shows that it works.")
        } else {
            let parts =
                Vec::from_iter(self.describe_connections().into_iter().chain(self.describe_requests()));
            format!("In the last {window} it has had {}.", list(&parts))
        };
        let gaps = traffic.describe_gaps();
        let gaps = (!gaps.is_empty()).then(|| format!("Some traffic is not known: {}.", list(&gaps)));
        healthy.reason(sentence).reason_if_some(self.describe_missing_success()).reason_if_some(gaps)
    }

    /// A loop over several URLs, or a login that nobody passes, fails no request.
    fn describe_missing_success(&self) -> Option<String> {
        let is_success = |status: &u16| *status < 300 || *status == 304;
        if self.statuses.is_empty() || self.statuses.iter().any(is_success) {
            return None;
        }
        let statuses = list(&Vec::from_iter(self.statuses.iter().map(u16::to_string)));
        Some(format!("But its only answers were {statuses}, so nothing shows that a client gets a page."))
    }

    fn describe_connections(&self) -> Option<String> {
        let connections = count(self.connections, "connection");
        match self.failed_connections {
            _ if self.connections == 0 => None,
            // What was said in them is not known.
            0 => Some(format!("{connections} (all accepted)")),
            failed => Some(format!("{connections} ({failed} failed)")),
        }
    }

    fn describe_requests(&self) -> Option<String> {
        let mut details = vec![match self.failed_requests {
            0 => "none failed".to_owned(),
            failed => format!("{failed} failed"),
        }];
        if self.refused_requests > 0 {
            details.push(format!("{} turned away by its access rules", self.refused_requests));
        }
        if self.unmatched_requests > 0 {
            details.push(format!("{} for a path without a rule", self.unmatched_requests));
        }
        details.push(format!("{} on average", format_latency(self.requests.mean_seconds())));
        (self.requests.count > 0)
            .then(|| format!("{} ({})", count(self.requests.count, "request"), details.join(", ")))
    }
}
