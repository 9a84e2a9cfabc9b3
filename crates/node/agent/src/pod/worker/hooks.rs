//! Runs a container's lifecycle hooks: `postStart` after its start, `preStop` before its SIGTERM. Hooks run
//! beside the pod's worker and end with it.

use std::time::Duration;

use xebec_model::{Container, LifecycleHandler, exec_action, lifecycle_handler, sleep_action};

use crate::pod::probe::{self, ProbeTarget};

/// The limit for a hook that hangs. The pod's grace period also ends a `preStop` hook.
const MAX_DURATION: Duration = Duration::from_secs(3600);

/// A hook, and the run that it belongs to.
pub(super) struct LifecycleHook {
    pub(super) target: ProbeTarget,
    pub(super) container: Container,
    pub(super) handler: LifecycleHandler,
}

impl LifecycleHook {
    /// Runs the hook until it ends or times out.
    ///
    /// # Errors
    /// Why the hook failed, as the event shows it.
    pub(super) async fn execute(&self) -> Result<(), String> {
        let call = async {
            if let Some(exec) = lifecycle_handler::EXEC.find(&self.handler) {
                return self.exec(exec_action::COMMAND.get(exec).map(str::to_owned).collect()).await;
            }
            if let Some(action) = lifecycle_handler::HTTP_GET.find(&self.handler) {
                return probe::http_get(action, &self.container, self.target.ip).await;
            }
            if let Some(sleep) = lifecycle_handler::SLEEP.find(&self.handler) {
                let seconds = sleep_action::SECONDS.get(sleep).max(0).unsigned_abs();
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                return Ok(());
            }
            // The API accepts `tcpSocket` for old manifests, and Kubernetes fails such a hook too.
            Err("invalid handler: use exec, httpGet or sleep".to_owned())
        };
        let outcome = tokio::time::timeout(MAX_DURATION, call).await;
        outcome.map_err(|_| format!("timed out after {MAX_DURATION:?}"))?
    }

    async fn exec(&self, command: Vec<String>) -> Result<(), String> {
        let command_line = command.join(" ");
        let ProbeTarget { runtime, pod_uid, run, .. } = &self.target;
        let outcome = runtime.exec_sync(pod_uid, run, command, MAX_DURATION).await;
        match outcome.map_err(|error| error.to_string())?.exit_code {
            0 => Ok(()),
            // The output is left out: it may contain secrets.
            code => Err(format!("command {command_line:?} exited with {code}")),
        }
    }
}
