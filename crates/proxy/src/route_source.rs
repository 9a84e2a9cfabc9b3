//! Where the inputs of the routes come from: the masters, or until one answers, the copy that the last proxy
//! of this pod left.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use xebec_client::{Cache, CacheGroup, CacheSelection, Client};
use xebec_dataplane::NodeNetwork;
use xebec_dataplane::trimming::{trim_service, trim_slice};

use crate::route_inputs::RouteInputs;

/// How long a proxy waits for the masters before it serves the copy.
const MASTER_WAIT: Duration = Duration::from_secs(2);
/// The pause between two writes of the copy.
const SAVE_INTERVAL: Duration = Duration::from_secs(2);

/// The watches of Services, EndpointSlices and Nodes.
pub(crate) struct RouteSource {
    group: CacheGroup,
    services: Arc<Cache>,
    slices: Arc<Cache>,
    pub(crate) nodes: Arc<Cache<NodeNetwork>>,
    copy_path: Option<PathBuf>,
    /// The loaded copy, until all lists are complete.
    copy: Option<Arc<RouteInputs>>,
    to_save: watch::Sender<Arc<RouteInputs>>,
    _saver: Option<AbortOnDropHandle<()>>,
}

impl RouteSource {
    pub(crate) fn start(client: &Client, copy_path: Option<PathBuf>) -> Self {
        let mut group = CacheGroup::default();
        let (to_save, latest) = watch::channel(Arc::default());
        let saver = copy_path.clone().map(|path| tokio::spawn(keep_saved(path, latest)));
        Self {
            services: group.start_with(client, CacheSelection::all(("", "services")), trim_service),
            slices: group.start_with(
                client,
                CacheSelection::all(("discovery.k8s.io", "endpointslices")),
                trim_slice,
            ),
            nodes: group
                .start_with(client, CacheSelection::all(("", "nodes")), |node| NodeNetwork::from_node(&node)),
            group,
            copy_path,
            copy: None,
            to_save,
            _saver: saver.map(AbortOnDropHandle::new),
        }
    }

    /// Waits until all lists are complete or the copy is loaded. Returns `false` if `cancel` fires first.
    pub(crate) async fn ready(&mut self, cancel: &CancellationToken) -> bool {
        tokio::select! {
            is_synced = self.group.synced(cancel) => is_synced,
            Some(copy) = load_after_wait(self.copy_path.clone()) => {
                tracing::warn!("no master has answered: serving the last known Services");
                self.copy = Some(Arc::new(copy));
                true
            }
        }
    }

    /// The current inputs for the node of this name.
    pub(crate) fn inputs(&self, node_name: &str) -> Arc<RouteInputs> {
        if let Some(copy) = &self.copy {
            return copy.clone();
        }
        let own = self.nodes.get("", node_name).unwrap_or_default();
        let network = NodeNetwork {
            addresses: self.nodes.list().iter().flat_map(|node| node.addresses.iter().copied()).collect(),
            pod_range: own.pod_range,
            host_ports: own.host_ports.clone(),
        };
        let inputs =
            Arc::new(RouteInputs { services: self.services.list(), slices: self.slices.list(), network });
        self.to_save.send_replace(inputs.clone());
        inputs
    }

    /// Waits until the inputs change or `cancel` fires. Cancel safe.
    pub(crate) async fn changed(&mut self, cancel: &CancellationToken) {
        if self.copy.is_none() {
            self.group.changed(cancel).await;
        } else if self.group.synced(cancel).await {
            self.copy = None;
        } else {
            cancel.cancelled().await;
        }
    }

    pub(crate) async fn stop(self) {
        self.group.stop().await;
    }
}

async fn load_after_wait(path: Option<PathBuf>) -> Option<RouteInputs> {
    let path = path?;
    sleep(MASTER_WAIT).await;
    match spawn_blocking(move || RouteInputs::load(&path)).await.ok()? {
        Ok(inputs) => Some(inputs),
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        Err(error) => {
            tracing::warn!(%error, "cannot read the last known Services; waiting for a master");
            None
        }
    }
}

async fn keep_saved(path: PathBuf, mut latest: watch::Receiver<Arc<RouteInputs>>) {
    while latest.changed().await.is_ok() {
        let (inputs, path) = (latest.borrow_and_update().clone(), path.clone());
        if let Ok(Err(error)) = spawn_blocking(move || inputs.save(&path)).await {
            tracing::warn!(%error, "cannot save the Services: after a restart, the proxy needs a master");
        }
        sleep(SAVE_INTERVAL).await;
    }
}
