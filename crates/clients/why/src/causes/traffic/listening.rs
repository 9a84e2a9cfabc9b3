//! Compares the ports to which a Service sends with those at which its pods really listen.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use xebec_apimachinery::object::Object;
use xebec_model::service::is_headless;
use xebec_model::service::spec::CLUSTER_IP;
use xebec_model::{ServicePort, pod};
use xebec_service_routes::load_balancer::TransportPort;
use xebec_traffic::{ConnectionOutcome, ListeningSocket, Protocol, TrafficReport, Workload};

use crate::causes::service_dependency::is_set_to_call;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::service_backend::{ServiceBackend, target_port};
use crate::explanation::Explanation;
use crate::wording::{alternatives, list};

/// A port of a Service at which one of its pods cannot be reached.
struct UnreachablePort<'a> {
    pod: &'a Object,
    port: TransportPort,
    target: TransportPort,
    /// All sockets of the pod.
    sockets: &'a [ListeningSocket],
}

/// Explains the port that a client uses, or else the Service as a whole.
///
/// Charts often publish ports that the program opens only if it is configured to. So a Service with a port that works
/// has a problem only if another one is bound to the wrong address.
pub(crate) fn explain(
    facts: &ClusterFacts,
    backend: &ServiceBackend<'_>,
    used: Option<&ServicePort>,
) -> Option<Explanation> {
    let traffic = facts.traffic.as_ref()?;
    let found = match used {
        Some(port) => find_unreachable(traffic, backend, port)?,
        None => {
            let unreachable =
                Vec::from_iter(backend.ports().filter_map(|port| find_unreachable(traffic, backend, port)));
            // A headless Service often has a port only because it once needed one.
            let is_useless = unreachable.len() == backend.ports().count() && !is_headless(backend.service);
            unreachable.into_iter().find(|port| is_useless || port.bound_elsewhere().is_some())?
        }
    };
    Some(explain_stray_pod(traffic, backend, &found).unwrap_or_else(|| found.explain(facts, backend.service)))
}

/// The selector is at fault if it also matches the pods of another workload, and those do listen.
fn explain_stray_pod(
    traffic: &TrafficReport,
    backend: &ServiceBackend<'_>,
    found: &UnreachablePort<'_>,
) -> Option<Explanation> {
    let stray = Workload::from_pod(found.pod);
    let listens = |pod: &&&Object| {
        let sockets = traffic.sockets_of(pod.namespace(), pod.uid()).unwrap_or_default();
        sockets.iter().any(|socket| is_at(socket, found.target))
    };
    let server =
        backend.pods.iter().filter(listens).map(|pod| Workload::from_pod(pod)).find(|it| *it != stray)?;
    let summary = format!("also selects {stray}, which does not listen on port {}.", found.target);
    Some(
        Explanation::unhealthy(backend.service, summary)
            .fix(format!("Add a label to its selector that only {server} has.")),
    )
}

/// A headless Service cannot map a port. Finds a pod that is set up to call one all the same.
pub(crate) fn explain_unmapped_port(
    facts: &ClusterFacts,
    backend: &ServiceBackend<'_>,
) -> Option<Explanation> {
    let service = backend.service;
    if !is_headless(service) {
        return None;
    }
    let server = backend.pods.first()?;
    let sockets = facts.traffic.as_ref()?.sockets_of(server.namespace(), server.uid())?;
    backend.ports().find_map(|port| {
        let declared = TransportPort::declared(port)?;
        let target = target_port(port, server)?;
        if declared == target || sockets.iter().any(|socket| is_at(socket, declared)) {
            return None;
        }
        let client = facts
            .in_namespace("Pod", service.namespace())
            .into_iter()
            .find(|pod| is_set_to_call(facts, pod, service, declared.number))?;
        let summary = format!(
            "is headless, so it does not map its port {} to {}, and {} calls the first.",
            declared.number,
            target.number,
            Workload::from_pod(client)
        );
        Some(
            Explanation::unhealthy(service, summary)
                .fix(format!("Call port {}, or create the Service again with a ClusterIP.", target.number)),
        )
    })
}

/// A sentence about the ports of a Service at which nothing listens.
pub(super) fn describe_closed_ports(traffic: &TrafficReport, backend: &ServiceBackend<'_>) -> Option<String> {
    let closed = backend.ports().filter_map(|port| find_unreachable(traffic, backend, port));
    let numbers = Vec::from_iter(closed.map(|closed| closed.port.number.to_string()));
    (!numbers.is_empty()).then(|| format!("Nothing listens behind its port {}.", list(&numbers)))
}

