//! `create priorityclass`: defines a scheduling priority for pods.

use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_model::priority_class;

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;

#[derive(Args)]
pub(crate) struct PriorityArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The priority; pods with higher values are scheduled first
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) value: i32,
    /// Use this class for pods that specify none
    #[arg(long)]
    pub(crate) global_default: bool,
    /// A description of when to use this class
    #[arg(long, default_value = "")]
    pub(crate) description: String,
    /// The preemption policy: PreemptLowerPriority or Never
    #[arg(long, default_value = "PreemptLowerPriority")]
    pub(crate) preemption_policy: String,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the PriorityClass.
pub(super) fn build_priority_class(args: &PriorityArgs) -> Object {
    let mut object = new_object("scheduling.k8s.io/v1", "PriorityClass", &args.name);
    priority_class::VALUE.set(&mut object, args.value);
    priority_class::GLOBAL_DEFAULT.set(&mut object, args.global_default);
    priority_class::PREEMPTION_POLICY.set(&mut object, xebec_json::json!(args.preemption_policy));
    priority_class::DESCRIPTION.set_or_omit(&mut object, &args.description);
    object
}
