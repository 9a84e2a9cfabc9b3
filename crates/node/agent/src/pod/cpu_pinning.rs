//! Pins containers to CPUs on a node with `cpu_manager_policy = "static"`. Some get CPUs of their own, and
//! all others share the rest, which shrinks and grows while they run.
//!
//! An assignment is on disk before its container starts, and lasts until the pod has ended.

mod assignments;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_files::write_durably;
use xebec_host::wakeups::next_tick;
use xebec_model::pod::is_terminal;
use xebec_runtime::{Runtime, Sandbox};

pub(crate) use self::assignments::exclusive_requests;
use self::assignments::{CpuAssignments, PodCpus};
use crate::config::AgentConfig;
use crate::config::cpu_manager_policy::CpuManagerPolicy;
use crate::container_run::{has_running_containers, is_running, parse_run_id};
use crate::node::cpu_topology::{CpuSet, CpuTopology, format_cpus};
use crate::node::host_resources::HostMonitor;

/// The file with the assignments, in the data folder.
const STATE_FILE: &str = "cpu-assignments.json";
/// How often the containers are checked without an event.
const RESYNC_INTERVAL: Duration = Duration::from_secs(10);

/// Assigns CPUs, and keeps running containers on theirs.
pub(crate) struct CpuPinning {
    runtime: Arc<dyn Runtime>,
    pods: Arc<Cache>,
    state_file: PathBuf,
    state: Mutex<PinningState>,
}

struct PinningState {
    assignments: CpuAssignments,
    /// The CPUs that the runtime has confirmed, by pod UID and run ID.
    applied: BTreeMap<(String, String), CpuSet>,
}

impl CpuPinning {
    /// Continues with the stored assignments. Returns `None` if the node pins nothing.
    pub(crate) fn open(
        config: &AgentConfig,
        host: &HostMonitor,
        runtime: &Arc<dyn Runtime>,
        pods: &Arc<Cache>,
    ) -> Option<Arc<Self>> {
        if config.cpu_manager_policy != CpuManagerPolicy::Static {
            return None;
        }
        let state_file = config.data_dir.join(STATE_FILE);
        let topology = CpuTopology::read(&host.sysfs, host.cpuset.as_deref());
        let reserved = config.system_reserved.whole_cpus();
        let assignments = CpuAssignments::new(topology, reserved, load(&state_file));
        let state = Mutex::new(PinningState { assignments, applied: BTreeMap::new() });
        Some(Arc::new(Self { runtime: runtime.clone(), pods: pods.clone(), state_file, state }))
    }

    /// The CPUs for a new run of a container, as a list for the kernel. The pod's sandbox must exist.
    ///
    /// # Errors
    /// Why the container cannot have its own CPUs yet.
    pub(crate) async fn assign(&self, pod: &Object, container: &str) -> Result<String, String> {
        let state = &mut *self.state.lock().await;
        if state.assignments.lacks_cpus(pod) {
            let sandboxes = self.runtime.list().await.map_err(|error| error.to_string())?;
            self.release_ended(&mut state.assignments, &sandboxes);
            let mut pods = state.assignments.pods.clone();
            pods.insert(pod.uid().to_owned(), state.assignments.choose(pod)?);
            self.store(&pods)?;
            state.assignments.pods = pods;
            self.move_containers(state, &sandboxes).await;
        }
        Ok(format_cpus(&state.assignments.cpus_of(pod.uid(), container)))
    }

    /// Returns the CPUs of ended pods to the others, until the agent stops.
    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let mut events = self.runtime.events();
        loop {
            // One pass covers all events so far.
            events = events.resubscribe();
            self.resync().await;
            tokio::select! {
                Ok(_) = events.recv() => {}
                () = next_tick(RESYNC_INTERVAL) => {}
                () = stop.cancelled() => return,
            }
        }
    }

    async fn resync(&self) {
        // The list must not be older than the newest assignment.
        let state = &mut *self.state.lock().await;
        match self.runtime.list().await {
            Ok(sandboxes) => {
                self.release_ended(&mut state.assignments, &sandboxes);
                self.move_containers(state, &sandboxes).await;
            }
            Err(error) => tracing::warn!(%error, "failed to list sandboxes"),
        }
    }

    fn release_ended(&self, assignments: &mut CpuAssignments, sandboxes: &[Sandbox]) {
        let before = assignments.pods.len();
        assignments.pods.retain(|uid, _| {
            sandboxes.iter().any(|sandbox| sandbox.pod_uid == *uid && !self.has_ended(sandbox))
        });
        if assignments.pods.len() < before
            && let Err(error) = self.store(&assignments.pods)
        {
            tracing::warn!(error, "the next agent releases the CPUs of ended pods again");
        }
    }

    /// The scheduler gives away the CPUs of a finished pod before its sandbox is stopped.
    fn has_ended(&self, sandbox: &Sandbox) -> bool {
        let pod = self.pods.get(&sandbox.namespace, &sandbox.name);
        let is_finished = pod.is_some_and(|pod| pod.uid() == sandbox.pod_uid && is_terminal(&pod));
        !sandbox.alive || (is_finished && !has_running_containers(sandbox))
    }

    /// Moves each running container to its CPUs. The next pass repeats a move that fails.
    async fn move_containers(&self, state: &mut PinningState, sandboxes: &[Sandbox]) {
        let before = std::mem::take(&mut state.applied);
        for sandbox in sandboxes.iter().filter(|sandbox| sandbox.alive) {
            for run in sandbox.containers.iter().filter(|run| is_running(run)) {
                let Some((container, _)) = parse_run_id(&run.id) else { continue };
                let cpus = state.assignments.cpus_of(&sandbox.pod_uid, container);
                let key = (sandbox.pod_uid.clone(), run.id.clone());
                if before.get(&key) == Some(&cpus) || self.move_run(sandbox, &run.id, &cpus).await {
                    state.applied.insert(key, cpus);
                }
            }
        }
    }

    async fn move_run(&self, sandbox: &Sandbox, run: &str, cpus: &CpuSet) -> bool {
        let outcome = self.runtime.set_cpuset(&sandbox.pod_uid, run, &format_cpus(cpus)).await;
        outcome
            .inspect_err(|error| tracing::warn!(%error, pod = sandbox.name, run, "failed to set the CPUs"))
            .is_ok()
    }

    fn store(&self, pods: &BTreeMap<String, PodCpus>) -> Result<(), String> {
        let json = serde_json::to_vec(pods).expect("the keys are strings");
        write_durably(&self.state_file, &json)
            .map_err(|error| format!("cannot write {}: {error}", self.state_file.display()))
    }
}

/// Without a valid file, running containers share the CPUs until they restart.
fn load(state_file: &Path) -> BTreeMap<String, PodCpus> {
    let Ok(json) = std::fs::read(state_file) else { return BTreeMap::new() };
    serde_json::from_slice(&json).unwrap_or_else(|error| {
        tracing::warn!(%error, file = %state_file.display(), "dropping unreadable CPU assignments");
        BTreeMap::new()
    })
}
