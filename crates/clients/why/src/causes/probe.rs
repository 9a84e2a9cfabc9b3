//! Explains a container that runs but is not ready: which probe fails, what it requests, and what
//! the response is.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::probe::{ProbeKind, ProbeResult, output};
use xebec_model::field::IntOrString;
use xebec_model::{Probe, event, pod, probe};
use xebec_traffic::Protocol;

use super::{log_clue, service_dependency, traffic};
use crate::evidence::cluster_facts::{ClusterFacts, occurrences};
use crate::evidence::container::{ContainerInfo, format_ports};
use crate::evidence::{event_time, log_tail};
use crate::explanation::Explanation;
use crate::wording::{ago, alternatives, count, inline_message, list, since};

/// The time after its start in which a container may not listen yet.
const STARTING_SECONDS: i64 = 30;

/// The result that an event about a failed probe reports.
pub(crate) fn result_of(event: &Object) -> ProbeResult {
    ProbeResult::parse(failure_text(event))
}

/// The message of a probe event, without the common prefix.
fn failure_text(event: &Object) -> String {
    inline_message(output(event::MESSAGE.get(event)))
}

/// Explains why a running container is not ready.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let startup = ProbeKind::Startup.find(container.spec);
    let (kind, probe) = match (startup, ProbeKind::Readiness.find(container.spec)) {
        (Some(probe), _) if !container.is_started() => (ProbeKind::Startup, probe),
        (_, Some(probe)) => (ProbeKind::Readiness, probe),
        (_, None) => return explain_just_started(facts, pod, container),
    };
    let log = log_tail::for_current_run(facts, pod, container);
    let Some(event) = latest_failure(facts, pod, container, kind) else {
        let since = since(container.running_since(), facts.now);
        let summary = format!(
            "is not ready yet: its {} has been running{since} and has not passed its {} probe ({}).",
            container.description(),
            kind.name(),
            describe_request(probe)
        );
        return Explanation::unhealthy(pod, summary)
            .fix("Check again in a few seconds, since nothing has failed so far.");
    };
    let result = result_of(event);
    // An application that answers with an error, or does not listen yet, often waits for another service.
    let may_wait = matches!(
        result,
        ProbeResult::Status(500..=599)
            | ProbeResult::Timeout
            | ProbeResult::NoSuchPort(_)
            | ProbeResult::Other(_)
    ) || result == ProbeResult::Refused
        && find_other_socket(facts, pod, container, probe).is_none();
    let dependency =
        if may_wait { service_dependency::explain(facts, pod, container, &log.lines) } else { None };
    let explanation = match dependency {
        Some(dependency) => dependency,
        None => {
            let (cause, fix) = match log_clue::find(facts, pod, container.spec, &log.lines) {
                Some(clue) if may_wait => (clue.cause, clue.fix),
                _ => cause_and_fix(facts, pod, container, probe, &result),
            };
            let summary = format!("is not ready: its {} {cause}.", container.description());
            let failure = Explanation::unhealthy(pod, summary).fix(fix);
            traffic::add_throttling(facts, pod, &result, failure)
        }
    };
    let subject = format!("Its {} probe ({})", kind.name(), describe_request(probe));
    let explanation = explanation.reason(describe_failures(facts, &subject, event));
    if !may_wait {
        return explanation;
    }
    let last = log.last_line().map(|line| format!("Its log ends with: {line}."));
    log.request_log(explanation.reason_if_some(last))
}

fn explain_just_started(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let since = since(container.running_since(), facts.now);
    let summary = format!("is not ready yet: its {} has been running{since}.", container.description());
    Explanation::unhealthy(pod, summary).fix("Check again in a few seconds, since nothing has failed so far.")
}

