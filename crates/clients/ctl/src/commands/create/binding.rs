//! `create rolebinding` and `create clusterrolebinding`: bind a role to users, groups and ServiceAccounts.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::role_binding;

use super::new_object;
use super::role::RBAC_API_VERSION;
use crate::cli::dry_run_output::DryRunOutputArgs;
use crate::session::Session;

const GROUP: &str = "rbac.authorization.k8s.io";

#[derive(Args)]
pub(crate) struct BindingArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The ClusterRole to grant
    #[arg(long, value_name = "NAME", conflicts_with = "role")]
    pub(crate) clusterrole: Option<String>,
    /// The Role to grant, from the same namespace
    #[arg(long, value_name = "NAME")]
    pub(crate) role: Option<String>,
    /// Users to grant the role to
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) user: Vec<String>,
    /// Groups to grant the role to
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(crate) group: Vec<String>,
    /// ServiceAccounts to grant the role to
    #[arg(long, value_name = "NAMESPACE:NAME", value_delimiter = ',')]
    pub(crate) serviceaccount: Vec<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the RoleBinding or ClusterRoleBinding.
pub(super) fn build_binding(session: &Session, kind: &str, args: &BindingArgs) -> Result<Object> {
    let (role_kind, role) = match (&args.clusterrole, &args.role) {
        (Some(role), _) => ("ClusterRole", role),
        (None, Some(role)) if kind == "RoleBinding" => ("Role", role),
        (None, Some(_)) => {
            bail!("--role: a ClusterRoleBinding can only refer to a ClusterRole: use --clusterrole NAME")
        }
        (None, None) if kind == "RoleBinding" => {
            bail!("specify a role with --clusterrole NAME or --role NAME")
        }
        (None, None) => bail!("specify a role with --clusterrole NAME"),
    };
    let mut object = new_object(RBAC_API_VERSION, kind, &args.name);
    role_binding::ROLE_REF.set(&mut object, json!({"apiGroup": GROUP, "kind": role_kind, "name": role}));
    role_binding::SUBJECTS.set(&mut object, subjects(session, args)?);
    Ok(object)
}

fn subjects(session: &Session, args: &BindingArgs) -> Result<Vec<Value>> {
    let mut subjects = Vec::new();
    for (kind, names) in [("User", &args.user), ("Group", &args.group)] {
        subjects.extend(names.iter().map(|name| json!({"apiGroup": GROUP, "kind": kind, "name": name})));
    }
    for account in &args.serviceaccount {
        let pair =
            account.split_once(':').filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
        let (namespace, name) = pair.ok_or_else(|| {
            anyhow!(
                "--serviceaccount {account}: expected NAMESPACE:NAME, such as {}:default",
                session.namespace
            )
        })?;
        subjects.push(json!({"kind": "ServiceAccount", "namespace": namespace, "name": name}));
    }
    if subjects.is_empty() {
        bail!("specify a subject with --user, --group or --serviceaccount NAMESPACE:NAME");
    }
    Ok(subjects)
}
