//! Keeps a sandbox without processes until its rules are in the kernel.
//!
//! Pods and policies arrive by two watches, so a pod can overtake a policy that was created before it. A pod's first
//! start therefore asks a master which policies the node must have.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};
use xebec_api::object::Object;
use xebec_client::{Cache, CacheSelection, Client, ListParams, Reason};
use xebec_model::object::metadata;
use xebec_model::{ResourceName, network_policy};
use xebec_network_policy::{CLUSTER_POLICIES, NetworkPolicy};

use super::cluster_policies::{ClusterPolicies, watch_cluster_policies};

/// After this long, the pod says what it waits for.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const MAX_QUEUED_REQUESTS: usize = 256;

/// Why a pod cannot start yet.
#[derive(Debug, thiserror::Error)]
#[error("the pod waits for the rules of its NetworkPolicies: {0}")]
pub(crate) struct RulesNotReady(String);

/// Asks for a pass that covers a pod's sandbox.
pub(super) struct StartRequest {
    pub(super) namespace: String,
    pub(super) pod_uid: String,
    answer: oneshot::Sender<Result<(), RulesNotReady>>,
}

impl StartRequest {
    pub(super) fn is_awaited(&self) -> bool {
        !self.answer.is_closed()
    }

    pub(super) fn answer(self, failure: Option<&str>) {
        // The pod may have stopped waiting.
        let _ = self.answer.send(failure.map_or(Ok(()), |cause| Err(RulesNotReady(cause.to_owned()))));
    }
}

/// The enforcer's side of the gate.
pub(crate) struct GateRequests {
    pub(super) client: Client,
    pub(super) policies: Arc<Cache<NetworkPolicy>>,
    pub(super) cluster: watch::Receiver<ClusterPolicies>,
    pub(super) requests: mpsc::Receiver<StartRequest>,
}

/// The side of the pods' workers.
#[derive(Clone)]
pub(crate) struct StartGate {
    client: Client,
    policies: Arc<Cache<NetworkPolicy>>,
    cluster: watch::Receiver<ClusterPolicies>,
    requests: mpsc::Sender<StartRequest>,
}

impl StartGate {
    /// Starts to watch the policies.
    pub(crate) fn new(client: &Client) -> (Self, GateRequests) {
        let selection = CacheSelection::all(network_policy::KIND);
        let policies = Cache::start_with(client.clone(), selection, |it| NetworkPolicy::from_object(&it)).0;
        let cluster = watch_cluster_policies(client.clone());
        let (sender, requests) = mpsc::channel(MAX_QUEUED_REQUESTS);
        (
            Self {
                client: client.clone(),
                policies: policies.clone(),
                cluster: cluster.clone(),
                requests: sender,
            },
            GateRequests { client: client.clone(), policies, cluster, requests },
        )
    }

    /// Waits for the rules of a pod that has a sandbox. Only a first start needs a master.
    pub(crate) async fn wait_for_rules(
        &self,
        pod: &Object,
        is_first_start: bool,
    ) -> Result<(), RulesNotReady> {
        let wait = async {
            while is_first_start && !self.has_all_policies(pod.namespace()).await? {
                sleep(RETRY_INTERVAL).await;
            }
            let (answer, answered) = oneshot::channel();
            let request =
                StartRequest { namespace: pod.namespace().to_owned(), pod_uid: pod.uid().to_owned(), answer };
            // A request that nobody takes gets no answer.
            let _ = self.requests.send(request).await;
            answered
                .await
                .map_err(|_| RulesNotReady("the node has not written them; see its log".to_owned()))?
        };
        let late =
            || RulesNotReady("no master has sent the node all policies, pods and namespaces".to_owned());
        timeout(WAIT_TIMEOUT, wait).await.map_err(|_| late())?
    }

    async fn has_all_policies(&self, namespace: &str) -> Result<bool, RulesNotReady> {
        let of_cluster = self.cluster.borrow().clone();
        let find_of_cluster =
            |name: &str| of_cluster.policies().iter().find(|policy| policy.name == name).cloned();
        let own =
            self.knows_all(network_policy::KIND.into(), namespace, |name| self.policies.get(namespace, name));
        Ok(Box::pin(try_join(own, self.knows_all(CLUSTER_POLICIES.into(), "", find_of_cluster))).await?
            == (true, true))
    }

    async fn knows_all(
        &self,
        resource: ResourceName,
        namespace: &str,
        find: impl Fn(&str) -> Option<Arc<NetworkPolicy>>,
    ) -> Result<bool, RulesNotReady> {
        let names = ListParams { fields: vec![metadata::NAME.to_string()], ..ListParams::default() };
        match self.client.list(resource, namespace, &names).await {
            Ok(list) => Ok(list.items.iter().all(|policy| {
                find(policy.name()).is_some_and(|known| {
                    policy.resource_version().parse().is_ok_and(|listed: u64| known.revision >= listed)
                })
            })),
            // Masters of release 0.2.0 show a node no policies.
            Err(error) if matches!(error.reason, Reason::Forbidden | Reason::NotFound) => Ok(true),
            Err(error) => Err(RulesNotReady(error.to_string())),
        }
    }
}
