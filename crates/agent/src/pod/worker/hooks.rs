//! Runs a container's lifecycle hooks: `postStart` after its start, `preStop` before its SIGTERM. Hooks run
//! beside the pod's worker and end with it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Container, LifecycleHandler};
use xebec_runtime::{Runtime, RuntimeError};

use crate::pod::probe;

/// The run that a hook belongs to, and the pod's address.
#[derive(Clone)]
pub(super) struct HookTarget {
    pub(super) runtime: Arc<dyn Runtime>,
    pub(super) pod_uid: String,
    pub(super) run: String,
    pub(super) container: Container,
    pub(super) ip: Option<IpAddr>,
}

impl HookTarget {
    pub(super) fn post_start(&self) -> Option<LifecycleHandler> {
        self.container.lifecycle.as_ref()?.post_start.clone()
    }

    pub(super) fn pre_stop(&self) -> Option<LifecycleHandler> {
        self.container.lifecycle.as_ref()?.pre_stop.clone()
    }

    /// Runs a hook until it ends or times out.
    ///
    /// # Errors
    /// Why the hook failed, as the event shows it.
    pub(super) async fn run_hook(&self, hook: &LifecycleHandler, timeout: Duration) -> Result<(), String> {
        let call = async {
            if let Some(exec) = &hook.exec {
                return self.exec(exec.command.clone().unwrap_or_default(), timeout).await;
            }
            if let Some(action) = &hook.http_get {
                return probe::http_get(action, &self.container, self.ip).await;
            }
            if let Some(sleep) = &hook.sleep {
                tokio::time::sleep(Duration::from_secs(sleep.seconds.max(0).unsigned_abs())).await;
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