/// Returns the cause, as the end of a sentence about the container, and the fix.
fn cause_and_fix(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    probe: &Probe,
    result: &ProbeResult,
) -> (String, String) {
    if *result == ProbeResult::Refused
        && let Some(found) = find_other_socket(facts, pod, container, probe)
    {
        return found;
    }
    if let Some(fix) = undeclared_port_fix(container, probe, result) {
        return ("is probed on a port where nothing is listening".to_owned(), fix);
    }
    let logs = facts.command(pod.namespace(), format!("logs {} -c {}", pod.name(), container.name()));
    let port = format_port(probe);
    match result {
        ProbeResult::Refused if is_starting(facts, container) => (
            format!("has just started and is not listening on port {port} yet"),
            "Check again in a few seconds.".to_owned(),
        ),
        ProbeResult::Refused => (
            format!("is not listening on port {port}"),
            format!(
                "Make it listen on all addresses, not only on localhost, or correct the probe's port (see \
                 {logs})."
            ),
        ),
        ProbeResult::Status(code @ 500..=599) => (
            format!("answers its probe with status {code}, so the application itself is not ready"),
            format!("Run {logs} to see what it is waiting for."),
        ),
        ProbeResult::Status(code) => {
            let (meaning, fix) = explain_rejection(*code);
            (format!("answers its probe with status {code}{meaning}"), fix.to_owned())
        }
        ProbeResult::Timeout => {
            let timeout = probe::TIMEOUT_SECONDS.find(probe).unwrap_or(1);
            (
                format!("does not answer its probe within {timeout}s"),
                format!("Run {logs} to see what delays it, or raise the probe's timeoutSeconds."),
            )
        }
        ProbeResult::NoSuchPort(output) | ProbeResult::Other(output) if probe::EXEC.is_set(probe) => (
            format!("fails its exec probe: {output}"),
            format!("Fix the reported problem, or correct the probe's command (see {logs})."),
        ),
        ProbeResult::NoSuchPort(output) | ProbeResult::Other(output) => (
            format!("fails its probe: {output}"),
            format!("Correct the probe, or check the container's log with {logs}."),
        ),
        ProbeResult::Unknown => ("fails its probe".to_owned(), format!("Check its log with {logs}.")),
    }
}

/// What a status below 500 means, as the end of a sentence, and the fix.
pub(crate) fn explain_rejection(code: u16) -> (&'static str, &'static str) {
    match code {
        400 | 421 => (
            ", as programs do that expect TLS, or that do not trust the pod's address as a host name",
            "Give the probe a Host header that the program accepts, or the scheme HTTPS.",
        ),
        401 | 403 => (
            ", so the path requires authentication",
            "Point the probe at a path that needs no authentication.",
        ),
        404 => (", so the path does not exist", "Correct the probe's path."),
        _ => ("", "Correct the probe's scheme, path or headers so that the status is between 200 and 399."),
    }
}

/// Where the pod listens instead, if the probe is refused: the cause as the end of a sentence, and the fix.
pub(crate) fn find_other_socket(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    probe: &Probe,
) -> Option<(String, String)> {
    let declared = container.ports();
    let port = match probed_port(probe)? {
        IntOrString::Int(number) => number,
        IntOrString::String(name) => declared.iter().find(|(_, known)| *known == name)?.0,
    };
    let sockets = facts.traffic.as_ref()?.sockets_of(pod.namespace(), pod.uid())?;
    let addresses =
        sockets.iter().filter(|socket| socket.protocol == Protocol::Tcp).map(|socket| socket.address);
    let (probed, others): (Vec<_>, Vec<_>) = addresses.partition(|address| i64::from(address.port()) == port);
    if let Some(address) = probed.first() {
        return probed.iter().all(|address| address.ip().is_loopback()).then(|| {
            (
                format!("listens only on {address}, where its probe cannot reach it"),
                format!("Make the program listen on 0.0.0.0:{port}."),
            )
        });
    }
    // Another container may own the other ports.
    let is_alone = pod::regular_containers(pod).count() == 1;
    let open = BTreeSet::from_iter(
        others.iter().filter(|it| !it.ip().is_loopback()).map(|it| it.port().to_string()),
    );
    let open = Vec::from_iter(open);
    (is_alone && !open.is_empty()).then(|| {
        (
            format!("is probed on port {port}, but listens on {}", list(&open)),
            format!("Point the probe at port {}, or make the program listen on {port}.", alternatives(&open)),
        )
    })
}

