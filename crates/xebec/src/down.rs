//! `xebec down`: removes what a stopped node has left on its host. The data stays.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use crate::node_args::{NodeArgs, is_node_dir};

/// Fails without a change while the node's agent runs.
pub(crate) async fn run(node: NodeArgs) -> anyhow::Result<()> {
    let dir = node.node_dir()?;
    // The host's network may belong to a node with another folder.
    if !is_node_dir(&dir) {
        println!("no node has run in {}: nothing to remove", dir.display());
        return Ok(());
    }
    // The pods go first, because the proxy restores its rules.
    xebec_agent::remove_pods(&dir).await?;
    xebec_runtime::remove_host_network().await?;
    println!("removed the node's pods, mounts, rules and links; its data stays in {}", dir.display());
    Ok(())
}
