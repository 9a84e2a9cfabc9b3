//! Explains a container that is killed because of its liveness or startup probe. The usual cause is
//! a probe that starts before the application is ready.
//!
//! If the events have expired or were dropped, the duration and exit code of the last run are used
//! instead.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::probe::{ProbeKind, ProbeResult};
use xebec_model::container_state_terminated::{EXIT_CODE, FINISHED_AT, REASON, STARTED_AT};
use xebec_model::{Probe, event, pod, probe};

use super::probe::{
    describe_failures, describe_request, explain_rejection, find_other_socket, is_about, latest_failure,
    result_of, undeclared_port_fix,
};
use super::{log_clue, service_dependency, traffic};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::{event_time, log_tail};
use crate::explanation::Explanation;
use crate::wording::uncapitalized;

/// The exit codes of processes that were ended by `SIGKILL` or `SIGTERM`.
const KILL_EXIT_CODES: [i64; 2] = [137, 143];
/// How long events are kept.
const EVENT_TTL_SECONDS: i64 = 3600;
/// The default termination grace period.
const DEFAULT_GRACE_SECONDS: i64 = 30;

/// The timing of a probe.
struct ProbeTiming {
    delay: i64,
    period: i64,
    failures: i64,
    timeout: i64,
}

impl ProbeTiming {
    fn from_probe(probe: &Probe) -> Self {
        Self {
            delay: probe::INITIAL_DELAY_SECONDS.get(probe),
            period: probe::PERIOD_SECONDS.find(probe).unwrap_or(10),
            failures: probe::FAILURE_THRESHOLD.find(probe).unwrap_or(3),
            timeout: probe::TIMEOUT_SECONDS.find(probe).unwrap_or(1),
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
    kind: ProbeKind,
    probe: &'a Probe,
    run_seconds: i64,
    /// Whether the container had never answered the probe.
    is_early: bool,
}

impl ProbeKill<'_> {
    /// Formats the probe as `liveness probe (HTTP GET / on port 8080)`.
    fn description(&self) -> String {
        format!("{} probe ({})", self.kind.name(), describe_request(self.probe))
    }
}

/// The probe that ended the last run. `None` if it ended for another reason.
pub(crate) fn killing_probe(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<String> {
    last_kill(facts, pod, container).map(|kill| kill.description())
}

fn last_kill<'a>(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'a>) -> Option<ProbeKill<'a>> {
    kill_from_event(facts, pod, container).or_else(|| kill_from_timing(facts, pod, container))
}

/// Explains why a probe kills the container. `None` if none does.
pub(crate) fn explain(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    opening: &str,
) -> Option<Explanation> {
    let kill = last_kill(facts, pod, container)?;
    let log = log_tail::for_last_run(facts, pod, container);
    let failure_event = latest_failure(facts, pod, container, kill.kind);
    let result = failure_event.map_or(ProbeResult::Unknown, result_of);
    let probe = kill.description();
    let (cause, fixes) = if result == ProbeResult::Refused
        && let Some((cause, fix)) = find_other_socket(facts, pod, container, kill.probe)
    {
        (format!("{cause}, and is killed by its {probe}"), vec![fix])
    } else if let Some(fix) = undeclared_port_fix(container, kill.probe, &result) {
        (format!("is killed by its {probe}, which checks a port where nothing is listening"), vec![fix])
    } else if let ProbeResult::Status(code @ 400..=499) = result {
        let (meaning, fix) = explain_rejection(code);
        (format!("is killed by its {probe}, which receives status {code}{meaning}"), vec![fix.to_owned()])
    } else if kill.is_early {
        if let Some(dependency) = service_dependency::explain(facts, pod, container, &log.lines) {
            return Some(dependency);
        }
        match log_clue::find(facts, pod, container.spec, &log.lines) {
            Some(clue) => (format!("{}, and is killed by its {probe}", clue.cause), vec![clue.fix]),
            None => explain_early_kill(&kill, &result),
        }
    } else {
        let duration = time::human_duration(kill.run_seconds);
        let fix = format!(
            "Run {} to see what delayed it, or raise the probe's timeoutSeconds, which is {}.",
            facts.command(pod.namespace(), format!("logs {} -c {} --previous", pod.name(), container.name())),
            ProbeTiming::from_probe(kill.probe).timeout,
        );
        (format!("stopped answering its {probe} {duration} after it started, and was killed"), vec![fix])
    };
    let summary = format!("{opening}: its {} {cause}.", container.description());
    let explanation = fixes.into_iter().fold(Explanation::unhealthy(pod, summary), Explanation::fix);
    let explanation = traffic::add_throttling(facts, pod, &result, explanation);
    let explanation =
        explanation.reason_if_some(failure_event.map(|event| describe_failures(facts, "The probe", event)));
    Some(log.request_log(explanation))
}

