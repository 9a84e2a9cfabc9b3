//! Holds back a pod's first container until the rules of its policies are in the kernel.
//!
//! Pods and policies arrive by two watches, so a pod can overtake a policy that was created before it. A pod's first
//! start therefore asks a master which policies the node must have.
//!
//! A static pod must start without a master too. It then gets the rules that the node knows. While a master refuses
//! the node its policies, no pod starts.

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Client, ListParams, ListState, Reason};
use xebec_model::object::metadata;
use xebec_model::{ResourceName, network_policy};
use xebec_network_policy::{CLUSTER_POLICIES, NetworkPolicy, PodIdentity};

use super::cluster_policies::{ClusterPolicies, watch_cluster_policies};
use super::{run_blocking, table};
use crate::static_uid::is_static_uid;

/// How long a start waits for the rules. It then fails and is retried, so that the pod's status shows the cause.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a static pod waits for a master.
const STATIC_POD_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const MAX_QUEUED_REQUESTS: usize = 256;

/// Why a pod cannot start yet.
#[derive(Debug, thiserror::Error)]
#[error("the pod waits for the rules of its NetworkPolicies: {0}")]
pub(crate) struct RulesNotReady(String);

/// Asks the enforcer to answer once the table has the rules for a pod's sandbox.
pub(super) struct StartRequest {
    pub(super) namespace: String,
    pub(super) pod_uid: String,
    /// A static pod may have no mirror yet, from which the enforcer could read its labels.
    pub(super) identity: Arc<PodIdentity>,
    answer: oneshot::Sender<Result<(), RulesNotReady>>,
}

impl StartRequest {
    pub(super) fn is_awaited(&self) -> bool {
        !self.answer.is_closed()
    }

    /// Lets the pod start, unless there is a failure.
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

/// The side of the gate at which the pods' workers wait.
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
        let (policies, _) =
            Cache::start_with(client.clone(), selection, |it| NetworkPolicy::from_object(&it));
        let cluster = watch_cluster_policies(client.clone());
        let (sender, requests) = mpsc::channel(MAX_QUEUED_REQUESTS);
        let gate = Self {
            client: client.clone(),
            policies: policies.clone(),
            cluster: cluster.clone(),
            requests: sender,
        };
        (gate, GateRequests { client: client.clone(), policies, cluster, requests })
    }

    /// Waits for the rules of a pod that has a sandbox. Only a first start needs a master.
    pub(crate) async fn wait_for_rules(
        &self,
        pod: &Object,
        is_first_start: bool,
    ) -> Result<(), RulesNotReady> {
        let wait = async {
            self.check_first_lists()?;
            if is_static_uid(pod.uid()) {
                let listed = timeout(STATIC_POD_TIMEOUT, self.wait_for_policies(pod.namespace())).await;
                let knows_policies = matches!(listed, Ok(Ok(()))) || self.policies.is_synced();
                if !knows_policies && !run_blocking(table::exists).await {
                    return self.check_first_lists();
                }
            } else if is_first_start {
                self.wait_for_policies(pod.namespace()).await?;
            }
            let (answer, answered) = oneshot::channel();
            let request = StartRequest {
                namespace: pod.namespace().to_owned(),
                pod_uid: pod.uid().to_owned(),
                identity: PodIdentity::from_object(pod).into(),
                answer,
            };
            // If the enforcer has stopped, the request is dropped, and waiting for its answer fails.
            let _ = self.requests.send(request).await;
            answered
                .await
                .map_err(|_| RulesNotReady("the node has not written them; see its log".to_owned()))??;
            // A first list may have failed meanwhile.
            self.check_first_lists()
        };
        let late =
            || RulesNotReady("no master has sent the node all policies, pods and namespaces".to_owned());
        timeout(WAIT_TIMEOUT, wait).await.map_err(|_| late())?
    }

    /// Fails if a master has answered a first list of policies with an error that waiting does not cure.
    fn check_first_lists(&self) -> Result<(), RulesNotReady> {
        let state = self.policies.list_state().borrow().clone();
        if let ListState::Failed(error) = state
            && error.reason == Reason::Forbidden
            && !self.policies.is_synced()
        {
            return Err(RulesNotReady(format!("cannot list the NetworkPolicies: {error}")));
        }
        self.cluster.borrow().failure().map_or(Ok(()), |cause| Err(RulesNotReady(cause)))
    }

    async fn wait_for_policies(&self, namespace: &str) -> Result<(), RulesNotReady> {
        while !self.has_all_policies(namespace).await? {
            sleep(RETRY_INTERVAL).await;
        }
        Ok(())
    }

    /// Whether the node has received the policies of this namespace and those of the cluster.
    async fn has_all_policies(&self, namespace: &str) -> Result<bool, RulesNotReady> {
        let of_cluster = self.cluster.borrow().clone();
        let find_of_cluster =
            |name: &str| of_cluster.policies().iter().find(|policy| policy.name == name).cloned();
        let own =
            self.knows_all(network_policy::KIND.into(), namespace, |name| self.policies.get(namespace, name));
        let cluster = self.knows_all(CLUSTER_POLICIES.into(), "", find_of_cluster);
        let (knows_own, knows_cluster) = Box::pin(try_join(own, cluster)).await?;
        Ok(knows_own && knows_cluster)
    }

    /// Whether `find` returns each policy that a master lists, in the listed version or a newer one.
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
            // The kind is not installed, so there is nothing to wait for.
            Err(error) if error.reason == Reason::NotFound => Ok(true),
            Err(error) => Err(RulesNotReady(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use xebec_client::ApiError;
    use xebec_client::fake::{FakeMaster, Fault, client_for};

    use super::*;

    #[tokio::test]
    async fn a_refused_list_lets_no_pod_start_and_says_why() {
        let master = FakeMaster::start().await;
        for _ in 0..1000 {
            master.fail_next(Fault::Refuse(ApiError::new(Reason::Forbidden, "not for nodes")));
        }
        let (gate, mut enforcer) = StartGate::new(&client_for(&[&master]));
        gate.policies.list_state().wait_for(|state| *state != ListState::Pending).await.expect("it runs");
        enforcer.cluster.wait_for(ClusterPolicies::is_known).await.expect("it runs");

        for is_first_start in [true, false] {
            let waited = gate.wait_for_rules(&Object::default(), is_first_start).await;
            assert_eq!(waited.expect_err("refused").0, "cannot list the NetworkPolicies: not for nodes");
        }
        let failure = enforcer.cluster.borrow().failure();
        assert_eq!(failure.as_deref(), Some("cannot list the ClusterNetworkPolicies: not for nodes"));
        assert_eq!(gate.has_all_policies("shop").await.expect_err("refused").0, "not for nodes");
    }
}
