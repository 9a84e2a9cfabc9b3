//! The columns of `kubectl get pods`. STATUS follows printPod in Kubernetes'
//! pkg/printers/internalversion, since scripts read it.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::container_status::{self, state};
use xebec_model::{ContainerStatus, condition, container, pod, pod_readiness_gate};

use crate::resource::Column;
use crate::strategy::cell_format::or_none;

pub(super) fn of_pod(pod: &Object, now: i64) -> Vec<Column> {
    let summary = StatusSummary::from_pod(pod);
    vec![
        Column::new("READY", format!("{}/{}", summary.ready, summary.total)),
        Column::new("STATUS", summary.reason),
        Column::new("RESTARTS", summary.restarts.to_cell(now)),
        Column::wide("IP", or_none(pod::status::POD_IP.get(pod))),
        Column::wide("NODE", or_none(pod::spec::NODE_NAME.get(pod))),
        Column::wide("NOMINATED NODE", or_none(pod::status::NOMINATED_NODE_NAME.get(pod))),
        Column::wide("READINESS GATES", readiness_gates(pod)),
    ]
}

#[derive(Default)]
struct RestartSummary {
    count: i64,
    last: String,
}

impl RestartSummary {
    fn add(&mut self, status: &ContainerStatus) {
        self.count += container_status::RESTART_COUNT.get(status);
        let finished = container_status::last_state::terminated::FINISHED_AT.text(status);
        // RFC 3339 timestamps in UTC with whole seconds sort as strings.
        if finished > self.last.as_str() {
            finished.clone_into(&mut self.last);
        }
    }

    fn to_cell(&self, now: i64) -> String {
        if self.count == 0 || self.last.is_empty() {
            return self.count.to_string();
        }
        format!("{} ({} ago)", self.count, time::age(&self.last, now))
    }
}

struct StatusSummary {
    ready: usize,
    total: usize,
    reason: String,
    restarts: RestartSummary,
}

impl StatusSummary {
    fn from_pod(pod: &Object) -> Self {
        let sidecars = pod::spec::INIT_CONTAINERS.get(pod).filter(|c| container::is_sidecar(c)).count();
        let mut summary = Self {
            ready: 0,
            total: pod::spec::CONTAINERS.get(pod).len() + sidecars,
            reason: pod_reason(pod),
            restarts: RestartSummary::default(),
        };
        let initializing = summary.add_init_containers(pod);
        if !initializing || condition::is_true(pod, "Initialized") {
            summary.restarts = sidecar_restarts(pod);
            summary.add_containers(pod);
        }
        summary.apply_deletion(pod);
        summary
    }

    /// Evaluates the init containers and returns whether one is not finished.
    fn add_init_containers(&mut self, pod: &Object) -> bool {
        let total = pod::spec::INIT_CONTAINERS.get(pod).len();
        for (index, status) in pod::status::INIT_CONTAINER_STATUSES.get(pod).enumerate() {
            self.restarts.add(status);
            let sidecar = is_sidecar_status(pod, status);
            if state::TERMINATED.is_set(status) && state::terminated::EXIT_CODE.get(status) == 0 {
                continue;
            }
            if sidecar && container_status::STARTED.get(status) {
                self.ready += usize::from(container_status::READY.get(status));
                continue;
            }
            self.reason = init_reason(status).unwrap_or_else(|| format!("Init:{index}/{total}"));
            return true;
        }
        false
    }

    fn add_containers(&mut self, pod: &Object) {
        let mut running = false;
        for status in pod::status::CONTAINER_STATUSES.get(pod).rev() {
            self.restarts.add(status);
            if let Some(waiting) = state::waiting::REASON.non_empty(status) {
                waiting.clone_into(&mut self.reason);
            } else if state::TERMINATED.is_set(status) {
                self.reason = termination_reason("", status);
            } else if container_status::READY.get(status) && state::RUNNING.is_set(status) {
                running = true;
                self.ready += 1;
            }
        }
        // Some containers have finished, but others are running, so the pod is running.
        if self.reason == "Completed" && running {
            self.reason = if pod::is_ready(pod) { "Running" } else { "NotReady" }.to_owned();
        }
    }

    fn apply_deletion(&mut self, pod: &Object) {
        if !pod.is_terminating() {
            return;
        }
        if pod::status::REASON.get(pod) == "NodeLost" {
            "Unknown".clone_into(&mut self.reason);
        } else if !pod::is_terminal(pod) {
            "Terminating".clone_into(&mut self.reason);
        }
    }
}

fn pod_reason(pod: &Object) -> String {
    if condition::REASON.get(condition::get(pod, "PodScheduled")) == "SchedulingGated" {
        return "SchedulingGated".to_owned();
    }
    pod::status::REASON.non_empty(pod).unwrap_or(pod::phase(pod).as_str()).to_owned()
}

fn init_reason(status: &ContainerStatus) -> Option<String> {
    if state::TERMINATED.is_set(status) {
        return Some(termination_reason("Init:", status));
    }
    let waiting = state::waiting::REASON.non_empty(status)?;
    (waiting != "PodInitializing").then(|| format!("Init:{waiting}"))
}

fn termination_reason(prefix: &str, status: &ContainerStatus) -> String {
    let signal = state::terminated::SIGNAL.get(status);
    match state::terminated::REASON.get(status) {
        "" if signal != 0 => format!("{prefix}Signal:{signal}"),
        "" => format!("{prefix}ExitCode:{}", state::terminated::EXIT_CODE.get(status)),
        reason => format!("{prefix}{reason}"),
    }
}

fn sidecar_restarts(pod: &Object) -> RestartSummary {
    let mut restarts = RestartSummary::default();
    let statuses = pod::status::INIT_CONTAINER_STATUSES.get(pod);
    statuses.filter(|status| is_sidecar_status(pod, status)).for_each(|status| restarts.add(status));
    restarts
}

fn is_sidecar_status(pod: &Object, status: &ContainerStatus) -> bool {
    let name = container_status::NAME.find(status);
    let mut containers = pod::spec::INIT_CONTAINERS.get(pod);
    containers.any(|it| container::NAME.find(it) == name && container::is_sidecar(it))
}

fn readiness_gates(pod: &Object) -> String {
    let gates = pod::spec::READINESS_GATES.get(pod);
    if gates.is_empty() {
        return "<none>".to_owned();
    }
    let kinds = gates.clone().filter_map(|gate| pod_readiness_gate::CONDITION_TYPE.find(gate));
    let passed = kinds.filter(|kind| condition::is_true(pod, kind)).count();
    format!("{passed}/{}", gates.len())
}