/// Whether it is known where all pods of a Service listen.
pub(crate) fn is_known(facts: &ClusterFacts, backend: &ServiceBackend<'_>) -> bool {
    let has_sockets = |pod: &&Object| {
        facts.traffic.as_ref().is_some_and(|it| it.sockets_of(pod.namespace(), pod.uid()).is_some())
    };
    !backend.pods.is_empty() && backend.pods.iter().all(has_sockets)
}

fn find_unreachable<'a>(
    traffic: &'a TrafficReport,
    backend: &ServiceBackend<'a>,
    port: &ServicePort,
) -> Option<UnreachablePort<'a>> {
    let declared = TransportPort::declared(port)?;
    let service_address = CLUSTER_IP.get(backend.service).parse::<IpAddr>().ok();
    let mut unreachable = backend.pods.iter().filter_map(|pod| {
        let sockets = traffic.sockets_of(pod.namespace(), pod.uid())?;
        let target = target_port(port, pod)?;
        let address =
            pod::addresses(pod).find(|own| service_address.is_none_or(|it| it.is_ipv4() == own.is_ipv4()))?;
        let takes = |socket: &ListeningSocket| is_at(socket, target) && accepts(socket.address.ip(), address);
        (!sockets.iter().any(takes)).then_some(UnreachablePort { pod, port: declared, target, sockets })
    });
    let first = unreachable.next()?;
    // A pod can be reached without a socket, if a firewall rule of its own redirects the port. Then connections
    // succeed, and none is refused, although no pod listens.
    let is_everywhere = 1 + unreachable.count() == backend.pods.len();
    if is_everywhere && only_connects(traffic, backend, declared) { None } else { Some(first) }
}

/// Whether TCP connections to a port have succeeded in the last moments, and none has failed.
fn only_connects(traffic: &TrafficReport, backend: &ServiceBackend<'_>, port: TransportPort) -> bool {
    const MOMENT_SECONDS: u32 = 30;
    let all = traffic.connections_to(backend.service.namespace(), backend.service.name());
    let recent = all.iter().filter(|series| {
        series.key.port == port.number
            && series.key.protocol == port.protocol
            && !series.points_after(traffic.now.saturating_sub(MOMENT_SECONDS)).is_empty()
    });
    let outcomes = BTreeSet::from_iter(recent.map(|series| series.key.outcome));
    port.protocol == Protocol::Tcp && outcomes == BTreeSet::from([ConnectionOutcome::Connected])
}

fn is_at(socket: &ListeningSocket, port: TransportPort) -> bool {
    socket.protocol == port.protocol && socket.address.port() == port.number
}

/// Whether a socket that is bound to `bound` gets packets for `address`. The wildcard of IPv6 stands for both families.
fn accepts(bound: IpAddr, address: IpAddr) -> bool {
    bound == address || bound == Ipv6Addr::UNSPECIFIED || bound.is_unspecified() && address.is_ipv4()
}

impl UnreachablePort<'_> {
    /// The address at which the pod has the right port.
    fn bound_elsewhere(&self) -> Option<SocketAddr> {
        self.sockets.iter().find(|socket| is_at(socket, self.target)).map(|socket| socket.address)
    }

    fn explain(&self, facts: &ClusterFacts, service: &Object) -> Explanation {
        let Self { pod, port, target, sockets } = *self;
        let service = service.name();
        let number = target.number;
        if let Some(bound) = self.bound_elsewhere() {
            let everywhere = if bound.ip().is_unspecified() || bound.is_ipv6() { "[::]" } else { "0.0.0.0" };
            return Explanation::unhealthy(
                pod,
                format!("listens only on {bound}, where Service {service} cannot reach it."),
            )
            .fix(format!("Make the program listen on {everywhere}:{number}."));
        }
        let opening = format!(
            "does not listen on port {target}, to which Service {service} sends its port {}",
            port.number
        );
        if let Some(other) = sockets.iter().find(|socket| socket.address.port() == number) {
            let protocol = other.protocol.name();
            return Explanation::unhealthy(pod, format!("{opening}: it listens there with {protocol}."))
                .fix(format!("Set the protocol of the Service's port to {protocol}."));
        }
        let open =
            sockets.iter().filter(|it| it.protocol == target.protocol && !it.address.ip().is_loopback());
        let open = BTreeSet::from_iter(open.map(|socket| socket.address.port()));
        let open = Vec::from_iter(open.iter().map(u16::to_string));
        if open.is_empty() {
            let logs = facts.command(pod.namespace(), format!("logs {}", pod.name()));
            return Explanation::unhealthy(pod, format!("{opening}, nor on another one.")).fix(format!(
                "See with {logs} whether its server has started, and give it a readiness probe."
            ));
        }
        Explanation::unhealthy(pod, format!("{opening}: it listens on {}.", list(&open))).fix(format!(
            "Set the targetPort of the Service to {}, or make the program listen on {number}.",
            alternatives(&open)
        ))
    }
}
