//! Runs one container as a node would. A host that is itself a container may have every feature, and yet forbid that.

use std::path::Path;
use std::time::Duration;

use futures::future::BoxFuture;

use super::{HostFinding, NEEDS_REAL_ROOT, trial_folder};
use crate::image::{RegistriesConfig, system_image_name};
use crate::{
    ContainerPhase, ContainerSpec, NodeLimits, NodeRuntime, Resources, Runtime as _, RuntimeConfig,
    RuntimeError, SandboxSpec,
};

/// The name of the pod and of its container, and the tag of the image.
const NAME: &str = "check";
const MEMORY_BYTES: u64 = 256 << 20;
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs this executable with `--version`, in a folder and a cgroup of its own. A running node is not affected.
pub fn check_container(data_dir: &Path) -> BoxFuture<'_, HostFinding> {
    Box::pin(async move {
        let outcome = match trial_folder(data_dir) {
            Ok(folder) => run_in(folder.path()).await.map_err(|error| format!("{error}: {NEEDS_REAL_ROOT}")),
            Err(problem) => Err(problem),
        };
        HostFinding::new("a container", outcome)
    })
}

async fn run_in(folder: &Path) -> Result<(), RuntimeError> {
    let config = RuntimeConfig {
        data_dir: folder.to_owned(),
        run_dir: folder.join("run"),
        cgroup_root: format!("/xebec-check-{}", std::process::id()),
        limits: NodeLimits { cpu_millis: 1000, memory_bytes: 2 * MEMORY_BYTES },
        system_version: Some(NAME.to_owned()),
        registries: RegistriesConfig::default(),
    };
    let runtime = NodeRuntime::open(config).await?;
    let outcome = run_container(&runtime, &folder.join("logs")).await;
    let removed = runtime.remove_all().await;
    runtime.close().await;
    outcome.and(removed)
}

async fn run_container(runtime: &NodeRuntime, log_dir: &Path) -> Result<(), RuntimeError> {
    let sandbox = SandboxSpec {
        pod_uid: NAME.to_owned(),
        name: NAME.to_owned(),
        hostname: NAME.to_owned(),
        // A network of its own would need a route on the host.
        host_network: true,
        log_dir: log_dir.to_owned(),
        ..SandboxSpec::default()
    };
    let container = ContainerSpec {
        id: NAME.to_owned(),
        image: system_image_name(NAME),
        command: vec!["/xebec".to_owned(), "--version".to_owned()],
        resources: Resources { memory_limit_bytes: Some(MEMORY_BYTES), ..Resources::default() },
        log_path: "0.log".into(),
        ..ContainerSpec::default()
    };
    runtime.run_sandbox(sandbox).await?;
    runtime.start_container(NAME, container).await?;
    match tokio::time::timeout(EXIT_TIMEOUT, exit_code(runtime)).await {
        Ok(0) => Ok(()),
        Ok(code) => Err(RuntimeError::Invalid(format!("it ended with the code {code}"))),
        Err(_) => Err(RuntimeError::Invalid(format!("it did not end within {EXIT_TIMEOUT:?}"))),
    }
}

async fn exit_code(runtime: &NodeRuntime) -> i32 {
    let mut events = runtime.events();
    loop {
        let container = runtime.sandbox(NAME).and_then(|mut sandbox| sandbox.containers.pop());
        if let Some(ContainerPhase::Exited { code, .. }) = container.map(|it| it.phase) {
            return code;
        }
        // A missed event does no harm, because the state is read anew.
        let _ = events.recv().await;
    }
}
