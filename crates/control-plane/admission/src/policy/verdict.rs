//! [`PolicyVerdict`]: what all validating policies together say about a request.

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::error::Reason;
use xebec_cel::{CostBudget, REQUEST_BUDGET};
use xebec_json::{Value, json};

use crate::review::to_warning;
use crate::{ExpressionInput, Policy, PolicyBinding};

/// The annotation that lists the violations of bindings with the action `Audit`.
const FAILURE_ANNOTATION: &str = "validation.policy.admission.k8s.io/validation_failure";
/// The number of warnings, of audited violations, and of values of one annotation that are kept.
const MAX_FINDINGS: usize = 50;

/// The results of the policies that have run so far.
#[derive(Debug, Default)]
pub struct PolicyVerdict {
    /// The first refusal.
    pub denial: Option<PolicyDenial>,
    /// The violations of bindings with the action `Warn`.
    pub warnings: Vec<String>,
    audited: Vec<Value>,
    annotations: BTreeMap<String, BTreeSet<String>>,
}

/// A refusal by a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyDenial {
    /// The reason of the response.
    pub reason: Reason,
    /// Names the policy, the binding and the violation.
    pub message: String,
}

impl PolicyVerdict {
    /// Runs a policy for one binding and parameter.
    pub fn evaluate(&mut self, policy: &Policy, binding: &PolicyBinding, input: ExpressionInput<'_>) {
        match policy.conditions_hold(input) {
            Ok(true) => {}
            Err(error) if !policy.ignores_failures => {
                return self.enforce(binding, 0, Reason::Invalid, &error);
            }
            _ => return,
        }
        let activation = policy.activation(input);
        let mut budget = CostBudget::new(REQUEST_BUDGET);
        for (index, validation) in policy.validations.iter().enumerate() {
            match validation.find_violation(&activation, &mut budget) {
                Ok(Some(message)) => self.enforce(binding, index, validation.reason, &message),
                Err(error) if !policy.ignores_failures => {
                    self.enforce(binding, index, Reason::Invalid, &error)
                }
                _ => {}
            }
        }
        for annotation in &policy.annotations {
            match annotation.evaluate(&activation, &mut budget) {
                Ok(value) if value.is_empty() => {}
                Ok(value) => self.annotate(format!("{}/{}", policy.name, annotation.key), value),
                Err(error) => self.record_failure(policy, binding, &error),
            }
        }
    }

    /// Records that a policy could not run. As in Kubernetes, the binding's actions do not apply.
    pub fn record_failure(&mut self, policy: &Policy, binding: &PolicyBinding, detail: &str) {
        if !policy.ignores_failures {
            self.deny(binding, Reason::Invalid, detail);
        }
    }

    /// The annotations for the audit log.
    pub fn audit_annotations(&self) -> impl Iterator<Item = (&str, String)> {
        let joined =
            |values: &BTreeSet<String>| values.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let failures =
            (!self.audited.is_empty()).then(|| (FAILURE_ANNOTATION, json!(self.audited).to_string()));
        self.annotations.iter().map(move |(key, values)| (key.as_str(), joined(values))).chain(failures)
    }

    /// Takes the actions of a binding for the violated validation `index`.
    fn enforce(&mut self, binding: &PolicyBinding, index: usize, reason: Reason, message: &str) {
        let PolicyBinding { name, policy, actions, .. } = binding;
        for action in actions {
            match action.as_str() {
                "Deny" => self.deny(binding, reason, message),
                "Warn" if self.warnings.len() < MAX_FINDINGS => self.warnings.push(to_warning(&format!(
                    "Validation failed for ValidatingAdmissionPolicy '{policy}' with binding '{name}': {message}"
                ))),
                "Audit" if self.audited.len() < MAX_FINDINGS => self.audited.push(json!({
                    "message": message, "policy": policy, "binding": name,
                    "expressionIndex": index, "validationActions": actions,
                })),
                _ => {}
            }
        }
    }

    fn deny(&mut self, binding: &PolicyBinding, reason: Reason, detail: &str) {
        let PolicyBinding { name, policy, .. } = binding;
        let message =
            format!("ValidatingAdmissionPolicy '{policy}' with binding '{name}' denied request: {detail}");
        self.denial.get_or_insert(PolicyDenial { reason, message });
    }

    fn annotate(&mut self, key: String, value: String) {
        let values = self.annotations.entry(key).or_default();
        if values.len() < MAX_FINDINGS {
            values.insert(value);
        }
    }
}
