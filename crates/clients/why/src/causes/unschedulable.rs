//! Explains a pending pod. It runs the scheduler's filters for each node and describes their
//! failures, with the numbers behind them.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_messages::predecessor::is_held_back;
use xebec_model::pod::{FAILED_CLAIM_CREATION, awaited_device_claim, is_ready};
use xebec_model::resources::{Resources, requests};
use xebec_model::taint::Taint;
use xebec_model::{condition, event, object, pod, pod_scheduling_gate};
use xebec_scheduler::{FilterFailure, PodInfo, SchedulingCache, filter_failures, is_pending};

use super::{node_selection, preemption, quantity_mistake, volume_conflict};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::old_pods;
use crate::explanation::Explanation;
use crate::kinds::{node, workload};
use crate::wording::{
    amount, bare_amount, count, inline_message, list, since, singular_or_plural, uncapitalized,
};

/// The kinds that the scheduler's filters read, with their storage names.
const SCHEDULER_KINDS: [(&str, &str); 9] = [
    ("Namespace", "namespaces"),
    ("Node", "nodes"),
    ("Pod", "pods"),
    ("PersistentVolumeClaim", "persistentvolumeclaims"),
    ("PersistentVolume", "persistentvolumes"),
    ("StorageClass", "storage.k8s.io/storageclasses"),
    ("CSIDriver", "storage.k8s.io/csidrivers"),
    ("CSINode", "storage.k8s.io/csinodes"),
    ("CSIStorageCapacity", "storage.k8s.io/csistoragecapacities"),
];

/// Explains why the pod has no node.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object) -> Explanation {
    let age = since(object::metadata::CREATION_TIMESTAMP.text(pod), facts.now);
    let opening = format!("has been Pending{age}: ");
    if let Some(awaited) = explain_awaited_device_claim(facts, pod, &opening) {
        return awaited;
    }
    if !is_pending(pod) {
        return explain_gates_or_scheduler(pod, &opening);
    }
    let nominated = volume_conflict::explain_reserved(pod, &opening)
        .or_else(|| preemption::explain_nominated(facts, pod, &opening));
    if let Some(nominated) = nominated {
        return nominated;
    }
    if !volume_conflict::has_facts(facts, pod) {
        return explain_by_condition(pod, &opening);
    }
    let nodes = match NodeCheck::for_all_nodes(facts, pod, &[]) {
        Ok(nodes) if facts.has_kind("Node") => nodes,
        Err(FilterFailure::Volume(conflict)) => {
            return volume_conflict::explain(pod, &conflict, &opening);
        }
        // The facts have no devices.
        Err(FilterFailure::DeviceClaim(_)) => return explain_device_user(facts, pod, &opening),
        _ => return explain_by_condition(pod, &opening),
    };
    if nodes.is_empty() {
        let fix = "Join a node with a token from `xctl token create`.";
        return Explanation::unhealthy(pod, format!("{opening}the cluster has no nodes.")).fix(fix);
    }
    if let Some(free) = nodes.iter().find(|node| node.failures.is_empty()) {
        let summary =
            format!("{opening}it fits on node {}, but the scheduler has not bound it yet.", free.name);
        return Explanation::unhealthy(pod, summary).fix(workload::RETRY_SHORTLY);
    }
    // If the pod's affinity matches some nodes, the failures of other nodes are not relevant.
    let (mut matching, others): (Vec<NodeCheck>, Vec<NodeCheck>) =
        nodes.into_iter().partition(NodeCheck::matches_affinity);
    let exclusion = (!matching.is_empty() && !others.is_empty()).then(|| describe_exclusion(&others));
    if matching.is_empty() {
        matching = others;
    }
    matching.sort_by(|a, b| a.name.cmp(&b.name));
    let explanation = explain_nodes(facts, pod, &matching, &opening).reason_if_some(exclusion);
    match explain_old_pod(facts, pod) {
        Some(rollout) => explanation.caused_by(rollout),
        None => explanation,
    }
}

