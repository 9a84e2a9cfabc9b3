//! Runs a container's lifecycle hooks: `postStart` after its start, `preStop` before its SIGTERM. Hooks run
//! beside the pod's worker and end with it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use xebec_model::{Container, LifecycleHandler, exec_action, lifecycle_handler, sleep_action};
use xebec_runtime::{Runtime, RuntimeError};

use crate::pod::probe;

/// A hook, the run that it belongs to, and the pod's address.
pub(super) struct Hook {
    pub(super) runtime: Arc<dyn Runtime>,
    pub(super) pod_uid: String,
    pub(super) run: String,
    pub(super) container: Container,
    pub(super) handler: LifecycleHandler,
    pub(super) ip: Option<IpAddr>,
}

impl Hook {
    /// Runs the hook until it ends or times out.
    ///
    /// # Errors
    /// Why the hook failed, as the event shows it.
    pub(super) async fn execute(&self, timeout: Duration) -> Result<(), String> {
        let call = async {
            if let Some(exec) = lifecycle_handler::EXEC.find(&self.handler) {
                return self.exec(exec_action::COMMAND.get(exec).map(str::to_owned).collect(), timeout).await;
            }
            if let Some(action) = lifecycle_handler::HTTP_GET.find(&self.handler) {
                return probe::http_get(action, &self.container, self.ip).await;
            }
            if let Some(sleep) = lifecycle_handler::SLEEP.find(&self.handler) {
                let seconds = sleep_action::SECONDS.get(sleep).max(0).unsigned_abs();
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                return Ok(());
            }
            // The API accepts `tcpSocket` for old manifests, and Kubernetes fails such a hook too.
            Err("invalid handler: use exec, httpGet or sleep".to_owned())
        };
        tokio::time::timeout(timeout, call).await.map_err(|_| format!("timed out after {timeout:?}"))?
    }

    async fn exec(&self, command: Vec<String>, timeout: Duration) -> Result<(), String> {
        let command_line = command.join(" ");
        let outcome = self.runtime.exec_sync(&self.pod_uid, &self.run, command, timeout).await;
        let outcome = outcome.map_err(|error: RuntimeError| error.to_string())?;
        match outcome.exit_code {
            0 => Ok(()),
            // The output is left out: it may contain secrets.
            code => Err(format!("command {command_line:?} exited with {code}")),
        }
    }
}
