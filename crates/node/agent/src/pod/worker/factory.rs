//! Creates pod workers, so that the supervisor need not know what a worker depends on.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tracing::Instrument as _;
use xebec_client::{Cache, Client};
use xebec_model::pod;
use xebec_runtime::Runtime;
use xebec_shares::SharedLimit;

use super::tasks::PodTasks;
use super::{PodWorker, pod_span};
use crate::clock::Clock;
use crate::data_dir::DataDir;
use crate::events::EventRecorder;
use crate::network_policy::start_gate::StartGate;
use crate::node::addresses::NodeAddresses;
use crate::node::drain_order::DrainOrder;
use crate::node::pressure::NodePressure;
use crate::node::start_permit::StartPermit;
use crate::pod::counters::PodCounters;
use crate::pod::images::credential_providers::CredentialProviders;
use crate::pod::machine::history::PodHistory;
use crate::pod::model::{DesiredPod, WorkerMessage};
use crate::pod::references::config_sources::SourceCache;
use crate::pod::resize::PodSizing;
use crate::pod::resize::allocator::RequestAllocator;
use crate::pod::runtime_spec::container::ContainerSpecBuilder;
use crate::pod::runtime_spec::sandbox::SandboxSpecBuilder;
use crate::pod::status::last_reported::LastReportedStatus;
use crate::pod::status::reporter::StatusReporter;
use crate::pod::volumes::VolumeStore;

/// Gives each new worker its own handles to the API, the runtime and the volumes.
#[derive(Clone)]
pub(crate) struct WorkerFactory {
    pub(crate) node_addresses: NodeAddresses,
    pub(crate) data_dir: DataDir,
    pub(crate) client: Client,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) pull_slots: SharedLimit,
    pub(crate) credential_providers: Arc<CredentialProviders>,
    pub(crate) counters: Arc<PodCounters>,
    pub(crate) clock: Clock,
    pub(crate) events: EventRecorder,
    pub(crate) pods: Arc<Cache>,
    pub(crate) services: Arc<Cache>,
    pub(crate) pressure: watch::Receiver<NodePressure>,
    pub(crate) drain_orders: watch::Receiver<Option<DrainOrder>>,
    pub(crate) permits: watch::Receiver<StartPermit>,
    pub(crate) policy_gate: Option<StartGate>,
    pub(crate) sources: Arc<SourceCache>,
    pub(crate) volumes: Arc<VolumeStore>,
    pub(crate) sandbox_specs: Arc<SandboxSpecBuilder>,
    pub(crate) container_specs: Arc<ContainerSpecBuilder>,
    pub(crate) allocator: Arc<RequestAllocator>,
}

impl WorkerFactory {
    /// Creates the worker of a pod, and starts the task that refreshes its volumes.
    pub(crate) fn create(
        &self,
        uid: String,
        desired: watch::Receiver<DesiredPod>,
        messages: mpsc::Sender<WorkerMessage>,
        reporter: StatusReporter,
    ) -> PodWorker {
        let span = pod_span(&uid, &desired.borrow());
        let refresher = self.volumes.clone().keep_updated(desired.clone(), messages.clone());
        let is_new = desired.borrow().object().is_some_and(|it| !pod::status::START_TIME.is_set(it));
        PodWorker {
            pending_since: is_new.then(Instant::now),
            node: self.clone(),
            uid,
            desired,
            stored: None,
            recorded: None,
            fault: None,
            history: PodHistory::default(),
            sizing: PodSizing::default(),
            tasks: PodTasks::new(messages, tokio::spawn(refresher.instrument(span))),
            reporter,
            last_reported: LastReportedStatus::default(),
            recorded_backoffs: BTreeMap::new(),
        }
    }
}