/// The pod would fit, if its Deployment ended the old pods first.
fn explain_old_pod(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    let old_pods = old_pods::find(facts, pod);
    if old_pods.is_empty() {
        return None;
    }
    let nodes = NodeCheck::for_all_nodes(facts, pod, &old_pods).ok()?;
    let free = nodes.iter().find(|node| node.failures.is_empty())?;
    let holder = old_pods.iter().find(|old| pod::node_name(old) == Some(&free.name)).or(old_pods.first())?;
    let goal = if is_held_back(pod) { "has its images" } else { "is ready" };
    let sentence = format!(
        "The rollout keeps the old pod {} until {} {goal}, but the two do not fit beside each other.",
        holder.name(),
        pod.name()
    );
    Some(Explanation::from_sentence(pod, sentence).fix(old_pods::RECREATE))
}

fn describe_exclusion(others: &[NodeCheck]) -> String {
    let by_volume = others.iter().filter(|node| node.failures.iter().any(volume_conflict::is_out_of_reach));
    let cause = match by_volume.count() {
        0 => "do not match its nodeSelector or affinity",
        nodes if nodes == others.len() => "cannot reach its volumes",
        _ => "do not match its nodeSelector or affinity, or cannot reach its volumes",
    };
    format!("The other nodes {cause}.")
}

/// A cause that applies to one or more nodes, with its fixes.
struct UnschedulableCause {
    summary: String,
    fixes: Vec<String>,
    nodes: usize,
}

impl UnschedulableCause {
    fn new(summary: String, fix: impl Into<String>, nodes: usize) -> Self {
        Self { summary, fixes: vec![fix.into()], nodes }
    }
}

/// Explains the failures, starting with the one that applies to most nodes.
fn explain_nodes(facts: &ClusterFacts, pod: &Object, nodes: &[NodeCheck], opening: &str) -> Explanation {
    if let Some(lost) = all_lost(facts, nodes) {
        return Explanation::unhealthy(pod, "cannot be scheduled.").caused_by(node::explain(facts, lost));
    }
    let mut causes = shortage_causes(pod, nodes);
    causes.extend(pod_limit_causes(nodes));
    causes.extend(host_port_causes(nodes));
    causes.extend(node_affinity_cause(facts, pod, nodes));
    causes.extend(inter_pod_causes(nodes));
    causes.extend(volume_causes(nodes));
    causes.extend(cordon_causes(nodes));
    causes.extend(taint_causes(facts, nodes));
    causes.sort_by_key(|cause| std::cmp::Reverse(cause.nodes));
    let mut causes = causes.into_iter();
    let Some(first) = causes.next() else { return explain_by_condition(pod, opening) };
    let summary = format!("{opening}{}", uncapitalized(&first.summary));
    let explanation = first.fixes.into_iter().fold(Explanation::unhealthy(pod, summary), Explanation::fix);
    causes.fold(explanation, |explanation, cause| {
        cause.fixes.into_iter().fold(explanation.reason(cause.summary), Explanation::fix)
    })
}

/// Returns a lost node if all nodes are lost.
fn all_lost<'a>(facts: &'a ClusterFacts, nodes: &[NodeCheck]) -> Option<&'a Object> {
    let node = |check: &NodeCheck| facts.find("Node", "", &check.name).filter(|node| !is_ready(node));
    let lost: Vec<&Object> = nodes.iter().filter_map(node).collect();
    (lost.len() == nodes.len()).then(|| lost.first().copied()).flatten()
}

/// A node and the filters that failed for it.
struct NodeCheck {
    name: String,
    failures: Vec<FilterFailure>,
}

impl NodeCheck {
    /// Whether the node matches the affinity of the pod and of its volumes.
    fn matches_affinity(&self) -> bool {
        !self.failures.iter().any(|it| is_affinity_failure(it) || volume_conflict::is_out_of_reach(it))
    }

    /// Checks as if the `absent` pods were gone. Fails if something keeps the pod from every node.
    fn for_all_nodes(
        facts: &ClusterFacts,
        pod: &Object,
        absent: &[&Object],
    ) -> Result<Vec<Self>, FilterFailure> {
        let mut cache = SchedulingCache::default();
        for (kind, resource) in SCHEDULER_KINDS {
            let present = facts.objects(kind).filter(|it| !absent.iter().any(|gone| gone.uid() == it.uid()));
            present.for_each(|object| cache.apply(resource, object, false));
        }
        let nodes = filter_failures(&PodInfo::from_object(pod), &cache)?;
        Ok(nodes.into_iter().map(|(name, failures)| Self { name, failures }).collect())
    }
}

