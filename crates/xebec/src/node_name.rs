//! Frees the name of the node of `xebec up` for this host.
//!
//! A Node is bound to its host's key. After a restore on a new host that key is gone, and the join would be
//! refused. Nobody could delete the Node either, because the master stops with its node.

use anyhow::Result;
use xebec_client::{Client, Patch};
use xebec_json::json;
use xebec_master::NODE_KEY;

const NODES: (&str, &str) = ("", "nodes");

/// Makes a Node look as if no host had joined under its name. Unlike a deletion, this keeps its labels and
/// its pods.
pub(crate) async fn release(admin: &Client, name: &str) -> Result<()> {
    if admin.find(NODES, "", name).await?.is_none() {
        return Ok(());
    }
    let unbound = Patch::annotations(&json!({NODE_KEY: null}));
    admin.patch(NODES, "", name, &unbound).await?;
    let unreported = Patch::Merge(json!({"status": {"nodeInfo": null}}));
    admin.patch_subresource(NODES, "", name, "status", &unreported).await?;
    Ok(())
}
