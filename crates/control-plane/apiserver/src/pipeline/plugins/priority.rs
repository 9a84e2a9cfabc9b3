//! Sets a pod's priority from its PriorityClass, as Kubernetes' admission does. The scheduler and
//! the nodes read only the number.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_messages::pod_rejection::{IS_FORBIDDEN, missing_priority_class};
use xebec_model::pod::{SYSTEM_PRIORITIES, spec};
use xebec_model::{PreemptionPolicy, priority_class};

use crate::pipeline::AdmissionContext;
use crate::store::lookup;

const CLASSES: &str = "scheduling.k8s.io/priorityclasses";
/// The default preemption policy.
const DEFAULT_PREEMPTION_POLICY: PreemptionPolicy = PreemptionPolicy::PreemptLowerPriority;

/// The priority that a class gives its pods.
struct PodPriority {
    name: String,
    value: i64,
    policy: PreemptionPolicy,
}

/// Sets the priority of a new pod from its class, or from the default class.
pub(crate) fn resolve(admission: &AdmissionContext<'_>, pod: &mut Object) -> Result<(), ApiError> {
    let refused = |detail: String| {
        ApiError::new(Reason::Forbidden, format!("pods {:?}{IS_FORBIDDEN}{detail}", pod.name()))
    };
    let class = match spec::PRIORITY_CLASS_NAME.get(pod) {
        "" => default_class(admission),
        name => {
            let found = find_class(admission, name);
            Some(found.ok_or_else(|| refused(missing_priority_class(name)))?)
        }
    };
    let (value, policy) =
        class.as_ref().map_or((0, DEFAULT_PREEMPTION_POLICY), |class| (class.value, class.policy));
    let given = spec::PRIORITY.find(pod);
    if let Some(given) = given.filter(|given| *given != value) {
        return Err(refused(format!(
            "the integer value of priority ({given}) must not be provided in pod spec; priority admission controller \
             computed {value} from the given PriorityClass name"
        )));
    }
    let given = spec::PREEMPTION_POLICY.text(pod);
    if !given.is_empty() && given != policy.as_str() {
        return Err(refused(format!(
            "the string value of PreemptionPolicy ({given}) must not be provided in pod spec; priority admission \
             controller computed {policy} from the given PriorityClass name"
        )));
    }
    spec::PRIORITY.set(pod, value);
    spec::PREEMPTION_POLICY.set(pod, policy);
    if let Some(class) = class {
        spec::PRIORITY_CLASS_NAME.set(pod, class.name);
    }
    Ok(())
}

fn find_class(admission: &AdmissionContext<'_>, name: &str) -> Option<PodPriority> {
    if let Some((name, value)) = SYSTEM_PRIORITIES.into_iter().find(|(known, _)| *known == name) {
        return Some(PodPriority { name: name.to_owned(), value, policy: DEFAULT_PREEMPTION_POLICY });
    }
    lookup::find(admission.state, CLASSES, "", name).map(|class| from_class(&class))
}

/// The default class. If there are several, the one with the lowest value, as in Kubernetes.
fn default_class(admission: &AdmissionContext<'_>) -> Option<PodPriority> {
    let all = lookup::list(admission.state, CLASSES, None);
    let defaults = all.filter(|class| priority_class::GLOBAL_DEFAULT.get(class));
    defaults.map(|class| from_class(&class)).min_by_key(|class| class.value)
}

fn from_class(class: &Object) -> PodPriority {
    PodPriority {
        name: class.name().to_owned(),
        value: priority_class::VALUE.get(class),
        policy: priority_class::PREEMPTION_POLICY.find(class).unwrap_or(DEFAULT_PREEMPTION_POLICY),
    }
}
