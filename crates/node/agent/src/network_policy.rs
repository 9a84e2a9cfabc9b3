//! Enforces NetworkPolicies on this node.
//!
//! ```text
//!   policies, all pods and namespaces, the node's sandboxes ─► compiler ─► nftables
//!                                   a pod's first container waits for ─────────┘
//! ```
//!
//! The table outlives the agent, and a new agent leaves it alone until its lists are complete. While the cluster has no
//! policy, there is no table, and the node watches nobody else's pods.

mod base_chains;
mod change_feed;
mod cluster_policies;
mod family_tables;
pub(crate) mod host_sockets;
mod policy_chains;
mod rule_matches;
pub(crate) mod start_gate;
pub(crate) mod table;
mod unjudged_connections;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use tokio::sync::{mpsc, watch};
use xebec_apimachinery::ip::IpFamily;
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::{namespace, pod};
use xebec_netlink::NetworkWatch;
use xebec_network_policy::{MAX_NAMESPACE_SIZE, NamespaceIdentity, NetworkPolicy, NodeRules, PodIdentity};
use xebec_runtime::{Runtime, Sandbox};

use self::change_feed::ChangeFeed;
use self::cluster_policies::ClusterPolicies;
use self::family_tables::{FamilyTables, PolicyChanges, SyncOutcome};
use self::start_gate::{GateRequests, StartRequest};
use crate::events::EventRecorder;
use crate::static_uid::{is_static_uid, mirrored_uid};

/// The pause after the kernel has refused the rules.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How soon the table is checked after a change of the host's network. Without the table, all pods are open.
const CHECK_DELAY: Duration = Duration::from_millis(10);

/// Keeps the node's policy table current.
pub(crate) struct PolicyEnforcer {
    client: Client,
    runtime: Arc<dyn Runtime>,
    own_pods: Arc<Cache>,
    events: EventRecorder,
    policies: Arc<Cache<NetworkPolicy>>,
    cluster: watch::Receiver<ClusterPolicies>,
    requests: mpsc::Receiver<StartRequest>,
    waiting: Vec<StartRequest>,
    /// The node's sandboxes by pod UID. They are kept so that a pod that is deleted by force keeps its labels while it runs.
    sandboxes: BTreeMap<String, LocalSandbox>,
    /// The UIDs of the pods whose current problem is already reported, so that each gets one event.
    warned: BTreeSet<String>,
    /// Whether the tables are absent because the cluster had no policy.
    are_tables_removed: bool,
}

/// What the policies need to know about a sandbox of this node.
struct LocalSandbox {
    addresses: Vec<IpAddr>,
    identity: Arc<PodIdentity>,
}

impl PolicyEnforcer {
    pub(crate) fn new(
        gate: GateRequests,
        runtime: Arc<dyn Runtime>,
        own_pods: Arc<Cache>,
        events: EventRecorder,
    ) -> Self {
        let GateRequests { client, policies, cluster, requests } = gate;
        Self {
            client,
            runtime,
            own_pods,
            events,
            policies,
            cluster,
            requests,
            waiting: Vec::new(),
            sandboxes: BTreeMap::new(),
            warned: BTreeSet::new(),
            are_tables_removed: false,
        }
    }

