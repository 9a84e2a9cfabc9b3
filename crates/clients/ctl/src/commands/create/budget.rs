//! `create poddisruptionbudget`: limits how many pods may be evicted at the same time.

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::pod_disruption_budget::spec;

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::cli::pairs::parse_pairs;

#[derive(Args)]
pub(crate) struct BudgetArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The labels of the protected pods, such as app=web
    #[arg(long, required = true, value_name = "KEY=VALUE", value_delimiter = ',')]
    pub(crate) selector: Vec<String>,
    /// The number or percentage of pods that must stay available, such as 50%
    #[arg(long, required_unless_present = "max_unavailable", conflicts_with = "max_unavailable")]
    pub(crate) min_available: Option<String>,
    /// The number or percentage of pods that may be unavailable
    #[arg(long)]
    pub(crate) max_unavailable: Option<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the PodDisruptionBudget.
pub(super) fn build_budget(args: &BudgetArgs) -> Result<Object> {
    let pairs = parse_pairs("--selector", "KEY=VALUE", &args.selector)?;
    // `KEY==VALUE` is the same as `KEY=VALUE`.
    let labels: Value = pairs.into_iter().map(|(key, value)| (key, value.trim_start_matches('='))).collect();
    let mut object = new_object("policy/v1", "PodDisruptionBudget", &args.name);
    spec::selector::MATCH_LABELS.set(&mut object, labels);
    for (field, amount) in
        [(spec::MIN_AVAILABLE, &args.min_available), (spec::MAX_UNAVAILABLE, &args.max_unavailable)]
    {
        if let Some(amount) = amount {
            let amount = amount.parse::<u32>().map_or_else(|_| json!(amount), |number| json!(number));
            field.set(&mut object, amount);
        }
    }
    Ok(object)
}