/// The cause and the fixes for a container that has never passed its probe.
fn explain_early_kill(kill: &ProbeKill<'_>, result: &ProbeResult) -> (String, Vec<String>) {
    let probe = kill.description();
    let duration = time::human_duration(kill.run_seconds);
    let killed = format!("is killed by its {probe} {duration} after each start");
    match result {
        // A port that is not open yet would refuse at once.
        ProbeResult::Timeout => {
            let timeout = ProbeTiming::from_probe(kill.probe).timeout;
            let fixes = vec!["Raise the probe's timeoutSeconds.".to_owned(), suggest_more_time(kill)];
            (format!("{killed}, because it does not answer within {timeout}s"), fixes)
        }
        ProbeResult::Refused => {
            let fix = format!(
                "Check that it uses the probe's port. If it only needs longer, {}",
                uncapitalized(&suggest_more_time(kill))
            );
            (format!("{killed}, and has not opened that port by then"), vec![fix])
        }
        _ => {
            let fallback =
                format!("If it does start within that time, correct its {} probe.", kill.kind.name());
            (format!("{killed}, before it is up"), vec![suggest_more_time(kill), fallback])
        }
    }
}

fn suggest_more_time(kill: &ProbeKill<'_>) -> String {
    let timing = ProbeTiming::from_probe(kill.probe);
    if kill.kind == ProbeKind::Startup {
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

fn last_start_time(container: &ContainerInfo<'_>) -> Option<i64> {
    STARTED_AT.find(container.last_termination()?).map(|time| time.as_second())
}

/// Reads the kill from the container's `Killing` event.
fn kill_from_event<'a>(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'a>,
) -> Option<ProbeKill<'a>> {
    let killing =
        facts.events(pod).filter(|event| event::REASON.get(event) == "Killing" && is_about(event, container));
    let killing = killing.max_by_key(|event| event_time::last_observed_at(event))?;
    let kind = ProbeKind::of_kill(event::MESSAGE.get(killing))?;
    let probe = kind.find(container.spec)?;
    let run_seconds =
        time::parse(event_time::last_observed_at(killing))?.as_second() - last_start_time(container)?;
    // An event before the start belongs to an earlier run.
    let is_early = kind == ProbeKind::Startup || run_seconds <= ProbeTiming::from_probe(probe).latest_kill();
    (run_seconds >= 0).then_some(ProbeKill { kind, probe, run_seconds, is_early })
}

/// Infers the kill from the end of the last run, if there is no event.
fn kill_from_timing<'a>(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'a>,
) -> Option<ProbeKill<'a>> {
    let termination = container.last_termination()?;
    let code = EXIT_CODE.find(termination)?;
    if matches!(REASON.get(termination), "OOMKilled" | "ContainerStatusUnknown") {
        return None;
    }
    let finished = FINISHED_AT.find(termination)?.as_second();
    let run_seconds = finished - last_start_time(container)?;
    // A process that handles `SIGTERM` exits with 0, and so does one that ends by itself.
    let exited_on_sigterm = |kind: ProbeKind| {
        let events_expired = facts.now - finished > EVENT_TTL_SECONDS;
        code == 0 && (events_expired || latest_failure(facts, pod, container, kind).is_some())
    };
    let probes = [ProbeKind::Startup, ProbeKind::Liveness];
    let mut probes = probes.into_iter().filter_map(|kind| Some((kind, kind.find(container.spec)?)));
    let grace = pod::spec::TERMINATION_GRACE_PERIOD_SECONDS.find(pod);
    probes.find_map(|(kind, probe)| {
        let timing = ProbeTiming::from_probe(probe);
        let latest = timing.latest_kill() + grace.unwrap_or(DEFAULT_GRACE_SECONDS);
        let fits = (timing.earliest_kill()..=latest).contains(&run_seconds);
        (fits && (KILL_EXIT_CODES.contains(&code) || exited_on_sigterm(kind))).then_some(ProbeKill {
            kind,
            probe,
            run_seconds,
            is_early: true,
        })
    })
}
