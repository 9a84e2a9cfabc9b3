//! Opens the node's container runtime, after checking the host and importing the configured image archives.

use std::sync::Arc;

use xebec_runtime::image::ImageStore;
use xebec_runtime::{NodeCgroup, NodeLimits, NodeRuntime, Runtime, RuntimeConfig, check_overlay_support};

use crate::config::AgentConfig;
use crate::data_dir::DataDir;
use crate::error::AgentError;
use crate::logs::kubelet_layout::{HOST_LOGS, KubeletLogLayout};
use crate::node::capacity::CapacityReader;
use crate::node::host_resources::HostMonitor;
use crate::registries::load_registries;

/// The cgroup that contains those of all nodes on a host.
pub(crate) const CGROUP_PARENT: &str = "/xebec";
/// The folder of the shims, within the data folder.
pub(crate) const RUN_DIR: &str = "run";

fn node_cgroup(config: &AgentConfig) -> String {
    format!("{CGROUP_PARENT}/{}", config.name)
}

/// Checks that this host can run pods as configured, and returns their common limits.
pub(crate) fn check_host(config: &AgentConfig) -> Result<NodeLimits, AgentError> {
    check_overlay_support(&config.data_dir)?;
    config.image_credential_provider.iter().try_for_each(|paths| paths.check())?;
    xebec_runtime::check_mount_calls()?;
    for problem in xebec_runtime::check_cgroups().into_iter().filter_map(|finding| finding.problem) {
        tracing::warn!("{problem}");
    }
    CapacityReader::new(config, &HostMonitor::for_data_dir(&config.data_dir)).node_limits()
}

/// Measures this host. With reserved memory, the pods can run short before the host does.
pub(crate) fn monitor_host(config: &AgentConfig, limits: NodeLimits) -> HostMonitor {
    let mut host = HostMonitor::for_data_dir(&config.data_dir);
    let pods = NodeCgroup::new(&node_cgroup(config));
    host.cpuset = pods.cpuset().map(Arc::from);
    if !config.system_reserved.has_memory() {
        return host;
    }
    host.with_memory_limit(limits.memory_bytes, move || pods.working_set_bytes())
}

/// Opens the runtime, which takes over the pods that an earlier agent left running.
pub(crate) async fn open_runtime(
    config: &AgentConfig,
    limits: NodeLimits,
) -> Result<Arc<dyn Runtime>, AgentError> {
    let registries = load_registries(config.registries.clone(), config.registries_file.as_deref())?;
    import_images(config)?;
    if let Err(error) = KubeletLogLayout::new(&DataDir::new(&config.data_dir)).mount(HOST_LOGS.as_ref()) {
        tracing::warn!(%error, "cannot mount the logs in {HOST_LOGS}, so log shippers will find none");
    }
    let runtime = NodeRuntime::open(RuntimeConfig {
        data_dir: config.data_dir.clone(),
        run_dir: config.data_dir.join(RUN_DIR),
        cgroup_root: node_cgroup(config),
        limits,
        system_version: Some(xebec_model::well_known::SYSTEM_IMAGE_TAG.to_owned()),
        registries,
    });
    Ok(Arc::new(runtime.await?))
}

fn import_images(config: &AgentConfig) -> Result<(), AgentError> {
    let Some(dir) = &config.images_dir else { return Ok(()) };
    let store = ImageStore::open(&config.data_dir)?;
    for (path, outcome) in store.import_dir(dir) {
        match outcome {
            Ok(names) => tracing::info!(path = %path.display(), ?names, "imported image archive"),
            // A broken archive must not stop the node.
            Err(error) => tracing::warn!(path = %path.display(), %error, "failed to import image archive"),
        }
    }
    Ok(())
}
