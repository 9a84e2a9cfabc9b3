//! What reaches beyond a namespace in a pod or in a pod template.

use memchr::memmem;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::pod::spec;
use xebec_model::pod::spec::affinity::pod_anti_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION as ANTI_AFFINITY;
use xebec_model::{config_map, controller_revision, pod, pod_affinity_term, volume, workload};
use xebec_state::State;
use xebec_validation::admission::pod_security::{Level, PodSpec, violations};

use super::allowance::NamespaceAllowance;
use super::reach::ReachingField;
use crate::authorizer::node::refers_to;
use crate::store::codec;

/// The resources of pods, and of all that controllers make pods from.
pub(super) const POD_SOURCES: [&str; 10] = [
    "apps/daemonsets",
    "apps/deployments",
    "apps/statefulsets",
    "batch/cronjobs",
    "batch/jobs",
    "apps/replicasets",
    "replicationcontrollers",
    "podtemplates",
    "pods",
    "apps/controllerrevisions",
];

/// What `rollout restart` sets in a template.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// The pod that an object is or describes.
struct DescribedPod {
    pod: Object,
    /// Where the object has the pod's spec.
    spec_path: String,
}

impl DescribedPod {
    fn find(source: &Object) -> Option<Self> {
        let (template, path) = match source.kind() {
            "Pod" => return Some(Self { pod: source.clone(), spec_path: pod::SPEC.to_string() }),
            "ControllerRevision" => {
                let field = workload::spec::TEMPLATE;
                let template = field.in_json().find(controller_revision::DATA.json(source)?)?;
                (template, format!("{}.{field}", controller_revision::DATA))
            }
            kind => {
                let field = pod::template_field(kind)?;
                (field.find(source)?, field.to_string())
            }
        };
        Some(Self { pod: pod::from_template(template), spec_path: format!("{path}.{}", pod::SPEC) })
    }
}

/// Whether a change can make a container run other code. A template's annotations count, since a pod may read them.
pub(super) fn runs_something_else(new: &Object, old: &Object) -> bool {
    if new.kind() == pod::KIND.name {
        let specs = PodSpec::find(pod::KIND.name, new).zip(PodSpec::find(pod::KIND.name, old));
        return !specs.is_some_and(|(new, old)| new.runs_the_same_as(&old));
    }
    let without_restart = |source: &Object| {
        let mut pod = DescribedPod::find(source)?.pod;
        ANNOTATIONS.remove_key(&mut pod, RESTARTED_AT);
        if ANNOTATIONS.get(&pod).is_empty() {
            ANNOTATIONS.remove(&mut pod);
        }
        Some(pod)
    };
    without_restart(new) != without_restart(old)
}

pub(super) fn find(source: &Object) -> Vec<ReachingField> {
    let Some(DescribedPod { pod, spec_path }) = DescribedPod::find(source) else { return Vec::new() };
    let field = |name: &str| format!("{spec_path}.{name}");
    let mut reaches = Vec::from_iter(node_access(&pod, &spec_path));
    let class = spec::PRIORITY_CLASS_NAME.get(&pod);
    if pod::SYSTEM_PRIORITIES.iter().any(|(name, _)| *name == class) {
        reaches.push(ReachingField::new(
            field(spec::PRIORITY_CLASS_NAME.name()),
            format!("{class} preempts the pods of all namespaces"),
            NamespaceAllowance::PriorityClass(class.to_owned()),
        ));
    }
    if repels_other_namespaces(&pod, source.namespace()) {
        reaches.push(ReachingField::new(
            field(&format!("{}.{}", spec::AFFINITY.name(), spec::affinity::POD_ANTI_AFFINITY.name())),
            "it keeps the pods of other namespaces off its nodes",
            NamespaceAllowance::AntiAffinity,
        ));
    }
    if spec::VOLUMES.get(&pod).any(|volume| volume::NFS.is_set(volume)) {
        reaches.push(ReachingField::new(
            field(&format!("{}[].{}", spec::VOLUMES.name(), volume::NFS.name())),
            "the node would mount any export, also that of another namespace's claim",
            NamespaceAllowance::Nfs,
        ));
    }
    reaches
}

/// The violations of the level `baseline`, each of which is a way to the node.
pub(super) fn node_access(pod: &Object, spec_path: &str) -> Option<ReachingField> {
    let found = violations(Level::Baseline, &PodSpec::find(pod::KIND.name, pod)?);
    (!found.is_empty()).then(|| {
        let detail = format!("it violates PodSecurity \"baseline\": {}", found.join(", "));
        ReachingField::new(spec_path, detail, NamespaceAllowance::Privileged)
    })
}

/// A required anti-affinity works both ways: it also binds the pods that it selects.
fn repels_other_namespaces(pod: &Object, namespace: &str) -> bool {
    ANTI_AFFINITY.get(pod).any(|term| {
        pod_affinity_term::NAMESPACE_SELECTOR.is_set(term)
            || pod_affinity_term::NAMESPACES.get(term).any(|name| name != namespace)
    })
}

/// A ConfigMap or a Secret may hold the script or the environment of a pod that reaches its node.
pub(super) fn find_privileged_reader(state: &State, resource: &str, input: &Object) -> Option<ReachingField> {
    let quoted_name = format!("\"{}\"", input.name());
    let finder = memmem::Finder::new(&quoted_name);
    let stored = POD_SOURCES.into_iter().flat_map(|source| state.list(source, Some(input.namespace())));
    let naming = stored.filter(|(_, _, entry)| finder.find(&entry.value).is_some());
    let reader = naming.map(|(_, _, entry)| codec::decode_lossy(entry)).find(|source| {
        DescribedPod::find(source).is_some_and(|DescribedPod { mut pod, spec_path }| {
            // Only the node reads these.
            spec::IMAGE_PULL_SECRETS.remove(&mut pod);
            !pod::is_terminal(&pod)
                && pod::SPEC.json(&pod).is_some_and(|spec| refers_to(spec, resource, input.name()))
                && node_access(&pod, &spec_path).is_some()
        })
    })?;
    let detail =
        format!("the {} {:?} reads it, and violates PodSecurity \"baseline\"", reader.kind(), reader.name());
    Some(ReachingField::new(config_map::DATA, detail, NamespaceAllowance::Privileged))
}
