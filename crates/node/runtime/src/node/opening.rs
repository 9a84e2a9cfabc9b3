//! Opens the runtime of a node: its directories, its images, and the sandboxes that have outlived the last agent.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{NodeRuntime, RuntimeConfig, SharedState, check_file_name, connect};
use crate::RuntimeError;
use crate::blocking::run_blocking;
use crate::cgroup::{CgroupHierarchies, NodeCgroup};
use crate::image::{ImagePuller, ImageStore, private_dir};
use crate::network::PodNetwork;
use crate::pause::NodePauses;
use crate::shim::launcher::ShimLauncher;

impl NodeRuntime {
    /// Opens the directories of a node and adopts its sandboxes. Requires root.
    pub fn open(config: RuntimeConfig) -> BoxFuture<'static, Result<NodeRuntime, RuntimeError>> {
        Box::pin(Self::open_folders(config))
    }

    async fn open_folders(config: RuntimeConfig) -> Result<NodeRuntime, RuntimeError> {
        check_cgroup(&config.cgroup_root)?;
        for dir in [config.data_dir.join("pods"), config.run_dir.clone()] {
            private_dir(&dir).map_err(|error| RuntimeError::io_at("creating", &dir, error))?;
        }
        let config = RuntimeConfig {
            data_dir: absolute(&config.data_dir)?,
            run_dir: absolute(&config.run_dir)?,
            ..config
        };
        let store = ImageStore::open(&config.data_dir)?;
        if let Some(version) = config.system_version.clone() {
            let store = store.clone();
            let libraries = crate::image::loaded_libraries();
            run_blocking(move || store.add_system_image(Path::new("/proc/self/exe"), &libraries, &version))
                .await?;
        }
        let hierarchies = CgroupHierarchies::detect();
        let runtime = NodeRuntime {
            shared: Arc::new(SharedState {
                network: PodNetwork::open(&config.data_dir),
                puller: ImagePuller::new(store.clone(), config.registries.clone()),
                node_cgroup: NodeCgroup::new(&config.cgroup_root),
                launcher: ShimLauncher::new(&config.run_dir),
                pauses: NodePauses::open(hierarchies.clone(), &config.cgroup_root),
                config,
                store,
                hierarchies,
                sandboxes: Mutex::default(),
                id_ranges: Mutex::default(),
                selinux_levels: Mutex::default(),
                locks: Mutex::default(),
                warned: Mutex::default(),
                events: broadcast::channel(256).0,
                connecting: connect::attempt_limit(),
                stop: CancellationToken::new(),
                tasks: TaskTracker::new(),
            }),
        };
        runtime.apply_node_limits().await;
        runtime.adopt().await?;
        let sandboxes = Vec::from_iter(runtime.sandboxes().values().map(|entry| entry.sandbox.clone()));
        let store = runtime.shared.store.clone();
        if let Err(error) = run_blocking(move || store.record_present_users(&sandboxes)).await {
            tracing::warn!(%error, "cannot record who uses the images; their registries will be asked");
        }
        Ok(runtime)
    }
}

/// The runtime kills everything in this cgroup, so it must not be a cgroup of the host.
pub(super) fn check_cgroup(root: &str) -> Result<(), RuntimeError> {
    let parts: Vec<&str> = root.split('/').collect();
    let valid = parts.len() >= 2 && parts[0].is_empty();
    if !valid || parts[1..].iter().any(|part| check_file_name("cgroup", part).is_err()) {
        return Err(RuntimeError::Invalid(format!(
            "cgroup root {root:?} must be a path such as /xebec/node1"
        )));
    }
    Ok(())
}

fn absolute(path: &Path) -> Result<PathBuf, RuntimeError> {
    std::fs::canonicalize(path).map_err(|error| RuntimeError::io_at("resolving", path, error))
}