fn is_starting(facts: &ClusterFacts, container: &ContainerInfo<'_>) -> bool {
    let started = time::parse(container.running_since());
    started.is_some_and(|started| facts.now - started.as_second() < STARTING_SECONDS)
}

/// Whether the readiness probe has failed since the container started.
pub(crate) fn fails_readiness(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> bool {
    let started = time::parse(container.running_since());
    let event = latest_failure(facts, pod, container, ProbeKind::Readiness);
    container.is_running()
        && event.is_some_and(|event| time::parse(event_time::last_observed_at(event)) >= started)
}

/// Whether an event is about this container. Events without a field path are about the whole pod.
pub(crate) fn is_about(event: &Object, container: &ContainerInfo<'_>) -> bool {
    let field = event::involved_object::FIELD_PATH.get(event);
    field.is_empty() || field.contains(&format!("{{{}}}", container.name()))
}

/// The newest failure event of a kind of probe.
pub(crate) fn latest_failure<'a>(
    facts: &'a ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    kind: ProbeKind,
) -> Option<&'a Object> {
    let events = facts.events(pod).filter(|event| {
        event::REASON.get(event) == "Unhealthy"
            && ProbeKind::of_failure(event::MESSAGE.get(event)) == Some(kind)
            && is_about(event, container)
    });
    events.max_by_key(|event| event_time::last_observed_at(event))
}

/// Formats failures as `The probe failed 12 times, most recently 2s ago: Connection refused.`
pub(crate) fn describe_failures(facts: &ClusterFacts, subject: &str, event: &Object) -> String {
    let times = count(usize::try_from(occurrences(event)).unwrap_or(1), "time");
    let ago = ago(event_time::last_observed_at(event), facts.now)
        .map(|ago| format!(", most recently {ago} ago"))
        .unwrap_or_default();
    format!("{subject} failed {times}{ago}: {}.", failure_text(event))
}

/// Describes what a probe requests.
pub(crate) fn describe_request(probe: &Probe) -> String {
    let port = format_port(probe);
    if probe::HTTP_GET.is_set(probe) {
        let path = probe::http_get::PATH.non_empty(probe).unwrap_or("/");
        format!("HTTP GET {path} on port {port}")
    } else if probe::TCP_SOCKET.is_set(probe) {
        format!("TCP connection to port {port}")
    } else if probe::GRPC.is_set(probe) {
        format!("gRPC health check on port {port}")
    } else {
        let command: Vec<&str> = probe::exec::COMMAND.get(probe).collect();
        format!("the command `{}`", command.join(" "))
    }
}

fn probed_port(probe: &Probe) -> Option<IntOrString<'_>> {
    let port = probe::http_get::PORT.find(probe).or_else(|| probe::tcp_socket::PORT.find(probe));
    port.or_else(|| probe::grpc::PORT.find(probe).map(IntOrString::Int))
}

fn format_port(probe: &Probe) -> String {
    probed_port(probe).map(|port| port.to_string()).unwrap_or_default()
}

/// The fix for a probe that uses a port which the container does not declare and does not answer
/// on.
pub(crate) fn undeclared_port_fix(
    container: &ContainerInfo<'_>,
    probe: &Probe,
    result: &ProbeResult,
) -> Option<String> {
    let probed = probed_port(probe)?;
    let declared = container.ports();
    let is_declared = match probed {
        IntOrString::Int(number) => declared.iter().any(|(port, _)| *port == number),
        IntOrString::String(name) => declared.iter().any(|(_, known)| *known == name),
    };
    // An answer shows that the port is open, declared or not.
    let is_unanswered = match result {
        ProbeResult::Status(_) | ProbeResult::Other(_) => false,
        ProbeResult::NoSuchPort(_) | ProbeResult::Refused | ProbeResult::Timeout | ProbeResult::Unknown => {
            true
        }
    };
    (is_unanswered && !is_declared && !declared.is_empty()).then(|| {
        format!(
            "Point the probe at the declared port {} instead of {probed}.",
            alternatives(&format_ports(&declared))
        )
    })
}
