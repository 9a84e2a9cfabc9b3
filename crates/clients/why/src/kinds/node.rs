//! Explains a node: whether its agent is connected, and whether it accepts pods.

use xebec_apimachinery::object::Object;
use xebec_messages::oversized_claim::OversizedClaim;
use xebec_model::pod::is_active;
use xebec_model::resources::{Resources, requests};
use xebec_model::taint::taints;
use xebec_model::well_known::NETWORK_TEST_FAILED;
use xebec_model::{Condition, ConditionStatus, TaintEffect, condition, node, object, owner_reference};

use crate::causes::traffic::missing_servers;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{ago, amount, bare_amount, inline_message, list, since, singular_or_plural};

/// Pressure conditions with their description and the fix.
const PRESSURES: [(&str, &str, &str); 4] = [
    ("MemoryPressure", "memory pressure", "Delete pods on it, give them memory limits, or add a node."),
    (
        "DiskPressure",
        "disk pressure",
        "Free up space on the disk of its data_dir: delete old logs, and remove unused images with `xebec \
         image rm`.",
    ),
    ("PIDPressure", "PID pressure", "Delete the pods that start too many processes."),
    (
        "NetworkUnavailable",
        "no pod network",
        "Check the agent's log to see why the pod network is not set up.",
    ),
];

/// Explains the state of a node.
pub(crate) fn explain(facts: &ClusterFacts, node: &Object) -> Explanation {
    let ready = condition::get(node, "Ready");
    let changed = condition::LAST_TRANSITION_TIME.text(ready);
    match condition::STATUS.find(ready) {
        Some(ConditionStatus::True) => explain_ready(facts, node, changed),
        Some(ConditionStatus::False) => {
            let cause = inline_message(condition::MESSAGE.get(ready));
            let summary = format!("has not been ready{}: {cause}.", since(changed, facts.now));
            Explanation::unhealthy(node, summary)
                .fix(format!("Check the agent's log on {} for details.", node.name()))
        }
        None if condition::STATUS.text(ready).is_empty() => {
            let summary = "is registered, but its agent has never reported a status.";
            Explanation::unhealthy(node, summary).fix(suggest_agent_check(node))
        }
        _ => explain_unreachable(facts, node, ready),
    }
}

fn suggest_agent_check(node: &Object) -> String {
    format!("Check that `xebec node` is running on {} and can reach a master.", node.name())
}

fn explain_unreachable(facts: &ClusterFacts, node: &Object, ready: &Condition) -> Explanation {
    let heartbeat = condition::LAST_HEARTBEAT_TIME.text(ready);
    let last = ago(heartbeat, facts.now);
    let last = last.map(|ago| format!(", which last reported its status {ago} ago")).unwrap_or_default();
    let duration = since(condition::LAST_TRANSITION_TIME.text(ready), facts.now);
    let summary = format!("has been unreachable{duration}: no master has a session with its agent{last}.");
    Explanation::unhealthy(node, summary)
        .reason_if_some(describe_stranded_pods(facts, node))
        .fix(suggest_agent_check(node))
        .fix(format!("If {0} is permanently lost, remove it with `xctl delete node {0}`.", node.name()))
}

/// Describes the pods of a lost node that are not replaced. Pods of a DaemonSet do not count, since
/// they belong to this node. Pods without an owner are never replaced.
fn describe_stranded_pods(facts: &ClusterFacts, node: &Object) -> Option<String> {
    let mut pods = facts.pods_on(node.name());
    pods.retain(|pod| is_active(pod) && owner_kind(pod) != "DaemonSet" && owner_kind(pod) != "Node");
    let (owned, unowned): (Vec<&Object>, Vec<&Object>) =
        pods.iter().partition(|pod| !owner_kind(pod).is_empty());
    let owned = (!owned.is_empty()).then(|| {
        let verb = singular_or_plural(owned.len(), "is", "are");
        format!("{} of its pods {verb} not yet replaced on other nodes.", owned.len())
    });
    let unowned = (!unowned.is_empty()).then(|| {
        let names: Vec<&str> = unowned.iter().map(|pod| pod.name()).collect();
        format!(
            "No controller owns {}, so {} will not be replaced.",
            list(&names),
            singular_or_plural(unowned.len(), "it", "they")
        )
    });
    let summary: Vec<String> = owned.into_iter().chain(unowned).collect();
    (!summary.is_empty()).then(|| summary.join(" "))
}

