//! `api-resources`: lists the resource kinds of the server.

use std::collections::BTreeSet;

use anyhow::Result;
use clap::{ArgAction, Args};

use crate::commands::api_versions::api_version;
use crate::commands::delete::NameFormat;
use crate::output::Output;
use crate::session::Session;

/// Arguments of `api-resources`.
#[derive(Args)]
pub(crate) struct ApiResourcesArgs {
    /// List only namespaced kinds, or only cluster-scoped kinds if false
    #[arg(long, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true", require_equals = true)]
    pub(crate) namespaced: Option<bool>,
    /// List only kinds in this API group, such as apps
    #[arg(long)]
    pub(crate) api_group: Option<String>,
    /// Print only names with their API groups
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<NameFormat>,
    /// Do not print column headers
    #[arg(long)]
    pub(crate) no_headers: bool,
}

/// Prints the resource kinds as a table or as names.
pub(crate) async fn run(session: &Session, args: &ApiResourcesArgs, out: &mut Output) -> Result<()> {
    let mut kinds = session.client.discover().await?.resources;
    kinds.retain(|kind| {
        args.namespaced.is_none_or(|filter| kind.namespaced == filter)
            && args.api_group.as_ref().is_none_or(|filter| kind.group == *filter)
    });
    if args.output == Some(NameFormat::Name) {
        let qualified_name = |resource: &str, group: &str| {
            if group.is_empty() { resource.to_owned() } else { format!("{resource}.{group}") }
        };
        let names: BTreeSet<_> =
            kinds.iter().map(|kind| qualified_name(&kind.resource, &kind.group)).collect();
        return Ok(out.lines(names)?);
    }
    let mut rows: Vec<Vec<String>> = kinds
        .into_iter()
        .map(|kind| {
            let version = api_version(&kind);
            vec![kind.resource, kind.short_names.join(","), version, kind.namespaced.to_string(), kind.kind]
        })
        .collect();
    rows.sort();
    let headers = ["NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND"];
    out.table(if args.no_headers { &[] } else { &headers }, &rows)?;
    Ok(())
}
