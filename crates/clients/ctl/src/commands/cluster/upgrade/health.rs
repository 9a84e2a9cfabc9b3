//! Decides whether a host has come back from its upgrade. One good answer is not enough: a process that
//! crashes every few seconds gives some, and a node replaces its system pods only after a moment.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, anyhow, bail, ensure};
use tokio::time::{Instant, sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_ctl_core::diagnosis::{diagnose, fetch_status};
use xebec_model::{condition, node, pod};
use xebec_rpc::v1::ClusterStatusResponse;

use super::member::ClusterMember;
use super::plan::HostUpgrade;
use crate::session::Session;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const STEADY_TIME: Duration = Duration::from_secs(10);
/// Masters answer at different moments, so a busy cluster always shows some lag.
const MAX_LAG_ENTRIES: u64 = 1000;

#[derive(PartialEq, Eq)]
enum HostState {
    Healthy { process_ids: Vec<u32>, system_pod_uids: Vec<String> },
    InstallationFailed(String),
}

pub(super) struct HealthCheck<'a> {
    session: &'a Session,
    host: &'a HostUpgrade<'a>,
    /// The UIDs of the pods that must be ready again, unless they end.
    ready_before: BTreeSet<String>,
}

impl<'a> HealthCheck<'a> {
    /// An election or a late heartbeat does not stop the upgrade.
    pub(super) async fn before_installation(session: &'a Session, host: &'a HostUpgrade<'a>) -> Result<Self> {
        let deadline = Instant::now() + STEADY_TIME;
        loop {
            match Self::on_healthy_cluster(session, host).await {
                Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    async fn on_healthy_cluster(session: &'a Session, host: &'a HostUpgrade<'a>) -> Result<Self> {
        check_masters(session).await?;
        let mut ready_before = BTreeSet::new();
        for member in &host.members {
            check_member(session, member).await?;
            let pods = list_pods(session, member).await?;
            ready_before.extend(pods.iter().filter(|pod| pod::is_ready(pod)).map(|pod| pod.uid().to_owned()));
        }
        Ok(Self { session, host, ready_before })
    }

    pub(super) async fn wait(&self, limit: Duration) -> Result<()> {
        let mut last_problem = anyhow!("it did not stay healthy for {STEADY_TIME:?}");
        let outcome =
            timeout(limit.saturating_add(STEADY_TIME), self.wait_until_steady(&mut last_problem)).await;
        outcome.unwrap_or_else(|_| Err(last_problem.context(format!("it is not healthy after {limit:?}"))))
    }

    async fn wait_until_steady(&self, last_problem: &mut anyhow::Error) -> Result<()> {
        let mut last_state = None;
        let mut since = Instant::now();
        loop {
            match self.observe().await {
                Ok(HostState::InstallationFailed(log)) => bail!("the installation has failed: {log}"),
                Err(problem) => (last_state, *last_problem) = (None, problem),
                Ok(state) if last_state.as_ref() != Some(&state) => {
                    (last_state, since) = (Some(state), Instant::now())
                }
                Ok(_) if since.elapsed() >= STEADY_TIME => return Ok(()),
                Ok(_) => {}
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn observe(&self) -> Result<HostState> {
        // This also moves the client away from a master that restarts.
        let masters = check_masters(self.session).await;
        let mut process_ids = Vec::new();
        let mut system_pod_uids = Vec::new();
        for member in &self.host.members {
            let release = member.describe(self.session).await?;
            if let Some(log) = release.failure {
                return Ok(HostState::InstallationFailed(log));
            }
            ensure!(!release.is_installing, "the installation has not ended");
            ensure!(
                release.binary_sha256 == self.host.package.contents.binary_sha256,
                "{member} still runs the old binary"
            );
            check_member(self.session, member).await?;
            let pods = list_pods(self.session, member).await?;
            check_ready(
                pods.iter().filter(|pod| self.ready_before.contains(pod.uid()) && !pod.is_terminating()),
            )?;
            let system_pods = pods.iter().filter(|pod| is_system_pod(pod));
            ensure!(
                !system_pods.clone().any(Object::is_terminating),
                "{member} is replacing its system pods"
            );
            check_ready(system_pods.clone())?;
            system_pod_uids.extend(system_pods.map(|pod| pod.uid().to_owned()));
            process_ids.push(release.process_id);
        }
        // The host's own trouble is the more likely cause.
        masters?;
        Ok(HostState::Healthy { process_ids, system_pod_uids })
    }
}

pub(super) async fn check_masters(session: &Session) -> Result<ClusterStatusResponse> {
    let status = fetch_status(session).await?;
    let explanation = diagnose(&status).explanation;
    // The fixes are for a master that is lost for good.
    ensure!(explanation.is_healthy(), "{} See `xctl cluster status`", explanation.reasons.join(" "));
    if let Some(master) = status.masters.iter().find(|master| master.lag > MAX_LAG_ENTRIES) {
        bail!("master {} is {} entries behind: wait until it has caught up", master.name, master.lag);
    }
    Ok(status)
}

/// Checks that a node is ready. The masters are checked together.
pub(super) async fn check_member(session: &Session, member: &ClusterMember) -> Result<()> {
    let Some(name) = member.node_name() else { return Ok(()) };
    let node = session.client.get(node::KIND, "", name).await?;
    ensure!(condition::is_true(&node, "Ready"), "{member} is not ready: see `xctl why node/{name}`");
    Ok(())
}

/// A node's pods that have not ended.
async fn list_pods(session: &Session, member: &ClusterMember) -> Result<Vec<Object>> {
    let Some(name) = member.node_name() else { return Ok(Vec::new()) };
    let on_node =
        ListParams { field_selector: format!("{}={name}", pod::spec::NODE_NAME), ..ListParams::default() };
    let mut pods = session.client.list(pod::KIND, "", &on_node).await?.items;
    pods.retain(|pod| !pod::is_terminal(pod));
    Ok(pods)
}

fn check_ready<'a>(mut pods: impl Iterator<Item = &'a Object>) -> Result<()> {
    let Some(pod) = pods.find(|pod| !pod::is_ready(pod)) else { return Ok(()) };
    bail!("a pod is not ready: see `xctl why -n {} pod/{}`", pod.namespace(), pod.name())
}

fn is_system_pod(pod: &Object) -> bool {
    pod.namespace() == "kube-system" && pod::runs_system_image(pod)
}
