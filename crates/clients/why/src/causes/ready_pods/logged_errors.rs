//! Finds a ready pod whose log shows that it fails. The counts miss a call that connects and is then refused by its
//! server, one that passes no Service, and the status of a request that passes no Ingress.

use xebec_apimachinery::object::Object;
use xebec_model::pod;

use crate::causes::log_clue;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, ContainerInfo};
use crate::evidence::log_tail;
use crate::explanation::{Explanation, ObjectHealth};
use crate::wording::{capitalized, count, inline_message};

const MIN_ERRORS: usize = 3;
/// One of this many last lines must be an error, or the trouble has passed.
const LAST_LINES: usize = 3;

/// What a line shows of a failure, from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum FailureSign {
    /// The line of an access log, which tells less than the error before it.
    FailedRequest,
    Error,
}

/// Reads the last minute's log of the pod's first container. It fails if at least half of the lines are errors. Fewer
/// errors are a doubt, unless there were only one or two and the log has moved on.
pub(super) fn check(facts: &ClusterFacts, pod: &Object, healthy: Explanation) -> Explanation {
    // The ingress logs the failures of others.
    if pod::runs_only_system_image(pod) {
        return healthy;
    }
    let Some(container) = container::first_regular(pod) else { return healthy };
    let log = log_tail::for_last_minute(facts, pod, &container);
    let signs = Vec::from_iter(log.lines.iter().map(|line| find_sign(facts, pod, &container, line)));
    let errors = signs.iter().flatten().count();
    // Of equal lines, this takes the last.
    let Some((Some(_), line)) = signs.iter().zip(log.lines.iter()).max_by_key(|(sign, _)| **sign) else {
        return log.request_log(healthy);
    };
    let quoted = inline_message(line);
    let is_recent = signs.iter().rev().take(LAST_LINES).any(Option::is_some);
    let keeps_failing = is_recent && errors >= MIN_ERRORS && 2 * errors >= log.lines.len();
    let logged = format!("has logged {} in the last minute, most recently: {quoted}", count(errors, "error"));
    let speaker = format!("the {} of pod {}", container.description(), pod.name());
    if !is_recent && errors < MIN_ERRORS {
        return healthy.reason(format!("{} {logged}.", capitalized(&speaker)));
    }
    let clue = log_clue::find(facts, pod, container.spec, &log.lines);
    let logs = facts.command(pod.namespace(), format!("logs {} -c {}", pod.name(), container.name()));
    let read_logs = format!("Find its cause with {logs}.");
    let opening = format!("is ready, but its {}", container.description());
    let failure = match (clue, keeps_failing) {
        (Some(clue), true) => Explanation::unhealthy(pod, format!("{opening} {}.", clue.cause))
            .reason(format!("It keeps logging: {quoted}."))
            .fix(clue.fix),
        (None, true) => {
            Explanation::unhealthy(pod, format!("{opening} keeps logging an error: {quoted}.")).fix(read_logs)
        }
        (Some(clue), false) => {
            return healthy
                .with_doubt(&format!("{speaker} {}", clue.cause), clue.fix)
                .reason(format!("It {logged}."));
        }
        (None, false) => return healthy.with_doubt(&format!("{speaker} {logged}"), read_logs),
    };
    let failure = Explanation { subject: healthy.subject.clone(), ..failure };
    if healthy.health == ObjectHealth::Doubtful { failure.merge(healthy) } else { failure }
}

fn find_sign(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    line: &str,
) -> Option<FailureSign> {
    if log_tail::has_error_word(line) || log_clue::find_in_line(facts, pod, container.spec, line).is_some() {
        Some(FailureSign::Error)
    } else {
        log_tail::is_failed_request(line).then_some(FailureSign::FailedRequest)
    }
}
