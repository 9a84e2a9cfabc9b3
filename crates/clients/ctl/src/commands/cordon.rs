//! `cordon` and `uncordon`: set or clear `spec.unschedulable` of nodes.

use anyhow::{Result, bail};
use clap::Args;
use xebec_client::ListParams;
use xebec_ctl_core::drain;
use xebec_model::node;

use crate::cli::dry_run::DryRunArgs;
use crate::cli::selectors;
use crate::output::Output;
use crate::selection::resource_arg;
use crate::session::Session;

/// Selects nodes by name or by label.
#[derive(Args, Clone, Default)]
pub(crate) struct NodeArgs {
    /// The names of the nodes
    #[arg(required_unless_present = "selector")]
    pub(crate) nodes: Vec<String>,
    /// Select nodes by label
    #[arg(short = 'l', long, conflicts_with = "nodes", value_parser = selectors::parse_labels)]
    pub(crate) selector: Option<String>,
}

impl NodeArgs {
    /// Resolves the names of the selected nodes.
    pub(super) async fn names(&self, session: &Session) -> Result<Vec<String>> {
        let Some(label_selector) = self.selector.clone() else {
            return self.nodes.iter().map(|word| node_name(word)).collect();
        };
        let params = ListParams { label_selector, ..ListParams::default() };
        let list = session.client.list(node::KIND, "", &params).await?;
        if list.items.is_empty() {
            bail!("no node has these labels: `xctl get nodes --show-labels` lists the existing labels");
        }
        Ok(list.items.iter().map(|node| node.name().to_owned()).collect())
    }
}

/// Parses NAME or `node/NAME`.
fn node_name(word: &str) -> Result<String> {
    match word.split_once('/') {
        Some((kind, name)) if resource_arg::resolve_kind(kind)?.kind() == "Node" => Ok(name.to_owned()),
        Some(_) => bail!("{word:?} is not a node: expected NAME or node/NAME"),
        None => Ok(word.to_owned()),
    }
}

#[derive(Args)]
pub(crate) struct CordonArgs {
    #[command(flatten)]
    pub(crate) nodes: NodeArgs,
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
}

/// Cordons or uncordons each selected node.
pub(crate) async fn run(
    session: &Session,
    unschedulable: bool,
    args: &CordonArgs,
    out: &mut Output,
) -> Result<()> {
    for name in args.nodes.names(session).await? {
        set_unschedulable(session, args.dry_run, unschedulable, &name, out).await?;
    }
    Ok(())
}

/// Cordons or uncordons one node.
pub(super) async fn set_unschedulable(
    session: &Session,
    dry_run: DryRunArgs,
    unschedulable: bool,
    name: &str,
    out: &mut Output,
) -> Result<()> {
    let word = if unschedulable { "cordoned" } else { "uncordoned" };
    let node = session.client.get(node::KIND, "", name).await?;
    if node::spec::UNSCHEDULABLE.get(&node) == unschedulable {
        return Ok(out.line(format!("node/{name} already {word}"))?);
    }
    if !dry_run.is_client() {
        drain::set_unschedulable(&dry_run.writing_session(session), name, unschedulable).await?;
    }
    Ok(out.line(format!("node/{name} {word}{}", dry_run.suffix()))?)
}
