//! Explains a container that is killed because of its liveness or startup probe. The usual cause is
//! a probe that starts before the application is ready.
//!
//! If the events have expired or were dropped, the duration and exit code of the last run are used
//! instead.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::time;

use super::probe::{
    ProbeResult, describe_failures, describe_request, failure, is_about, undeclared_port_fix,
};
use super::service_dependency;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::json_fields::text;
use crate::evidence::{event_time, log_tail};
use crate::explanation::Explanation;

/// The exit codes of processes that were ended by `SIGKILL` or `SIGTERM`.
const KILL_EXIT_CODES: [i64; 2] = [137, 143];
/// How long events are kept.
const EVENT_SECONDS: i64 = 3600;
/// The default termination grace period.
const GRACE_SECONDS: i64 = 30;

/// The timing of a probe.
struct ProbeTiming {
    delay: i64,
    period: i64,
    failures: i64,
    timeout: i64,
}

impl ProbeTiming {
    fn from_probe(probe: &Value) -> Self {
        let number = |field: &str, default: i64| probe.get(field).and_then(Value::as_i64).unwrap_or(default);
        Self {
            delay: number("initialDelaySeconds", 0),
            period: number("periodSeconds", 10),
            failures: number("failureThreshold", 3),
            timeout: number("timeoutSeconds", 1),
        }
    }

    /// The earliest time after the start at which the probe can have the container killed.
    fn earliest_kill(&self) -> i64 {
        self.delay + (self.failures - 1) * self.period
    }

    /// The latest such time: the first attempt may be delayed by one period, and each attempt may
    /// time out.
    fn latest_kill(&self) -> i64 {
        self.delay + (self.failures + 1) * self.period + self.timeout
    }
}

/// A container run that ended because of a probe, and its duration in seconds.
struct ProbeKill<'a> {
    kind: &'static str,
    probe: &'a Value,
    after: i64,
    /// Whether the container had never answered the probe.
    is_early: bool,
}

impl ProbeKill<'_> {
    /// Formats the probe as `liveness probe (HTTP GET / on port 8080)`.
    fn named(&self) -> String {
        format!("{} probe ({})", self.kind.to_ascii_lowercase(), describe_request(self.probe))
    }
}

/// The probe that ended the last run. `None` if it ended for another reason.
pub(crate) fn killing_probe(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<String> {
    last_kill(facts, pod, container).map(|kill| kill.named())
}

fn last_kill<'a>(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'a>) -> Option<ProbeKill<'a>> {
    kill_from_event(facts, pod, container).or_else(|| kill_from_timing(facts, pod, container))
}

/// Explains why a probe kills the container. `None` if none does.
pub(crate) fn explain(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    lead: &str,
) -> Option<Explanation> {
    let kill = last_kill(facts, pod, container)?;
    let words = log_tail::of_last_run(facts, pod, container);
    let failure_event = failure(facts, pod, container, kill.kind);
    let what = failure_event.map_or(ProbeResult::Unknown, ProbeResult::from_event);
    let probe = kill.named();
    let (cause, fixes) = if let Some(fix) = undeclared_port_fix(container, kill.probe, &what) {
        (format!("is killed by its {probe}, which checks a port where nothing is listening"), vec![fix])
    } else if let ProbeResult::Status(code @ 400..=499) = what {
        let cause = format!("is killed by its {probe}, which receives status {code}");
        (cause, vec!["Point the probe at a path that the application serves.".to_owned()])
    } else if kill.is_early {
        if let Some(waits) = service_dependency::explain(facts, pod, container, &words.lines) {
            return Some(waits);
        }
        let after = time::human_duration(kill.after);
        let kind = kill.kind.to_ascii_lowercase();
        let or_else = format!("If it does start within that time, correct its {kind} probe.");
        (
            format!("is killed by its {probe} {after} after each start, before it is up"),
            vec![more_time(&kill), or_else],
        )
    } else {
        let after = time::human_duration(kill.after);
        let fix = format!(
            "Run {} to see what delayed it, or raise the probe's timeoutSeconds, which is {}.",
            facts.command(pod.namespace(), format!("logs {} -c {} --previous", pod.name(), container.name())),
            ProbeTiming::from_probe(kill.probe).timeout,
        );
        (format!("stopped answering its {probe} {after} after it started, and was killed"), vec![fix])
    };
    let summary = format!("{lead}: its {} {cause}.", container.named());
    let explained = fixes.into_iter().fold(Explanation::unhealthy(pod, summary), Explanation::fix);
    let explained =
        explained.reason_if_some(failure_event.map(|event| describe_failures(facts, "The probe", event)));
    Some(words.request_log(explained))
}

