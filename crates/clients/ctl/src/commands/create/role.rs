//! `create role` and `create clusterrole`: one rule for each API group of the named resources.

use anyhow::Result;
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::{PolicyRule, policy_rule, role};

use super::{group_in_order, new_object};
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::session::Session;

/// The API version of roles and bindings.
pub(super) const RBAC_API_VERSION: &str = "rbac.authorization.k8s.io/v1";

#[derive(Args)]
pub(crate) struct RoleArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The allowed verbs: get, list, watch, create, update, patch, delete, or * for all
    #[arg(long, required = true, value_name = "VERB", value_delimiter = ',')]
    pub(crate) verb: Vec<String>,
    /// The resources, such as pods, pods/log, deployments.apps, or * for all
    #[arg(long, required = true, value_name = "KIND[/SUBRESOURCE]", value_delimiter = ',')]
    pub(crate) resource: Vec<String>,
    /// Restrict the rule to objects with these names
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) resource_name: Vec<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the Role or ClusterRole.
pub(super) async fn build_role(session: &Session, kind: &str, args: &RoleArgs) -> Result<Object> {
    let mut resources = Vec::new();
    for word in &args.resource {
        resources.push(rule_resource(session, word).await?);
    }
    let mut object = new_object(RBAC_API_VERSION, kind, &args.name);
    for (group, resources) in group_in_order(resources) {
        let mut rule =
            PolicyRule::from(json!({"apiGroups": [group], "resources": resources, "verbs": args.verb}));
        policy_rule::RESOURCE_NAMES.set_or_omit(&mut rule, json!(args.resource_name));
        role::RULES.push(&mut object, rule);
    }
    Ok(object)
}

/// Resolves a resource name to its API group and the name that rules use.
async fn rule_resource(session: &Session, word: &str) -> Result<(&'static str, String)> {
    if word == "*" {
        return Ok(("*", word.to_owned()));
    }
    let (kind, subresource) = match word.split_once('/') {
        Some((kind, subresource)) => (kind, format!("/{subresource}")),
        None => (word, String::new()),
    };
    let resource = session.resolve_kind(kind).await?;
    Ok((resource.group(), format!("{}{subresource}", resource.plural())))
}
