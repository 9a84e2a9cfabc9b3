//! The disruptions that PodDisruptionBudgets still allow during one pass.

use std::collections::BTreeMap;

use xebec_apimachinery::object::Object;
use xebec_model::pod_disruption_budget::{spec, status};

use crate::PodInfo;
use crate::pod_selector::PodSelector;

/// The budgets of each namespace, read when a pod of it first may become a victim.
pub(crate) struct DisruptionBudgets<'a> {
    list: &'a dyn Fn(&str) -> Vec<Object>,
    by_namespace: BTreeMap<String, Vec<DisruptionBudget>>,
}

struct DisruptionBudget {
    selector: Option<PodSelector>,
    allowed: i128,
}

impl<'a> DisruptionBudgets<'a> {
    pub(crate) fn new(list: &'a dyn Fn(&str) -> Vec<Object>) -> Self {
        Self { list, by_namespace: BTreeMap::new() }
    }

    /// Charges the loss of a pod to its budgets. Returns whether that violates one.
    pub(crate) fn charge(&mut self, pod: &PodInfo) -> bool {
        self.adjust(pod, -1)
    }

    /// For each pod, whether its loss after that of the pods before it would violate a budget.
    pub(crate) fn violations(&mut self, pods: &[&PodInfo]) -> Vec<bool> {
        let violations = pods.iter().map(|pod| self.charge(pod)).collect();
        for pod in pods {
            self.adjust(pod, 1);
        }
        violations
    }

    fn adjust(&mut self, pod: &PodInfo, change: i128) -> bool {
        let read = || (self.list)(&pod.namespace).iter().map(DisruptionBudget::from_object).collect();
        let budgets = self.by_namespace.entry(pod.namespace.clone()).or_insert_with(read);
        let mut is_violated = false;
        for budget in budgets.iter_mut().filter(|budget| pod.is_selected(budget.selector.as_ref())) {
            budget.allowed += change;
            is_violated |= budget.allowed < 0;
        }
        is_violated
    }
}

impl DisruptionBudget {
    fn from_object(budget: &Object) -> Self {
        Self {
            selector: spec::SELECTOR.find(budget).map(PodSelector::new),
            allowed: status::DISRUPTIONS_ALLOWED.get(budget).into(),
        }
    }
}
