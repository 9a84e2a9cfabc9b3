//! Explains a container that terminates repeatedly: how its last run ended, what it printed before,
//! and when the next run starts. The pod's status is sufficient, so this also works after its
//! events have expired.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_messages::container_start::{StartProblem, crash_loop_pause};
use xebec_model::container_state_terminated::{EXIT_CODE, FINISHED_AT, MESSAGE, REASON, SIGNAL, STARTED_AT};
use xebec_model::pod::phase;
use xebec_model::{ContainerStateTerminated, PodPhase, RestartPolicy, container, pod};

use super::{line_endings, log_clue, probe_kill, service_dependency, unresolved_name};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::log_tail::{self, LogTail};
use crate::explanation::Explanation;
use crate::wording::{ago, count, inline_message, list};

/// The number of log lines to show.
const MAX_LOG_LINES: usize = 3;
/// A container that runs for this long counts as recovered. Its back-off is then reset.
pub(super) const RECOVERED_SECONDS: i64 = 600;
/// A shorter run does not show that the container is stable.
const MIN_STABLE_SECONDS: i64 = 60;

/// Explains why a container does not keep running.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let opening = match (phase(pod), container.restarts()) {
        (PodPhase::Failed, _) => "has failed",
        (_, 0) => "does not stay up",
        (_, 1) => "was restarted",
        _ => "keeps restarting",
    };
    let explanation =
        match (probe_kill::explain(facts, pod, container, opening), container.last_termination()) {
            (Some(killed), _) => killed,
            (None, Some(termination)) => explain_termination(facts, pod, container, termination, opening),
            (None, None) => return explain_never_started(pod, container),
        };
    explanation
        .reason_if_some(describe_history(facts, container))
        .reason_if_some(describe_next_restart(facts, container))
}

fn explain_termination(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    termination: &ContainerStateTerminated,
    opening: &str,
) -> Explanation {
    let log = log_tail::for_last_run(facts, pod, container);
    let is_failure =
        EXIT_CODE.get(termination) != 0 && !is_killed(termination) && REASON.get(termination) != "StartError";
    if EXIT_CODE.get(termination) != 0
        && !is_killed(termination)
        && let Some(clue) = line_endings::find(facts, pod, container, termination, &log.lines)
    {
        return Explanation::unhealthy(
            pod,
            format!("{opening}: its {} {}.", container.description(), clue.cause),
        )
        .fix(clue.fix);
    }
    let explanation = match service_dependency::explain(facts, pod, container, &log.lines) {
        Some(dependency) if is_failure => dependency,
        _ => {
            let clue = if REASON.get(termination) == "StartError" {
                log_clue::find_in_start_error(facts, pod, container.spec, MESSAGE.get(termination))
            } else if is_killed(termination) {
                None
            } else if is_failure && log.is_silent() {
                unresolved_name::find(facts, pod, container.spec)
            } else {
                log_clue::find(facts, pod, container.spec, &log.lines)
                    .or_else(|| log_clue::find_forward_reference(container.spec))
            };
            let (cause, fix) = match clue {
                Some(clue) if is_failure && log.is_silent() => (
                    format!("{} without a word, and {}", describe_termination(termination), clue.cause),
                    clue.fix,
                ),
                Some(clue) => (clue.cause, clue.fix),
                None => cause_and_fix(facts, pod, container, termination, &log),
            };
            Explanation::unhealthy(pod, format!("{opening}: its {} {cause}.", container.description()))
                .fix(fix)
        }
    };
    if REASON.get(termination) == "StartError" {
        return explanation;
    }
    let excerpt = &log.lines[log.lines.len().saturating_sub(MAX_LOG_LINES)..];
    let is_already_quoted =
        excerpt.len() == 1 && log.last_line().is_some_and(|last| explanation.reasons[0].contains(&last));
    let excerpt = (!excerpt.is_empty() && !is_already_quoted)
        .then(|| format!("Its log ends with: {}.", excerpt.join(" ⏎ ").trim_end_matches('.')));
    log.request_log(explanation.reason_if_some(excerpt))
}

