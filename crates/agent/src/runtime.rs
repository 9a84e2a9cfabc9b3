//! Opens the node's container runtime, after importing the configured image archives.

use std::sync::Arc;

use xebec_runtime::image::ImageStore;
use xebec_runtime::{NodeRuntime, Runtime, RuntimeConfig};

use crate::config::AgentConfig;
use crate::error::AgentError;
use crate::registries::load_registries;

/// Opens the runtime, which takes over the pods that an earlier agent left running.
pub(crate) async fn open_runtime(config: &AgentConfig) -> Result<Arc<dyn Runtime>, AgentError> {
    let registries = load_registries(config.registries.clone(), config.registries_file.as_deref())?;
    import_images(config)?;
    let runtime = NodeRuntime::open(RuntimeConfig {
        data_dir: config.data_dir.clone(),
        run_dir: config.data_dir.join("run"),
        cgroup_root: format!("/xebec/{}", config.name),
        system_version: Some(env!("CARGO_PKG_VERSION").to_owned()),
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
