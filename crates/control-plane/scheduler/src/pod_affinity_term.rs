//! One term of a pod's affinity or anti-affinity. The rules are those of
//! <https://kubernetes.io/docs/concepts/scheduling-eviction/assign-pod-node/>.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::field::{Field, List};
use xebec_model::pod::spec::affinity::{pod_affinity, pod_anti_affinity};
use xebec_model::weighted_pod_affinity_term::{POD_AFFINITY_TERM, WEIGHT};
use xebec_model::{LabelSelectorSpec, WeightedPodAffinityTerm, pod_affinity_term};

use crate::cache::PodLookup;
use crate::pod_selector::PodSelector;
use crate::{NamespaceLabels, PodInfo};

/// The two lists of terms in `podAffinity` or `podAntiAffinity`.
pub(crate) struct TermFields {
    required: Field<Object, List<xebec_model::PodAffinityTerm>>,
    preferred: Field<Object, List<WeightedPodAffinityTerm>>,
}

pub(crate) const AFFINITY: TermFields = TermFields {
    required: pod_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
    preferred: pod_affinity::PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
};
pub(crate) const ANTI_AFFINITY: TermFields = TermFields {
    required: pod_anti_affinity::REQUIRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
    preferred: pod_anti_affinity::PREFERRED_DURING_SCHEDULING_IGNORED_DURING_EXECUTION,
};

impl TermFields {
    pub(crate) fn count_terms(&self, pod: &Object) -> usize {
        self.required.get(pod).len() + self.preferred.get(pod).len()
    }

    pub(crate) fn required_terms(&self, pod: &Object) -> Vec<PodAffinityTerm> {
        self.required.get(pod).map(|term| PodAffinityTerm::new(pod, term)).collect()
    }

    /// The preferred terms, each with its weight.
    pub(crate) fn preferred_terms(&self, pod: &Object) -> impl Iterator<Item = (i128, PodAffinityTerm)> {
        self.preferred.get(pod).filter_map(|preference| {
            let weight = WEIGHT.find(preference)?;
            Some((weight.into(), PodAffinityTerm::new(pod, POD_AFFINITY_TERM.find(preference)?)))
        })
    }
}

/// A parsed term, which is matched against many pods.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PodAffinityTerm {
    /// The node label whose values define the domains.
    pub(crate) topology_key: String,
    /// `None` matches no pod.
    pub(crate) selector: Option<PodSelector>,
    namespaces: Vec<String>,
    namespace_selector: Option<LabelSelector>,
}

impl PodAffinityTerm {
    fn new(pod: &Object, term: &xebec_model::PodAffinityTerm) -> Self {
        let mut namespaces: Vec<String> =
            pod_affinity_term::NAMESPACES.get(term).map(str::to_owned).collect();
        let namespace_selector = pod_affinity_term::NAMESPACE_SELECTOR.find(term);
        if namespaces.is_empty() && namespace_selector.is_none() {
            namespaces.push(pod.namespace().to_owned());
        }
        let same = pod_affinity_term::MATCH_LABEL_KEYS.get(term);
        let different = pod_affinity_term::MISMATCH_LABEL_KEYS.get(term);
        let selector = pod_affinity_term::LABEL_SELECTOR.find(term);
        Self {
            topology_key: pod_affinity_term::TOPOLOGY_KEY.get(term).to_owned(),
            selector: selector.map(|selector| PodSelector::narrowed(selector, pod, same, different)),
            namespaces,
            namespace_selector: namespace_selector.map(LabelSelectorSpec::parse),
        }
    }

    /// Finds the pods that the term may match.
    pub(crate) fn lookup(&self) -> Option<PodLookup<'_>> {
        self.selector.as_ref().map(PodLookup::selected_by)
    }

    /// Whether the term matches this pod.
    pub(crate) fn selects(&self, pod: &PodInfo, namespaces: &NamespaceLabels) -> bool {
        let named = || self.namespaces.contains(&pod.namespace);
        let selected =
            |selector: &LabelSelector| selector.is_empty() || namespaces.selects(selector, &pod.namespace);
        pod.is_selected(self.selector.as_ref())
            && (named() || self.namespace_selector.as_ref().is_some_and(selected))
    }
}
