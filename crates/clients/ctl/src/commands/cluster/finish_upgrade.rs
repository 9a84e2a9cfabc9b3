//! `cluster finish-upgrade`, and what other commands say about an upgrade that is unfinished.
//!
//! The masters check the hosts. One of release 0.4.0 does not, and reports success, so its word does not count.

use anyhow::{Result, ensure};
use semver::Version;
use xebec_ctl_core::diagnosis::fetch_status;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ClusterStatusResponse, FinishUpgradeRequest, UnfinishedUpgrade};

use crate::output::Output;
use crate::session::Session;

/// The major and minor version of the first release whose masters check the hosts.
const FIRST_CHECKING_RELEASE: (u64, u64) = (0, 5);
/// The feature level of that release. No earlier master answers with it.
const FIRST_CHECKED_LEVEL: u32 = 5;
/// How many hosts a line names.
const NAMED_HOSTS: usize = 5;

pub(super) async fn run(session: &Session, out: &mut Output) -> Result<()> {
    let earlier = find_unchecking_masters(&fetch_status(session).await?);
    ensure!(
        earlier.is_empty(),
        "cannot finish the upgrade: these masters run an earlier release: {}: upgrade them",
        earlier.join(", ")
    );
    let finished = session.client.call_service(true, |channel| async move {
        ClusterClient::new(channel).finish_upgrade(FinishUpgradeRequest {}).await
    });
    let level = finished.await?.into_inner().feature_level;
    // The status has no version of a master that was silent.
    ensure!(
        level >= FIRST_CHECKED_LEVEL,
        "cannot finish the upgrade: a master of an earlier release has answered: find it with `xctl cluster status`, \
         and upgrade it"
    );
    Ok(out.line(format!("the upgrade is finished: the cluster has feature level {level}"))?)
}

/// A master of release 0.4.0 reports no upgrade. Then the masters' versions tell of one, and the nodes' are not known.
pub(super) fn find_unfinished(status: &ClusterStatusResponse) -> Option<UnfinishedUpgrade> {
    status.unfinished_upgrade.clone().or_else(|| {
        let awaited_masters = find_unchecking_masters(status);
        let answering = status.masters.iter().filter(|master| !master.version.is_empty()).count();
        let is_mixed = (1..answering).contains(&awaited_masters.len());
        is_mixed.then(|| UnfinishedUpgrade { awaited_masters, ..UnfinishedUpgrade::default() })
    })
}

/// Says which hosts the upgrade waits for, or when it finishes.
pub(super) fn outlook(upgrade: &UnfinishedUpgrade) -> String {
    let masters = upgrade.awaited_masters.iter().map(|name| format!("master {name}"));
    let nodes = upgrade.awaited_nodes.iter().map(|name| format!("node {name}"));
    let mut hosts = Vec::from_iter(masters.chain(nodes));
    if hosts.is_empty() {
        return format!(
            "it finishes by itself at {}, or with `xctl cluster finish-upgrade`",
            upgrade.finishes_at
        );
    }
    if let Some(more @ 1..) = hosts.len().checked_sub(NAMED_HOSTS) {
        hosts.truncate(NAMED_HOSTS);
        hosts.push(format!("and {more} more"));
    }
    format!("it waits for {}", hosts.join(", "))
}

fn find_unchecking_masters(status: &ClusterStatusResponse) -> Vec<String> {
    let is_earlier = |version: Version| (version.major, version.minor) < FIRST_CHECKING_RELEASE;
    let earlier =
        status.masters.iter().filter(|master| Version::parse(&master.version).is_ok_and(is_earlier));
    earlier.map(|master| master.name.clone()).collect()
}