fn more_time(kill: &ProbeKill<'_>) -> String {
    let timing = ProbeTiming::from_probe(kill.probe);
    if kill.kind == "Startup" {
        return format!(
            "Give it more time to start: raise the startupProbe's failureThreshold, which is {}.",
            timing.failures
        );
    }
    format!(
        "Give it time to start: add a startupProbe with the same check, or raise the livenessProbe's \
         initialDelaySeconds (currently {}) or failureThreshold (currently {}).",
        timing.delay, timing.failures
    )
}

fn started(container: &ContainerInfo<'_>) -> Option<i64> {
    time::parse(text(container.last_termination()?, "/startedAt")).map(|time| time.as_second())
}

/// Reads the kill from the container's `Killing` event.
fn kill_from_event<'a>(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'a>,
) -> Option<ProbeKill<'a>> {
    let killing =
        facts.events(pod).filter(|event| event.text(&["reason"]) == "Killing" && is_about(event, container));
    let killing = killing.max_by_key(|event| event_time::last_observed_at(event))?;
    let kind = ["Liveness", "Startup"].into_iter().find(|kind| {
        killing.text(&["message"]).contains(&format!("failed {} probe", kind.to_ascii_lowercase()))
    })?;
    let probe = container.spec.get(format!("{}Probe", kind.to_ascii_lowercase()))?;
    let after = time::parse(event_time::last_observed_at(killing))?.as_second() - started(container)?;
    // An event before the start belongs to an earlier run.
    let is_early = kind == "Startup" || after <= ProbeTiming::from_probe(probe).latest_kill();
    (after >= 0).then_some(ProbeKill { kind, probe, after, is_early })
}

/// Infers the kill from the end of the last run, if there is no event.
fn kill_from_timing<'a>(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'a>,
) -> Option<ProbeKill<'a>> {
    let ended = container.last_termination()?;
    let code = ended.get("exitCode").and_then(Value::as_i64)?;
    if matches!(text(ended, "/reason"), "OOMKilled" | "ContainerStatusUnknown") {
        return None;
    }
    let finished = time::parse(text(ended, "/finishedAt"))?.as_second();
    let after = finished - started(container)?;
    // A process that handles `SIGTERM` exits with 0, and so does one that ends by itself.
    let is_asked = |kind: &str| {
        let is_forgotten = facts.now - finished > EVENT_SECONDS;
        code == 0 && (is_forgotten || failure(facts, pod, container, kind).is_some())
    };
    let probes = [("Startup", "startupProbe"), ("Liveness", "livenessProbe")];
    let mut probes = probes.into_iter().filter_map(|(kind, field)| Some((kind, container.spec.get(field)?)));
    let grace = pod.get(&["spec", "terminationGracePeriodSeconds"]).and_then(Value::as_i64);
    probes.find_map(|(kind, probe)| {
        let timing = ProbeTiming::from_probe(probe);
        let latest = timing.latest_kill() + grace.unwrap_or(GRACE_SECONDS);
        let fits = (timing.earliest_kill()..=latest).contains(&after);
        (fits && (KILL_EXIT_CODES.contains(&code) || is_asked(kind))).then_some(ProbeKill {
            kind,
            probe,
            after,
            is_early: true,
        })
    })
}
