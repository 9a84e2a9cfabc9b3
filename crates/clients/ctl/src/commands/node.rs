//! `node`: locks the host of a node out of the cluster, lists these locks, and removes them.

use anyhow::Result;
use clap::{Args, Subcommand};
use xebec_json::{Value, json};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ListNodeLocksRequest, LockNodeRequest, NodeLock, UnlockNodeRequest};

use crate::commands::get::{FormatArgs, StructuredFormat, print_value};
use crate::output::Output;
use crate::session::Session;

#[derive(Subcommand)]
pub(crate) enum NodeCommand {
    /// Lock a node's key out of the cluster, also after its Node is deleted
    Lock(NodeNameArgs),
    /// List the nodes that are locked out
    Locks(FormatArgs),
    /// Remove a lock, so that the node's old certificates work again
    Unlock(NodeNameArgs),
}

#[derive(Args)]
pub(crate) struct NodeNameArgs {
    /// The node's name
    pub(crate) name: String,
}

/// Runs a `node` subcommand.
pub(crate) async fn run(session: &Session, command: &NodeCommand, out: &mut Output) -> Result<()> {
    match command {
        NodeCommand::Lock(args) => lock(session, &args.name, out).await,
        NodeCommand::Locks(args) => list(session, args, out).await,
        NodeCommand::Unlock(args) => unlock(session, &args.name, out).await,
    }
}

async fn lock(session: &Session, name: &str, out: &mut Output) -> Result<()> {
    // Safe to retry: a second lock only repeats the first.
    let locked = session.client.call_service(true, |channel| async move {
        ClusterClient::new(channel).lock_node(LockNodeRequest { name: name.to_owned() }).await
    });
    let locked = locked.await?.into_inner();
    out.line(format!("node/{name} locked out"))?;
    out.note(if locked.has_node {
        format!(
            "Its pods keep running until you stop the host. Remove the Node with `xctl delete node {name}`."
        )
    } else {
        format!("There is no Node {name}. If the name is wrong, run `xctl node unlock {name}`.")
    })?;
    if !locked.valid_tokens.is_empty() {
        let tokens = locked.valid_tokens.join(" ");
        out.note(format!("With a join token, the host can join under another name. Revoke them with `xctl token rm {tokens}`."))?;
    }
    Ok(())
}

async fn unlock(session: &Session, name: &str, out: &mut Output) -> Result<()> {
    let unlocked = session.client.call_service(false, |channel| async move {
        ClusterClient::new(channel).unlock_node(UnlockNodeRequest { name: name.to_owned() }).await
    });
    unlocked.await?;
    Ok(out.line(format!("node/{name} unlocked"))?)
}

async fn list(session: &Session, args: &FormatArgs, out: &mut Output) -> Result<()> {
    let response = session.client.call_service(true, |channel| async move {
        Ok(ClusterClient::new(channel).list_node_locks(ListNodeLocksRequest {}).await?.into_inner())
    });
    let locks = response.await?.locks;
    match args.output {
        Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
            // Unchecked keys: the output of this command.
            print_value(&json!({"locks": locks.iter().map(to_json).collect::<Value>()}), args.output, out)
        }
        Some(StructuredFormat::Name) => Ok(out.lines(locks.iter().map(|lock| &lock.name))?),
        Some(StructuredFormat::Wide) | None if locks.is_empty() => Ok(out.note("No node is locked out.")?),
        Some(StructuredFormat::Wide) | None => {
            let rows: Vec<Vec<String>> = locks.iter().map(table_row).collect();
            Ok(out.table(&["NAME", "LOCKED", "BY", "REJOINED"], &rows)?)
        }
    }
}

fn table_row(lock: &NodeLock) -> Vec<String> {
    let rejoined = if lock.successor_key.is_empty() { "no" } else { "with a new key" };
    vec![lock.name.clone(), lock.locked_at.clone(), lock.locked_by.clone(), rejoined.to_owned()]
}

fn to_json(lock: &NodeLock) -> Value {
    // Unchecked keys: the output of this command.
    json!({
        "name": lock.name, "lockedAt": lock.locked_at, "lockedBy": lock.locked_by, "keys": lock.keys,
        "successorKey": lock.successor_key,
    })
}
