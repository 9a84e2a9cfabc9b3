//! `cluster remove-master` removes a master permanently, so that it can join again.
//!
//! A removed master stops at once, and may take this command's connection with it. The request names the master only
//! by its name, which a new master may have by then. So it is repeated only while the name has the same Raft ID.

use anyhow::{Result, ensure};
use xebec_client::{ApiError, Reason};
use xebec_ctl_core::diagnosis::{fetch_status, is_from_sound_master};
use xebec_rpc::v1::RemoveMasterRequest;
use xebec_rpc::v1::cluster_client::ClusterClient;

use crate::output::Output;
use crate::session::Session;

pub(super) async fn run(session: &Session, name: &str, out: &mut Output) -> Result<()> {
    remove(session, name).await?;
    Ok(out.line(format!(
        "{name} was removed from the cluster; to add it again, stop it, move its data directory aside, \
         write a token from `xctl token create --master` to its token_file, and start it"
    ))?)
}

async fn remove(session: &Session, name: &str) -> Result<(), ApiError> {
    let raft_id = find_raft_id(session, name).await.ok().flatten();
    let unknown_outcome = match request_removal(session, name).await {
        Err(error) if error.reason == Reason::Timeout && raft_id.is_some() => error,
        outcome => return outcome,
    };
    match find_raft_id(session, name).await {
        Ok(present) if present == raft_id => match request_removal(session, name).await {
            // The first request has taken effect after all.
            Err(error) if error.reason == Reason::NotFound => Ok(()),
            outcome => outcome,
        },
        Ok(_) => Ok(()),
        Err(_) => Err(unknown_outcome),
    }
}

async fn find_raft_id(session: &Session, name: &str) -> Result<Option<u64>> {
    let status = fetch_status(session).await?;
    ensure!(is_from_sound_master(&status), "master {} may have an outdated view", status.answered_by);
    Ok(status.masters.iter().find(|master| master.name == name).map(|master| master.raft_id))
}

async fn request_removal(session: &Session, name: &str) -> Result<(), ApiError> {
    let removed = session.client.call_service(false, |channel| async move {
        ClusterClient::new(channel).remove_master(RemoveMasterRequest { name: name.to_owned() }).await
    });
    removed.await.map(drop)
}