fn is_affinity_failure(failure: &FilterFailure) -> bool {
    matches!(failure, FilterFailure::NodeAffinity | FilterFailure::NotInNodeNames | FilterFailure::OtherNode)
}

fn explain_awaited_device_claim(facts: &ClusterFacts, pod: &Object, opening: &str) -> Option<Explanation> {
    let entry = awaited_device_claim(pod)?;
    let template = entry.template?;
    let waiting =
        format!("{opening}its claim {} is not yet created from the template {template}", entry.name);
    let Some(failure) = facts.latest_event(pod, FAILED_CLAIM_CREATION) else {
        return Some(Explanation::unhealthy(pod, format!("{waiting}.")).fix(workload::RETRY_SHORTLY));
    };
    let cause = inline_message(event::MESSAGE.get(failure));
    let templates = facts.command(pod.namespace(), "get resourceclaimtemplates");
    let fix = format!("Check the template with {templates}, and the namespace's quota of claims.");
    Some(Explanation::unhealthy(pod, format!("{waiting}: {cause}.")).fix(fix))
}

fn explain_gates_or_scheduler(pod: &Object, opening: &str) -> Explanation {
    let gates: Vec<&str> =
        pod::spec::SCHEDULING_GATES.get(pod).map(|gate| pod_scheduling_gate::NAME.get(gate)).collect();
    if gates.is_empty() {
        let scheduler = pod::spec::SCHEDULER_NAME.get(pod);
        let summary =
            format!("{opening}it requires the scheduler {scheduler}, which does not run in this cluster.");
        return Explanation::unhealthy(pod, summary).fix("Remove schedulerName from its manifest.");
    }
    let summary = format!(
        "{opening}it is blocked by its scheduling {} {}.",
        singular_or_plural(gates.len(), "gate", "gates"),
        list(&gates)
    );
    Explanation::unhealthy(pod, summary).fix(
        "Check that the controller that set the gate is running and removes it from \
             spec.schedulingGates.",
    )
}

/// Uses the scheduler's condition, if the user may not read nodes or volumes.
fn explain_by_condition(pod: &Object, opening: &str) -> Explanation {
    quote_condition(pod, opening).fix("For details, ask a user with permission to list nodes and volumes.")
}

fn explain_device_user(facts: &ClusterFacts, pod: &Object, opening: &str) -> Explanation {
    let claims = facts.command(pod.namespace(), "describe resourceclaims");
    quote_condition(pod, opening).fix(format!("Compare {claims} with `xctl get resourceslices`."))
}

fn quote_condition(pod: &Object, opening: &str) -> Explanation {
    let scheduled = condition::get(pod, "PodScheduled");
    let message = inline_message(condition::MESSAGE.get(scheduled));
    let message =
        if message.is_empty() { "the scheduler has not processed it yet".to_owned() } else { message };
    Explanation::unhealthy(pod, format!("{opening}{message}."))
}

fn shortage_causes(pod: &Object, nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let all = ResourceShortage::find_all(pod, nodes);
    let fits_nowhere = all.iter().any(ResourceShortage::exceeds_every_node);
    let mistake = if fits_nowhere { quantity_mistake::suggest_millicores(pod) } else { None };
    let fixes: Vec<String> = mistake.into_iter().chain([suggest_lower_requests(&all)]).collect();
    all.iter()
        .map(|it| UnschedulableCause {
            summary: it.describe(),
            fixes: fixes.clone(),
            nodes: it.free_by_node.len(),
        })
        .collect()
}

/// A resource of which no node has enough left.
struct ResourceShortage<'a> {
    resource: &'a str,
    requested_amount: i128,
    /// What each node has of the resource, the largest free amount first.
    free_by_node: Vec<NodeSupply<'a>>,
}

struct NodeSupply<'a> {
    name: &'a str,
    free: i128,
    allocatable: i128,
}

