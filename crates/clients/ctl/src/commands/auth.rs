//! `auth`: shows the current user and the user's permissions.

use std::process::ExitCode;

use anyhow::{Result, anyhow};
use clap::{Args, Subcommand};
use xebec_ctl_core::reviews::create_review;
use xebec_json::{Value, json};
use xebec_model::field::{Items, Text};
use xebec_model::{
    SubjectRulesReviewStatus, non_resource_rule, resource_rule, self_subject_review,
    self_subject_rules_review, subject_access_review, subject_access_review_spec,
    subject_rules_review_status as rules_status, user_info,
};

use crate::output::Output;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum AuthCommand {
    /// Check whether an action is allowed: auth can-i delete pods
    CanI(CanIArgs),
    /// Show your user name and groups
    Whoami,
}

#[derive(Args)]
pub(crate) struct CanIArgs {
    /// The verb to check, such as get, list, watch, create, update, patch, delete, or * for all
    #[arg(required_unless_present = "list")]
    pub(crate) verb: Option<String>,
    /// TYPE, TYPE/NAME, a path such as /metrics, or * for all
    #[arg(required_unless_present = "list")]
    pub(crate) target: Option<String>,
    /// The subresource to check, such as log or scale
    #[arg(long, default_value = "")]
    pub(crate) subresource: String,
    /// Check for another user, such as system:serviceaccount:default:web
    #[arg(long, value_name = "USER")]
    pub(crate) r#as: Option<String>,
    /// Check as a member of this group
    #[arg(long, value_name = "GROUP")]
    pub(crate) as_group: Vec<String>,
    /// List all your permissions in the namespace
    #[arg(long, conflicts_with_all = ["verb", "target", "as", "as_group"])]
    pub(crate) list: bool,
    /// Do not print column headers with --list
    #[arg(long)]
    pub(crate) no_headers: bool,
    /// Check in all namespaces
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Print nothing; only set the exit code
    #[arg(short, long)]
    pub(crate) quiet: bool,
}

/// Runs an `auth` subcommand.
pub(crate) async fn run(session: &Session, command: &AuthCommand, out: &mut Output) -> Result<ExitCode> {
    match command {
        AuthCommand::CanI(args) => can_i(session, args, out).await,
        AuthCommand::Whoami => who_am_i(session, out).await,
    }
}