/// Whether a running container will probably terminate again, since it has not yet run much longer
/// than the last time.
pub(crate) fn is_unstable(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> bool {
    if container.restarts() == 0 {
        return false;
    }
    let Some(termination) = container.last_termination() else { return false };
    let Some(started) = time::parse(container.running_since()) else { return false };
    let [start, end] = [STARTED_AT, FINISHED_AT].map(|field| field.find(termination));
    let lasted = end.zip(start).map_or(0, |(end, start)| end.as_second() - start.as_second());
    let stable_after = (2 * lasted).clamp(MIN_STABLE_SECONDS, RECOVERED_SECONDS);
    // A container that was lost with its node did not fail.
    let is_lost = REASON.get(termination) == "ContainerStatusUnknown";
    let is_killed = || is_killed(termination) || probe_kill::killing_probe(facts, pod, container).is_some();
    facts.now - started.as_second() < stable_after && !is_lost && (container.restarts() > 1 || is_killed())
}

/// Formats the last termination as `, most recently 5m ago, when it was killed …`. Empty if unknown.
pub(crate) fn describe_last_termination(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> String {
    let Some(termination) = container.last_termination() else { return String::new() };
    let outcome = probe_kill::killing_probe(facts, pod, container).map_or_else(
        || format!("it {}", describe_termination(termination)),
        |probe| format!("it was killed by its {probe}"),
    );
    let ago = ago(FINISHED_AT.text(termination), facts.now);
    ago.map(|ago| format!(", most recently {ago} ago, when {outcome}")).unwrap_or_default()
}

/// Whether the container was killed, by the kernel's OOM killer or by `SIGKILL`.
fn is_killed(termination: &ContainerStateTerminated) -> bool {
    REASON.get(termination) == "OOMKilled"
        || signal(termination) == Some(9) && REASON.get(termination) != "ContainerStatusUnknown"
}

/// The signal that ended a run. Shells report it as exit code 128 plus the signal number.
fn signal(termination: &ContainerStateTerminated) -> Option<i64> {
    let by_code =
        Some(EXIT_CODE.get(termination)).filter(|code| (129..=192).contains(code)).map(|code| code - 128);
    SIGNAL.find(termination).or(by_code)
}

/// Describes how a run ended.
fn describe_termination(termination: &ContainerStateTerminated) -> String {
    match (REASON.get(termination), EXIT_CODE.get(termination), signal(termination)) {
        ("OOMKilled", code, _) => {
            format!("was killed for exceeding its memory limit (OOMKilled, exit code {code})")
        }
        ("StartError", ..) => format!("could not start: {}", inline_message(MESSAGE.get(termination))),
        ("ContainerStatusUnknown", ..) => "was lost with its node or its agent".to_owned(),
        (_, 0, _) => "exited successfully (exit code 0)".to_owned(),
        (_, code, Some(signal)) => format!("was terminated by {} (exit code {code})", signal_name(signal)),
        (_, code, None) => format!("exited with code {code}"),
    }
}

/// The signals of Linux on x86-64 and arm64, starting at number 1.
const LINUX_SIGNALS: [&str; 31] = [
    "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2", "PIPE",
    "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU", "XFSZ",
    "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];

fn signal_name(number: i64) -> String {
    let signal = (1..).zip(LINUX_SIGNALS).find(|(candidate, _)| *candidate == number);
    signal.map_or_else(|| format!("signal {number}"), |(_, name)| format!("SIG{name}"))
}

/// Formats the history as `Its container web was restarted 3 times and last ran for 2s, ending 30s
/// ago.`
fn describe_history(facts: &ClusterFacts, container: &ContainerInfo<'_>) -> Option<String> {
    let mut parts = Vec::new();
    if container.restarts() > 0 {
        parts.push(format!("was restarted {}", count(container.restarts(), "time")));
    }
    let termination = container.last_termination()?;
    let [start, end] = [STARTED_AT, FINISHED_AT].map(|field| field.find(termination));
    if let (Some(start), Some(end)) = (start, end) {
        let lasted = time::human_duration(end.as_second() - start.as_second());
        parts.push(format!(
            "last ran for {lasted}, ending {} ago",
            time::human_duration(facts.now - end.as_second())
        ));
    }
    (!parts.is_empty()).then(|| format!("Its {} {}.", container.description(), list(&parts)))
}

/// When the next restart is due, from the back-off in the container's status.
fn describe_next_restart(facts: &ClusterFacts, container: &ContainerInfo<'_>) -> Option<String> {
    let back_off = crash_loop_pause(container.waiting_message())?.as_secs();
    let finished = FINISHED_AT.find(container.last_termination()?)?.as_second();
    let remaining = finished + back_off - facts.now;
    Some(match remaining {
        ..=0 => "The next restart is due now.".to_owned(),
        remaining => format!("The next restart is in {}.", time::human_duration(remaining)),
    })
}

fn explain_never_started(pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let message = inline_message(container.waiting_message());
    Explanation::unhealthy(pod, format!("cannot start its {}: {message}.", container.description()))
        .fix(format!("Fix this error in the spec of {}.", container.description()))
}

/// Like [`cause_and_fix`], for a kill by the kernel.
pub(super) fn describe_memory_kill(container: &ContainerInfo<'_>) -> (String, String) {
    match container.memory_limit() {
        "" => (
            "is killed because its pod or its node is out of memory (OOMKilled)".to_owned(),
            "Reduce its memory usage, or set a memory request that covers it.".to_owned(),
        ),
        limit => (
            format!("is killed for exceeding its memory limit of {limit} (OOMKilled)"),
            "Raise its resources.limits.memory, or reduce its memory usage.".to_owned(),
        ),
    }
}

/// Returns the cause, as the end of a sentence about the container, and the fix.
fn cause_and_fix(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    termination: &ContainerStateTerminated,
    log: &LogTail,
) -> (String, String) {
    let limit = container.memory_limit();
    let message = inline_message(MESSAGE.get(termination));
    let previous = if container.is_running() { " --previous" } else { "" };
    let logs = format!("logs {} -c {}{previous}", pod.name(), container.name());
    let logs = facts.command(pod.namespace(), logs);
    match (REASON.get(termination), EXIT_CODE.get(termination), signal(termination)) {
        ("OOMKilled", ..) => describe_memory_kill(container),
        ("ContainerStatusUnknown", ..) => (
            "was lost when its node or its agent went down".to_owned(),
            "Wait for it to restart automatically.".to_owned(),
        ),
        ("StartError", ..) if StartProblem::parse(&message) == Some(StartProblem::WrongArchitecture) => (
            format!("failed to start ({message}) because its image is for a different CPU architecture"),
            "Use an image that is built for the node's architecture.".to_owned(),
        ),
        ("StartError", ..)
            if container::COMMAND.get(container.spec).next().is_some_and(|it| it.contains(' ')) =>
        {
            (
                "has a whole command line as the first item of its command".to_owned(),
                "Make each word an item of the list, or put `sh` and `-c` before it.".to_owned(),
            )
        }
        ("StartError", ..) => (
            format!("failed to start: {message}"),
            "Correct its command or args, which refer to a file that is missing from the image or not \
             executable."
                .to_owned(),
        ),
        (_, 126 | 127, _) => (
            format!(
                "exits with code {} because its command is missing from the image or not executable",
                EXIT_CODE.get(termination)
            ),
            "Correct its command or args.".to_owned(),
        ),
        (_, 0, _) if pod::spec::RESTART_POLICY.is(pod, RestartPolicy::Always) => (
            "exits successfully, and restartPolicy Always starts it again".to_owned(),
            "Give it a long-running command, or use a Pod with restartPolicy OnFailure if it is meant to \
             exit."
                .to_owned(),
        ),
        (_, 0, _) => {
            ("exited successfully".to_owned(), format!("Run {logs} to see whether it finished its work."))
        }
        (_, code, Some(9)) => (
            format!("is killed externally (SIGKILL, exit code {code})"),
            if limit.is_empty() {
                "Check whether its node is out of memory or another process kills it.".to_owned()
            } else {
                format!("Raise its resources.limits.memory if its usage is close to the current {limit}.")
            },
        ),
        (_, code, Some(signal)) => (
            format!("is terminated by {} (exit code {code})", signal_name(signal)),
            format!("Run {logs} to see what led to it."),
        ),
        (_, code, None) if log.is_silent() => (
            format!("exits with code {code} and prints nothing"),
            "Run its command manually, or add logging.".to_owned(),
        ),
        (_, code, None) => match log.last_error() {
            Some(last) => (
                format!("exits with code {code} after printing: {last}"),
                format!("Fix this error ({logs} shows the full log)."),
            ),
            None => (format!("exits with code {code}"), format!("Run {logs} to find the cause.")),
        },
    }
}