impl<'a> ResourceShortage<'a> {
    /// One shortage for each insufficient resource, sorted by its name.
    fn find_all(pod: &Object, nodes: &'a [NodeCheck]) -> Vec<Self> {
        let mut by_resource: BTreeMap<&'a str, Vec<NodeSupply<'a>>> = BTreeMap::new();
        for node in nodes {
            for failure in &node.failures {
                if let FilterFailure::Insufficient { resource, free, allocatable, .. } = failure {
                    let supply = NodeSupply { name: &node.name, free: *free, allocatable: *allocatable };
                    by_resource.entry(resource.as_str()).or_default().push(supply);
                }
            }
        }
        let shortages = by_resource.into_iter().map(|(resource, mut free_by_node)| {
            free_by_node.sort_by_key(|node| (-node.free, node.name));
            Self { resource, requested_amount: requested(&requests(pod), resource), free_by_node }
        });
        shortages.collect()
    }

    fn describe(&self) -> String {
        let bare = |amount| bare_amount(self.resource, amount);
        let describe_node = |node: &NodeSupply<'_>| {
            format!("{} has {} of {} free", node.name, bare(node.free), bare(node.allocatable))
        };
        let free_by_node: Vec<String> = self.free_by_node.iter().map(describe_node).collect();
        format!("It requests {}, but {}.", amount(self.resource, self.requested_amount), list(&free_by_node))
    }

    /// The largest allocatable amount of any node.
    fn max_allocatable(&self) -> i128 {
        self.free_by_node.iter().map(|node| node.allocatable).max().unwrap_or_default()
    }

    fn exceeds_every_node(&self) -> bool {
        self.requested_amount > self.max_allocatable()
    }

    /// The largest request that could be scheduled: now, or on an empty node if the pod exceeds
    /// every node.
    fn schedulable_amount(&self) -> String {
        let free = self.free_by_node.first().map_or(0, |node| node.free).max(0);
        amount(self.resource, if self.exceeds_every_node() { self.max_allocatable() } else { free })
    }
}