async fn can_i(session: &Session, args: &CanIArgs, out: &mut Output) -> Result<ExitCode> {
    let (Some(verb), Some(target)) = (&args.verb, &args.target) else {
        return list_permissions(session, args.no_headers, out).await;
    };
    let mut spec = access_review_spec(session, args, verb, target).await?;
    let mut review = "selfsubjectaccessreviews";
    if args.r#as.is_some() || !args.as_group.is_empty() {
        review = "subjectaccessreviews";
        subject_access_review_spec::USER.in_json().set(&mut spec, args.r#as.as_deref().unwrap_or_default());
        subject_access_review_spec::GROUPS.in_json().set(&mut spec, checked_groups(args));
    }
    let response = create_review(session, "authorization.k8s.io", review, spec).await?;
    let allowed = subject_access_review::status::ALLOWED.get(&response);
    if !args.quiet {
        out.line(if allowed { "yes" } else { "no" })?;
    }
    Ok(if allowed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn access_review_spec(session: &Session, args: &CanIArgs, verb: &str, target: &str) -> Result<Value> {
    if target.starts_with('/') {
        return Ok(json!({"nonResourceAttributes": {"verb": verb, "path": target}}));
    }
    let (kind, name) = target.split_once('/').unwrap_or((target, ""));
    let (group, resource, namespace) = if kind == "*" {
        ("*", "*", session.namespace.as_str())
    } else {
        let row = session.resolve_kind(kind).await?;
        (row.group(), row.plural(), session.namespace_for(row))
    };
    let namespace = if args.all_namespaces { "" } else { namespace };
    Ok(json!({"resourceAttributes": {
        "verb": verb, "group": group, "resource": resource, "subresource": args.subresource,
        "namespace": namespace, "name": name,
    }}))
}

/// The groups of the user to check, including those that the server adds to every authenticated user.
fn checked_groups(args: &CanIArgs) -> Vec<String> {
    let mut groups = args.as_group.clone();
    let account = args.r#as.as_deref().and_then(|user| user.strip_prefix("system:serviceaccount:"));
    if let Some((namespace, _)) = account.and_then(|account| account.split_once(':'))
        && groups.is_empty()
    {
        groups.push("system:serviceaccounts".to_owned());
        groups.push(format!("system:serviceaccounts:{namespace}"));
    }
    groups.push("system:authenticated".to_owned());
    groups
}

async fn list_permissions(session: &Session, no_headers: bool, out: &mut Output) -> Result<ExitCode> {
    let spec = json!({"namespace": session.namespace});
    let response = create_review(session, "authorization.k8s.io", "selfsubjectrulesreviews", spec).await?;
    let status = self_subject_rules_review::STATUS.get(&response);
    if rules_status::INCOMPLETE.get(status) {
        let reason =
            rules_status::EVALUATION_ERROR.find(status).unwrap_or("the server could not evaluate all rules");
        out.note(format!("warning: the list may be incomplete: {reason}"))?;
    }
    let headers = ["Resources", "Non-Resource URLs", "Resource Names", "Verbs"];
    out.table(if no_headers { &[] } else { &headers }, &rule_rows(status))?;
    Ok(ExitCode::SUCCESS)
}

/// Returns a table row for each resource and each set of non-resource paths.
fn rule_rows(status: &SubjectRulesReviewStatus) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for rule in rules_status::RESOURCE_RULES.get(status) {
        let [names, verbs] =
            [resource_rule::RESOURCE_NAMES, resource_rule::VERBS].map(|field| format_list(field.get(rule)));
        for group in resource_rule::API_GROUPS.get(rule) {
            let dot = if group.is_empty() { "" } else { "." };
            for resource in resource_rule::RESOURCES.get(rule) {
                rows.push(vec![
                    format!("{resource}{dot}{group}"),
                    "[]".to_owned(),
                    names.clone(),
                    verbs.clone(),
                ]);
            }
        }
    }
    for rule in rules_status::NON_RESOURCE_RULES.get(status) {
        let urls = format_list(non_resource_rule::NON_RESOURCE_URLS.get(rule));
        let verbs = format_list(non_resource_rule::VERBS.get(rule));
        rows.push(vec![String::new(), urls, "[]".to_owned(), verbs]);
    }
    rows.dedup();
    rows
}

fn format_list(items: Items<'_, Text>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(" "))
}

async fn who_am_i(session: &Session, out: &mut Output) -> Result<ExitCode> {
    let response = create_review(session, "authentication.k8s.io", "selfsubjectreviews", Value::Null).await?;
    let user = self_subject_review::status::USER_INFO
        .find(&response)
        .ok_or_else(|| anyhow!("the server returned no user information"))?;
    let name = user_info::USERNAME.get(user);
    let groups = format_list(user_info::GROUPS.get(user));
    let rows = [vec!["Username".to_owned(), name.to_owned()], vec!["Groups".to_owned(), groups]];
    out.table(&["ATTRIBUTE", "VALUE"], &rows)?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_rules_by_resource_and_path() {
        let status = json!({
            "resourceRules": [
                {"apiGroups": ["", "apps"], "resources": ["*"], "verbs": ["get", "list"]},
                {"apiGroups": [""], "resources": ["pods/log"], "resourceNames": ["web"], "verbs": ["get"]},
            ],
            "nonResourceRules": [{"nonResourceURLs": ["/healthz", "/livez"], "verbs": ["get"]}],
        });
        let rows: Vec<String> = rule_rows(&status.into()).iter().map(|row| row.join("|")).collect();
        assert_eq!(
            rows,
            [
                "*|[]|[]|[get list]",
                "*.apps|[]|[]|[get list]",
                "pods/log|[]|[web]|[get]",
                "|[/healthz /livez]|[]|[get]",
            ]
        );
    }
}
