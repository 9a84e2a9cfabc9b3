//! `create quota`: limits the total resources of a namespace.

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::resource_quota::spec;

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::cli::pairs::parse_pairs;

#[derive(Args)]
pub(crate) struct QuotaArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The limits, such as cpu=2,memory=4Gi,pods=10
    #[arg(long, required = true, value_name = "RESOURCE=AMOUNT", value_delimiter = ',')]
    pub(crate) hard: Vec<String>,
    /// Count only objects in these scopes, such as BestEffort
    #[arg(long, value_name = "SCOPE", value_delimiter = ',')]
    pub(crate) scopes: Vec<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the ResourceQuota.
pub(super) fn build_quota(args: &QuotaArgs) -> Result<Object> {
    let hard: Value = parse_pairs("--hard", "RESOURCE=AMOUNT", &args.hard)?.into_iter().collect();
    let mut object = new_object("v1", "ResourceQuota", &args.name);
    spec::HARD.set(&mut object, hard);
    spec::SCOPES.set_or_omit(&mut object, json!(args.scopes));
    Ok(object)
}
