//! `cluster finish-upgrade`, and what other commands say about an upgrade that is unfinished.
//!
//! The masters check the hosts. One of release 0.4.0 does not, and reports success, so its word does not count.

use anyhow::{Result, ensure};
use semver::Version;
use xebec_apimachinery::excerpt::list_names;
use xebec_ctl_core::diagnosis::fetch_status;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ClusterStatusResponse, FinishUpgradeRequest, UnfinishedUpgrade};

use crate::output::Output;
use crate::session::Session;

/// The first release whose masters check the hosts. Its feature level is its minor version.
const FIRST_CHECKING_RELEASE: Version = Version::new(0, 5, 0);

pub(super) async fn run(session: &Session, out: &mut Output) -> Result<()> {
    let earlier = find_unchecking_masters(&fetch_status(session).await?);
    ensure!(
        earlier.is_empty(),
        "cannot finish the upgrade: these masters run an earlier release: {}: upgrade them",
        list_names(&earlier)
    );
    let finished = session.client.call_service(true, |channel| async move {
        ClusterClient::new(channel).finish_upgrade(FinishUpgradeRequest {}).await
    });
    let level = finished.await?.into_inner().feature_level;
    // The status has no version of a master that was silent.
    ensure!(
        u64::from(level) >= FIRST_CHECKING_RELEASE.minor,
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
    let hosts = Vec::from_iter(masters.chain(nodes));
    if hosts.is_empty() {
        return format!(
            "it finishes by itself at {}, or with `xctl cluster finish-upgrade`",
            upgrade.finishes_at
        );
    }
    format!("it waits for {}", list_names(&hosts))
}

fn find_unchecking_masters(status: &ClusterStatusResponse) -> Vec<String> {
    // A pre-release such as `0.5.0-dev` counts as its release.
    let is_earlier =
        |version: Version| Version::new(version.major, version.minor, 0) < FIRST_CHECKING_RELEASE;
    let earlier =
        status.masters.iter().filter(|master| Version::parse(&master.version).is_ok_and(is_earlier));
    earlier.map(|master| master.name.clone()).collect()
}