    /// Enforces the policies whenever the cluster has any, and tells `has_policies` whether it has. Never returns.
    pub(crate) async fn run(mut self, has_policies: watch::Sender<Option<bool>>) {
        self.wait_for_cluster_policies().await;
        loop {
            self.wait_for_a_policy(&has_policies).await;
            has_policies.send_replace(Some(true));
            let pods = CacheSelection { fields: PodIdentity::fields(), ..CacheSelection::all(pod::KIND) };
            let (pods, _) = Cache::start_with(self.client.clone(), pods, |it| PodIdentity::from_object(&it));
            let namespaces = CacheSelection {
                fields: NamespaceIdentity::fields(),
                ..CacheSelection::all(namespace::KIND)
            };
            let (namespaces, _) =
                Cache::start_with(self.client.clone(), namespaces, |it| NamespaceIdentity::from_object(&it));
            tokio::join!(pods.synced(), namespaces.synced(), self.own_pods.synced(), self.policies.synced());
            while self.has_policies() {
                // After a panic, the table stays until a new compiler replaces it.
                if AssertUnwindSafe(self.follow_changes(&pods, &namespaces)).catch_unwind().await.is_err() {
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }

    /// If they cannot be listed, the NetworkPolicies are enforced alone, unless that would remove rules that are in force.
    async fn wait_for_cluster_policies(&mut self) {
        drop(self.cluster.wait_for(ClusterPolicies::is_known).await);
        loop {
            let Some(failure) = self.cluster.borrow().failure() else { return };
            if !run_blocking(table::has_cluster_rules).await {
                return;
            }
            for pod in self.own_pods.list() {
                if self.warned.insert(pod.uid().to_owned()) {
                    let message = format!("the node keeps its earlier rules: {failure}");
                    self.events.warning(&pod, "", "NetworkPolicyFailed", message);
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn has_policies(&self) -> bool {
        !self.policies.is_empty() || !self.cluster.borrow().policies().is_empty()
    }

    /// Returns once the cluster has a policy. Until then, it removes the tables and lets all pods start.
    async fn wait_for_a_policy(&mut self, has_policies: &watch::Sender<Option<bool>>) {
        let mut changes = self.policies.changes();
        loop {
            let is_synced = self.policies.is_synced();
            if self.has_policies() {
                return;
            }
            if is_synced {
                has_policies.send_replace(Some(false));
            }
            if is_synced && !self.are_tables_removed {
                match run_blocking(|| IpFamily::BOTH.into_iter().try_for_each(table::remove)).await {
                    Ok(()) => self.are_tables_removed = true,
                    Err(error) => tracing::error!(%error, "cannot remove the policy table"),
                }
            }
            self.waiting.drain(..).for_each(|request| request.answer(None));
            tokio::select! {
                _ = changes.recv() => {}
                true = self.policies.synced(), if !is_synced => {}
                Ok(()) = self.cluster.changed() => {}
                Some(request) = self.requests.recv(), if is_synced => self.waiting.push(request),
                () = tokio::time::sleep(RETRY_INTERVAL), if is_synced && !self.are_tables_removed => {}
            }
        }
    }

    /// Writes the whole table, and then updates it in one pass for each batch of changes. Returns when no policy is left, or
    /// when the table must be rebuilt: a change was missed, or a pod has an IP family without a table.
    async fn follow_changes(&mut self, pods: &Cache<PodIdentity>, namespaces: &Cache<NamespaceIdentity>) {
        let is_known = |namespace: &str| namespaces.get("", namespace).is_some();
        let mut pods = ChangeFeed::new(pods);
        let mut namespaces = ChangeFeed::new(namespaces);
        let mut policies = ChangeFeed::new(&self.policies);
        let mut host = NetworkWatch::start().with_settle_time(CHECK_DELAY);
        let mut last_tables = None;
        let mut must_check = false;
        while self.has_policies() {
            // Requests are taken before changes, so that the pass covers all that was known when a request was made.
            self.waiting.extend(std::iter::from_fn(|| self.requests.try_recv().ok()));
            // A pod whose namespace has not arrived waits for a later pass, because no namespace selector matches it yet.
            // That of a static pod need not exist.
            let postponed: Vec<_> = self
                .waiting
                .extract_if(.., |request| !is_known(&request.namespace) && !is_static_uid(&request.pod_uid))
                .filter(StartRequest::is_awaited)
                .collect();
            let mut own_changes = self.own_pods.changes();
            let mut runtime_events = self.runtime.events();
            let local_pods = self.local_pods().await;
            let Some(new_pods) = pods.take() else { return };
            let Some(new_namespaces) = namespaces.take() else { return };
            let Some(new_policies) = policies.take() else { return };
            let changes = PolicyChanges {
                namespaces: new_namespaces,
                pods: new_pods,
                policies: new_policies,
                cluster: self.cluster.borrow_and_update().clone(),
                local_pods,
            };
            let are_expected = !std::mem::take(&mut self.are_tables_removed);
            let mut tables =
                last_tables.take().unwrap_or_else(|| FamilyTables::for_pods(&changes, are_expected));
            if !tables.cover(&changes) {
                return;
            }
            let (SyncOutcome { rules, failure }, tables) =
                run_blocking(move || (tables.sync(&changes, must_check), tables)).await;
            let failure = failure.map(|error| error.to_string());
            let tables = last_tables.insert(tables);
            must_check = false;
            self.report(&rules, failure.as_deref());
            self.waiting = postponed;
            if failure.is_some() {
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            tokio::select! {
                () = pods.changed() => {}
                () = namespaces.changed() => {}
                () = policies.changed() => {}
                Ok(()) = self.cluster.changed() => {}
                _ = own_changes.recv() => {}
                _ = runtime_events.recv() => {}
                () = tables.wait_for_damage(&mut host) => must_check = true,
                Some(request) = self.requests.recv() => self.waiting.push(request),
                // These two start the next pass at once if a namespace has arrived, or the last policy has gone, during this one.
                () = async {}, if self.waiting.iter().any(|request| is_known(&request.namespace)) => {}
                () = async {}, if !self.has_policies() => {}
            }
        }
    }

    /// The pods that have a sandbox on this node, by address.
    async fn local_pods(&mut self) -> BTreeMap<IpAddr, Arc<PodIdentity>> {
        // If the runtime fails, the last list stays in force, and pods that it lacks do not start.
        if let Ok(sandboxes) = self.runtime.list().await {
            let mut current = BTreeMap::new();
            for sandbox in sandboxes.into_iter().filter(|it| !it.stopped && !it.ips.is_empty()) {
                let identity = self.identify(&sandbox);
                current.insert(sandbox.pod_uid, LocalSandbox { addresses: sandbox.ips, identity });
            }
            self.sandboxes = current;
        }
        let mut by_address = BTreeMap::new();
        for LocalSandbox { addresses, identity } in self.sandboxes.values() {
            by_address.extend(addresses.iter().map(|address| (*address, identity.clone())));
        }
        by_address
    }

    /// The identity of a sandbox's pod: that in the API or in its request to start, or else the last known one, or else one without labels.
    fn identify(&self, sandbox: &Sandbox) -> Arc<PodIdentity> {
        if let Some(pod) = self.own_pods.get(&sandbox.namespace, &sandbox.name)
            && mirrored_uid(&pod).unwrap_or(pod.uid()) == sandbox.pod_uid
        {
            return PodIdentity::from_object(&pod).into();
        }
        if let Some(request) = self.waiting.iter().find(|request| request.pod_uid == sandbox.pod_uid) {
            return request.identity.clone();
        }
        match self.sandboxes.get(&sandbox.pod_uid) {
            Some(known) => known.identity.clone(),
            None => PodIdentity::from_name(&sandbox.namespace, &sandbox.name).into(),
        }
    }

    /// Answers the pods that wait, and warns those whose policies are not all in force.
    fn report(&mut self, rules: &[Arc<NodeRules>], failure: Option<&str>) {
        let rules_of = |namespace: &str| rules.iter().find_map(|rules| rules.namespaces.get(namespace));
        let has_cluster_policies = rules.iter().any(|rules| !rules.cluster_policies.is_empty());
        if let Some(error) = failure {
            tracing::error!(error, "cannot enforce the NetworkPolicies; retrying");
        }
        // A failure concerns only the namespaces to which a policy applies.
        let failure_in = |namespace: &str| {
            if has_cluster_policies || rules_of(namespace).is_some() { failure } else { None }
        };
        for request in self.waiting.drain(..) {
            // A request whose sandbox the pass has not seen is dropped, which fails that start.
            if self.sandboxes.contains_key(&request.pod_uid) {
                let failure = failure_in(&request.namespace);
                request.answer(failure);
            }
        }
        let warned = std::mem::take(&mut self.warned);
        for pod in self.own_pods.list() {
            let message = if let Some(error) = failure_in(pod.namespace()) {
                format!("the node cannot update the rules of NetworkPolicies: {error}")
            } else if let Some(name) = rules_of(pod.namespace()).and_then(|it| it.first_omitted.as_ref()) {
                format!(
                    "NetworkPolicy {name:?} and those after it allow nothing, because the namespace's policies exceed \
                     {MAX_NAMESPACE_SIZE} entries on this node: use fewer selectors, ranges and ports"
                )
            } else if let Some(policy) = rules.iter().find_map(|rules| rules.unclear_policy_for(&pod)) {
                format!("{policy} has a part that nodes cannot match, such as domainNames: remove it")
            } else {
                continue;
            };
            self.warned.insert(pod.uid().to_owned());
            if !warned.contains(pod.uid()) {
                self.events.warning(&pod, "", "NetworkPolicyFailed", message);
            }
        }
    }
}

async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The task was canceled, which happens only while the agent stops.
        Err(_) => std::future::pending().await,
    }
}