fn suggest_lower_requests(shortages: &[ResourceShortage<'_>]) -> String {
    let maximum: Vec<String> = shortages.iter().map(ResourceShortage::schedulable_amount).collect();
    let maximum = list(&maximum);
    if shortages.iter().any(ResourceShortage::exceeds_every_node) {
        return format!("Lower its total requests to at most {maximum}, or add a larger node.");
    }
    format!("Lower its total requests to at most {maximum}, delete or shrink other pods, or add a node.")
}

fn requested(resources: &Resources, name: &str) -> i128 {
    match name {
        "cpu" => resources.cpu_millis,
        "memory" => resources.memory_bytes,
        other => resources.other.get(other).copied().unwrap_or_default(),
    }
}

/// Groups nodes by the value that `read` returns for their failures.
fn group_by<T: PartialEq>(
    nodes: &[NodeCheck],
    read: impl Fn(&FilterFailure) -> Option<T>,
) -> Vec<(T, Vec<&str>)> {
    let mut groups: Vec<(T, Vec<&str>)> = Vec::new();
    for node in nodes {
        for summary in node.failures.iter().filter_map(&read) {
            match groups.iter_mut().find(|(known, _)| *known == summary) {
                Some((_, names)) => names.push(&node.name),
                None => groups.push((summary, vec![&node.name])),
            }
        }
    }
    groups
}

fn pod_limit_causes(nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let found = group_by(nodes, |failure| match failure {
        FilterFailure::TooManyPods { allowed } => Some(*allowed),
        _ => None,
    });
    let cause = |(allowed, names): (i128, Vec<&str>)| {
        let allowed = count(allowed, "pod");
        let verb = singular_or_plural(names.len(), "runs", "run");
        let summary = format!("{} already {verb} the maximum of {allowed}.", list(&names));
        UnschedulableCause::new(summary, "Delete unneeded pods, or add a node.", names.len())
    };
    found.into_iter().map(cause).collect()
}

fn host_port_causes(nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let found = group_by(nodes, |failure| match failure {
        FilterFailure::PortTaken { port, protocol } => Some(format!("{port}/{protocol}")),
        _ => None,
    });
    let cause = |(port, names): (String, Vec<&str>)| {
        let summary = format!("Its host port {port} is in use by another pod on {}.", list(&names));
        let fix = "Remove hostPort from its manifest and reach it through a Service, or add a node.";
        UnschedulableCause::new(summary, fix, names.len())
    };
    found.into_iter().map(cause).collect()
}

fn node_affinity_cause(
    facts: &ClusterFacts,
    pod: &Object,
    nodes: &[NodeCheck],
) -> Option<UnschedulableCause> {
    let mismatches = nodes.iter().filter(|node| node.failures.iter().any(is_affinity_failure)).count();
    (mismatches > 0).then(|| {
        let free = nodes.iter().filter(|node| node.failures.iter().all(is_affinity_failure));
        let free: Vec<&str> = free.map(|node| node.name.as_str()).collect();
        let (summary, fix) = node_selection::explain(facts, pod, &free);
        UnschedulableCause::new(format!("{summary}."), fix, mismatches)
    })
}

/// Failures that depend on other pods, with their description and fix.
const INTER_POD_FAILURES: [(FilterFailure, &str, &str); 5] = [
    (
        FilterFailure::PodAffinity,
        "The pods that its pod affinity requires are not in the topology domain of NODES.",
        "Start those pods first, or change its podAffinity.",
    ),
    (
        FilterFailure::PodAntiAffinity,
        "Its pod anti-affinity conflicts with pods in the topology domain of NODES.",
        "Add a node, or change its podAntiAffinity.",
    ),
    (
        FilterFailure::ExistingAntiAffinity,
        "The anti-affinity of other pods excludes it from NODES.",
        "Add a node, or change the podAntiAffinity of those pods.",
    ),
    (
        FilterFailure::TopologySpread,
        "On NODES it would violate its topology spread constraints.",
        "Add a node in the topology domain with the fewest matching pods, or raise maxSkew.",
    ),
    (
        FilterFailure::TopologyLabel,
        "The topologyKey label of its topology spread constraints is missing on NODES.",
        "Label the nodes, or change the topologyKey.",
    ),
];

fn inter_pod_causes(nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let causes = INTER_POD_FAILURES.iter().flat_map(|(matching, summary, fix)| {
        let found = group_by(nodes, |failure| (failure == matching).then_some(()));
        found.into_iter().map(|((), names)| {
            UnschedulableCause::new(summary.replace("NODES", &list(&names)), *fix, names.len())
        })
    });
    causes.collect()
}

fn volume_causes(nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let found = group_by(nodes, |failure| match failure {
        FilterFailure::Volume(conflict) => Some(conflict.clone()),
        _ => None,
    });
    let causes = found.into_iter().map(|(conflict, names)| {
        let (summary, fix) = volume_conflict::describe(&conflict, &list(&names));
        UnschedulableCause::new(summary, fix, names.len())
    });
    causes.collect()
}

fn cordon_causes(nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let found = group_by(nodes, |failure| matches!(failure, FilterFailure::Unschedulable).then_some(()));
    let cause = |((), names): ((), Vec<&str>)| {
        let summary = format!("{} {} cordoned.", list(&names), singular_or_plural(names.len(), "is", "are"));
        let fix = format!("Make it schedulable again with `xctl uncordon {}`.", names[0]);
        UnschedulableCause::new(summary, fix, names.len())
    };
    found.into_iter().map(cause).collect()
}

fn taint_causes(facts: &ClusterFacts, nodes: &[NodeCheck]) -> Vec<UnschedulableCause> {
    let found = group_by(nodes, |failure| match failure {
        FilterFailure::Untolerated(taint) => Some(format_taint(taint)),
        _ => None,
    });
    let cause = |(taint, names): (String, Vec<&str>)| {
        // Taints that the cluster sets disappear with their cause. Users should not remove them.
        if taint.starts_with("node.kubernetes.io/")
            && let Some(node) = facts.find("Node", "", names[0])
            && let root_cause = node::explain(facts, node)
            && !root_cause.is_healthy()
        {
            return UnschedulableCause {
                summary: root_cause.reasons[0].clone(),
                fixes: root_cause.fixes,
                nodes: names.len(),
            };
        }
        let verb = singular_or_plural(names.len(), "has", "have");
        let summary = format!("{} {verb} the taint {taint}, which the pod does not tolerate.", list(&names));
        let fix = format!(
            "Give the pod a toleration for {taint}, or remove the taint with `xctl taint nodes {} {taint}-`.",
            names.join(" ")
        );
        UnschedulableCause::new(summary, fix, names.len())
    };
    found.into_iter().map(cause).collect()
}

fn format_taint(taint: &Taint) -> String {
    let value = if taint.value.is_empty() { String::new() } else { format!("={}", taint.value) };
    format!("{}{value}:{}", taint.key, taint.effect)
}
