//! Explains a name that a running workload keeps looking up in vain.

use xebec_apimachinery::object::Object;
use xebec_model::service::has_cluster_ip;
use xebec_traffic::{LookupKey, Workload};

use super::created_at;
use crate::causes::log_clue::{LogClue, explain_host, is_cluster_name};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::similar::similar_name;

/// Many programs try an optional name once or twice when they start.
const MIN_LOOKUPS: u32 = 3;
/// Successful look-ups are not counted, so only time shows that the failures have ended.
const RECENT_SECONDS: u32 = 60;

/// Explains the look-ups of a pod's workload.
pub(super) fn explain(facts: &ClusterFacts, pod: &Object, since: u32) -> Option<Explanation> {
    let workload = Workload::from_pod(pod);
    let mut failing = find_failing(facts, since).into_iter().filter(|(_, key)| key.workload == workload);
    failing.find_map(|(count, key)| explain_name(facts, pod, key, count))
}

/// Like [`explain`], only for a name in the cluster. A program often goes on without an outside one.
pub(super) fn explain_cluster_name(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    let workload = Workload::from_pod(pod);
    let mut failing = find_failing(facts, created_at(pod));
    failing.retain(|(_, key)| key.workload == workload && is_cluster_name(facts, &key.name));
    failing.into_iter().find_map(|(count, key)| explain_name(facts, pod, key, count))
}

/// Explains the look-ups that are meant for a Service which nobody reaches.
pub(crate) fn explain_misspelled(facts: &ClusterFacts, service: &Object) -> Option<Explanation> {
    if !facts.traffic.as_ref()?.connections_to(service.namespace(), service.name()).is_empty() {
        return None;
    }
    let is_meant =
        |name: &str| similar_name(name.split('.').next().unwrap_or(name), [service.name()]).is_some();
    let mut failing = find_failing(facts, 0).into_iter().filter(|(_, key)| is_meant(&key.name));
    failing.find_map(|(count, key)| explain_name(facts, facts.pods_of(&key.workload).first()?, key, count))
}

/// The names that fail now with their counts, the most frequent first.
fn find_failing(facts: &ClusterFacts, since: u32) -> Vec<(u32, &LookupKey)> {
    let Some(traffic) = &facts.traffic else { return Vec::new() };
    let since = since.max(traffic.now.saturating_sub(RECENT_SECONDS));
    let mut counted =
        Vec::from_iter(traffic.failed_lookups.iter().map(|it| (it.total_after(since).count, &it.key)));
    counted.retain(|(count, _)| *count >= MIN_LOOKUPS);
    counted.sort_by(|one, other| other.cmp(one));
    counted
}

fn explain_name(facts: &ClusterFacts, pod: &Object, key: &LookupKey, count: u32) -> Option<Explanation> {
    let clue = explain_host(facts, pod, &key.name).or_else(|| explain_domain(facts, &key.name))?;
    let explanation = Explanation::from_sentence(pod, format!("{} {}.", key.workload, clue.cause));
    Some(explanation.reason(format!("It has tried {count} times in the last minute.")).fix(clue.fix))
}

/// The full name of a Service that has long had an address can only fail by its ending.
fn explain_domain(facts: &ClusterFacts, name: &str) -> Option<LogClue> {
    let (short, domain) = name.split_once(".svc.")?;
    let (service, namespace) = short.split_once('.')?;
    let service = facts.find("Service", namespace, service)?;
    let age = facts.traffic.as_ref()?.now.saturating_sub(created_at(service));
    (has_cluster_ip(service) && age > RECENT_SECONDS).then(|| LogClue {
        cause: format!("cannot resolve the host name {name}: the Service exists, but {domain} is not the cluster's domain"),
        fix: format!("Change the host name to {short}.svc."),
    })
}
