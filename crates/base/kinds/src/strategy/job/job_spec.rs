//! The defaults that the spec of a Job and that of a CronJob's template share.

use xebec_model::{JobSpec, job_spec, pod_failure_policy_on_pod_conditions_pattern, pod_failure_policy_rule};

use crate::strategy::pod_template;

/// A CronJob's template gets only these defaults. The others are set when a Job is created.
pub(in crate::strategy) fn default_fields(spec: &mut JobSpec) {
    pod_template::default_fields(spec, job_spec::TEMPLATE);
    for rule in job_spec::pod_failure_policy::RULES.items_mut(spec) {
        for pattern in pod_failure_policy_rule::ON_POD_CONDITIONS.items_mut(rule) {
            pod_failure_policy_on_pod_conditions_pattern::STATUS.set_default(pattern, "True");
        }
    }
}
