//! Finds pods that wait for something that waits for them.

use xebec_apimachinery::object::Object;
use xebec_model::container_state_terminated::EXIT_CODE;
use xebec_model::container_status::state::TERMINATED;
use xebec_model::{RestartPolicy, pod};

use super::log_clue::{LogClue, explain_member};
use super::service_dependency::hosts;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::{self, ContainerInfo};
use crate::evidence::log_tail;
use crate::explanation::Explanation;

/// Phrases in lower case of a program that is trying to reach somebody.
const WAITING_PHRASES: [&str; 8] =
    ["wait", "retry", "trying", "unable", "cannot", "can't", "could not", "unreachable"];

/// A pod that should end, whose work is done while a helper runs on.
pub(crate) fn explain_endless_helper(pod: &Object) -> Option<Explanation> {
    let mut containers = container::in_start_order(pod);
    containers.retain(|it| !it.init);
    let has_succeeded =
        |it: &ContainerInfo<'_>| TERMINATED.find(it.status).is_some_and(|end| EXIT_CODE.get(end) == 0);
    if pod::restart_policy(pod) == RestartPolicy::Always
        || !containers.iter().all(|it| has_succeeded(it) || it.is_running())
    {
        return None;
    }
    let done = containers.iter().find(|it| has_succeeded(it))?.name();
    let running = containers.iter().find(|it| it.is_running())?.name();
    let summary = format!("does not end: its container {done} has finished, but {running} runs on.");
    Some(Explanation::unhealthy(pod, summary).fix(format!(
        "If {running} is only a helper, move it to initContainers with restartPolicy: Always, which ends it with the others."
    )))
}

/// A pod that is not ready because it waits for a peer that has no name in DNS. Returns `unready` for any other.
pub(crate) fn check_hidden_peers(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    unready: Explanation,
) -> Explanation {
    let Some(service) = facts.find("Service", pod.namespace(), pod::spec::SUBDOMAIN.get(pod)) else {
        return unready;
    };
    let log = log_tail::for_current_run(facts, pod, container);
    let explain_peer = |host: &str| {
        let mut labels = host.split('.');
        let peer = labels.next()?;
        if labels.next()? != service.name() || labels.next().is_some_and(|it| it != pod.namespace()) {
            return None;
        }
        let LogClue { cause, fix } = explain_member(facts, service, peer)?;
        Some(Explanation::unhealthy(pod, format!("is not ready: it waits for {host}, but {cause}.")).fix(fix))
    };
    let complaint = log.lines.last().filter(|line| reports_wait(line));
    let waiting = complaint.and_then(|line| hosts(line).find_map(explain_peer));
    waiting.unwrap_or_else(|| log.request_log(unready))
}

/// Members also print names that they do not need, such as their own or that of a peer that has left.
fn reports_wait(line: &str) -> bool {
    let lower_case = line.to_lowercase();
    log_tail::has_error_word(line) || WAITING_PHRASES.iter().any(|phrase| lower_case.contains(phrase))
}