/// The kind of a pod's controller. Empty if it has none.
fn owner_kind(pod: &Object) -> &str {
    let mut owners = object::metadata::OWNER_REFERENCES.get(pod);
    owners
        .find(|owner| owner_reference::CONTROLLER.get(owner))
        .map_or("", |owner| owner_reference::KIND.get(owner))
}

/// Explains a ready node whose test of its network has failed.
pub(crate) fn explain_network_test(node: &Object) -> Explanation {
    let cause = inline_message(condition::MESSAGE.get(condition::get(node, NETWORK_TEST_FAILED)));
    Explanation::unhealthy(node, format!("is ready, but {cause}."))
        .fix(format!("Until that is corrected, keep new pods away with `xctl cordon {}`.", node.name()))
}

fn explain_ready(facts: &ClusterFacts, node: &Object, ready_since: &str) -> Explanation {
    let active_pressures = PRESSURES.into_iter().filter(|(kind, ..)| condition::is_true(node, kind));
    let (pressures, fixes): (Vec<&str>, Vec<&str>) =
        active_pressures.map(|(_, pressure, fix)| (pressure, fix)).unzip();
    if !pressures.is_empty() {
        let summary = format!("is ready but has {}, so it accepts no new pods.", list(&pressures));
        let mut explanation = Explanation::unhealthy(node, summary);
        let disk_message = condition::MESSAGE.get(condition::get(node, "DiskPressure"));
        if let Some(OversizedClaim { claim, used, requested }) = OversizedClaim::parse(disk_message) {
            let claim = inline_message(&claim);
            explanation = explanation.fix(format!(
                "Remove files from the claim {claim}, which uses {used} but requests {requested}."
            ));
        }
        return fixes.into_iter().fold(explanation, Explanation::fix);
    }
    if let Some(without_proxy) = missing_servers::explain_node(facts, node) {
        return without_proxy;
    }
    if condition::is_true(node, NETWORK_TEST_FAILED) {
        return explain_network_test(node);
    }
    if node::spec::UNSCHEDULABLE.get(node) {
        let summary = "is ready but cordoned: it keeps its pods but accepts no new ones.";
        return Explanation::unhealthy(node, summary)
            .fix(format!("Make it schedulable again with `xctl uncordon {}`.", node.name()));
    }
    let blocking = taints(node).into_iter().filter(|taint| taint.effect != TaintEffect::PreferNoSchedule);
    let blocking: Vec<String> = blocking.map(|taint| format!("{}:{}", taint.key, taint.effect)).collect();
    let restriction = (!blocking.is_empty()).then(|| {
        format!(
            "It accepts only pods that tolerate its {} {}.",
            singular_or_plural(blocking.len(), "taint", "taints"),
            list(&blocking)
        )
    });
    let summary = format!(
        "is healthy: it has been ready{}, and {}.",
        since(ready_since, facts.now),
        describe_load(facts, node)
    );
    Explanation::healthy(node, summary).reason_if_some(restriction)
}

/// Describes the requested share of the node's resources.
fn describe_load(facts: &ClusterFacts, node: &Object) -> String {
    let allocatable = Resources::from_quantities(node::status::ALLOCATABLE.get(node));
    if !facts.has_kind("Pod") {
        return "accepts pods".to_owned();
    }
    let pods = facts.pods_on(node.name());
    let mut requested = Resources::default();
    let active: Vec<&Object> = pods.iter().filter(|pod| is_active(pod)).collect();
    active.iter().for_each(|pod| requested.add(&requests(pod)));
    format!(
        "runs {} of at most {} pods, with requests for {} of {} and {} of {} of memory",
        active.len(),
        allocatable.other.get("pods").copied().unwrap_or_default(),
        bare_amount("cpu", requested.cpu_millis),
        amount("cpu", allocatable.cpu_millis),
        bare_amount("memory", requested.memory_bytes),
        bare_amount("memory", allocatable.memory_bytes),
    )
}
