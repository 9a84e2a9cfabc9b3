//! The current usage of nodes and pods, requested from the node agents, for `xebec.v1.Metrics` and
//! `metrics.k8s.io`.
//!
//! All nodes are asked concurrently, and a node that does not answer does not affect the others.
//! Each node takes one measurement at a time; concurrent and immediately following requests share
//! it.

pub(crate) mod usage_lists;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::{Instant, timeout};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::pod::{is_terminal, node_name};
use xebec_model::{BuiltInKind, node, pod};
use xebec_node_rpc::v1::UsageResponse;
use xebec_rpc::v1::{PodMetricsResponse, node_metrics_response, pod_metrics_response};

use crate::selection::projection::FieldProjection;
use crate::{ApiServer, ListOptions, RequestContext, Target, long_work};

/// The timeout for one node, including one second for the measurement.
const NODE_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a measurement is reused.
const CACHE_LIFETIME: Duration = Duration::from_secs(1);

/// Access to the usage that node agents measure.
#[tonic::async_trait]
pub trait NodeUsage: Send + Sync {
    /// The usage of a node and, unless `node_only`, of its containers.
    ///
    /// # Errors
    /// Why the node did not answer.
    async fn usage(&self, node: &str, node_only: bool) -> Result<UsageResponse, String>;
}

type UsageResult = Result<Arc<UsageResponse>, String>;
/// The last answer of a node and its time. Locked while the node is queried.
type CachedUsage = Option<(Instant, UsageResult)>;

/// The last answers, by node name and `node_only`.
#[derive(Default)]
pub(crate) struct UsageCache(Mutex<UsageSlots>);

type UsageSlots = HashMap<(String, bool), Arc<tokio::sync::Mutex<CachedUsage>>>;

impl UsageCache {
    async fn nodes_usage(&self, agents: &dyn NodeUsage, nodes: &[&str], node_only: bool) -> Vec<UsageResult> {
        // Slots that a request is waiting for are kept.
        self.slots()
            .retain(|_, slot| Arc::get_mut(slot).is_none_or(|last| cached_result(last.get_mut()).is_some()));
        join_all(nodes.iter().map(|node| self.node_usage(agents, node, node_only))).await
    }

    async fn node_usage(&self, agents: &dyn NodeUsage, node: &str, node_only: bool) -> UsageResult {
        let slot = self.slots().entry((node.to_owned(), node_only)).or_default().clone();
        let mut last = slot.lock().await;
        if let Some(result) = cached_result(&last) {
            return result.clone();
        }
        let result = match timeout(NODE_TIMEOUT, agents.usage(node, node_only)).await {
            Ok(result) => result.map(Arc::new),
            Err(_) => Err(format!("node {node}: no answer within {NODE_TIMEOUT:?}")),
        };
        *last = Some((Instant::now(), result.clone()));
        result
    }

    fn slots(&self) -> MutexGuard<'_, UsageSlots> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn cached_result(last: &CachedUsage) -> Option<&UsageResult> {
    last.as_ref().filter(|(at, _)| at.elapsed() < CACHE_LIFETIME).map(|(_, result)| result)
}

/// The usage of one node, or of all nodes for `""`, sorted by name.
///
/// # Errors
/// `Forbidden` without the permission to list nodes, `NotFound` for an unknown node.
pub fn node_metrics<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    agents: &'a dyn NodeUsage,
    name: &'a str,
    label_selector: &'a str,
) -> BoxFuture<'a, Result<Vec<node_metrics_response::Node>, ApiError>> {
    Box::pin(async move {
        let nodes = measured(server, ctx, node::KIND, "", name, label_selector).await?;
        let names: Vec<&str> = nodes.iter().map(Object::name).collect();
        let results = server.usage_cache().nodes_usage(agents, &names, true).await;
        let reported = names.into_iter().zip(results).map(|(name, result)| {
            let (usage, error) = match result {
                Ok(result) => (result.node, String::new()),
                Err(detail) => (None, detail),
            };
            node_metrics_response::Node { name: name.to_owned(), usage, error }
        });
        Ok(reported.collect())
    })
}

/// The usage of the containers of running pods, sorted by namespace and name, and the nodes that
/// did not answer. `""` selects all namespaces, or all pods.
///
/// # Errors
/// `Forbidden` without the permission to list pods, `NotFound` for an unknown pod.
pub fn pod_metrics<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    agents: &'a dyn NodeUsage,
    namespace: &'a str,
    name: &'a str,
    label_selector: &'a str,
) -> BoxFuture<'a, Result<PodMetricsResponse, ApiError>> {
    Box::pin(async move {
        let pods = measured(server, ctx, pod::KIND, namespace, name, label_selector).await?;
        let running = pods.iter().filter(|pod| !is_terminal(pod));
        let mut nodes: Vec<&str> = running.clone().filter_map(node_name).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let results = server.usage_cache().nodes_usage(agents, &nodes, false).await;
        let mut errors = Vec::new();
        // The node is part of the key: an older pod of the same name may have run on another node.
        let mut used: BTreeMap<(&str, &str, &str), Vec<pod_metrics_response::Container>> = BTreeMap::new();
        for (&node, result) in nodes.iter().zip(&results) {
            match result {
                Ok(result) => {
                    for it in &result.containers {
                        let name = it.container.clone();
                        let usage = it.usage;
                        let containers =
                            used.entry((node, it.namespace.as_str(), it.pod.as_str())).or_default();
                        containers.push(pod_metrics_response::Container { name, usage });
                    }
                }
                Err(detail) => errors.push(detail.clone()),
            }
        }
        let measured = running.filter_map(|pod| {
            let containers = used.remove(&(node_name(pod)?, pod.namespace(), pod.name()))?;
            let namespace = pod.namespace().to_owned();
            let name = pod.name().to_owned();
            Some(pod_metrics_response::Pod { namespace, name, containers })
        });
        Ok(PodMetricsResponse { pods: measured.collect(), errors })
    })
}

/// The requested objects, after the permission check. Beside their names they have only a pod's node and phase.
async fn measured(
    server: &ApiServer,
    ctx: &RequestContext,
    kind: BuiltInKind,
    namespace: &str,
    name: &str,
    label_selector: &str,
) -> Result<Vec<Object>, ApiError> {
    let field_selector = if name.is_empty() { String::new() } else { format!("metadata.name={name}") };
    let options =
        ListOptions { label_selector: label_selector.to_owned(), field_selector, ..ListOptions::default() };
    let paths = [pod::spec::NODE_NAME.path(), pod::status::PHASE.path()];
    let found = list_fields(server, ctx, kind, namespace, &options, &paths).await?;
    if found.is_empty() && !name.is_empty() {
        return Err(ApiError::not_found("", kind.plural, name));
    }
    Ok(found)
}

/// Lists objects, after the permission check. Beside their names they have only the fields at `paths`.
pub(crate) async fn list_fields(
    server: &ApiServer,
    ctx: &RequestContext,
    kind: BuiltInKind,
    namespace: &str,
    options: &ListOptions,
    paths: &[&[&str]],
) -> Result<Vec<Object>, ApiError> {
    let row = resource_table::stored_kind(kind);
    let found = server.list_stored(ctx, &Target::collection(row, namespace), options).await?.items;
    let fields = FieldProjection::from_paths(paths);
    long_work::run(found.len() > 1, || found.iter().map(|entry| fields.decode(entry)).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use xebec_json::json;
    use xebec_node_rpc::v1::usage_response;
    use xebec_rpc::v1::Usage;

    use super::*;
    use crate::fake::FakeApiServer;

    /// `n1` answers, `n3` answers with pods of other nodes, and all other nodes fail.
    struct FakeAgents;

    #[tonic::async_trait]
    impl NodeUsage for FakeAgents {
        async fn usage(&self, node: &str, node_only: bool) -> Result<UsageResponse, String> {
            if !matches!(node, "n1" | "n3") {
                return Err(format!("node {node} is unreachable"));
            }
            let usage = Some(Usage { cpu_nanocores: 7, memory_working_set_bytes: 9 });
            let container_usage = |pod: &str, container: &str| usage_response::Container {
                namespace: "default".to_owned(),
                pod: pod.to_owned(),
                container: container.to_owned(),
                usage,
            };
            let all =
                vec![container_usage("web", "a"), container_usage("web", "b"), container_usage("gone", "c")];
            Ok(UsageResponse { node: usage, containers: if node_only { Vec::new() } else { all } })
        }
    }

    #[tokio::test]
    async fn usage_and_failed_nodes_are_reported() {
        let server = FakeApiServer::new().await.server;
        let admin = RequestContext::internal("test");
        let make = async |object: xebec_json::Value| {
            let object = Object::from_json(object.to_string().as_bytes()).expect("an object");
            let target = Target::from_object(&object).expect("a kind");
            let target = Target::collection(&target.row, object.namespace());
            server.create(&admin, &target, object).await.expect("created");
        };
        for name in ["n1", "n2"] {
            make(json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}})).await;
        }
        for (name, node) in [("web", "n1"), ("db", "n2"), ("other", "n3")] {
            make(
                json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
                "spec": {"nodeName": node, "containers": [{"name": "a", "image": "x"}]}}),
            )
            .await;
        }
        let nodes = node_metrics(&server, &admin, &FakeAgents, "", "").await.expect("measured");
        let output: Vec<(&str, bool, &str)> = nodes
            .iter()
            .map(|node| (node.name.as_str(), node.usage.is_some(), node.error.as_str()))
            .collect();
        assert_eq!(output, [("n1", true, ""), ("n2", false, "node n2 is unreachable")]);
        let PodMetricsResponse { pods, errors } =
            pod_metrics(&server, &admin, &FakeAgents, "", "", "").await.expect("measured");
        let output: Vec<(&str, usize)> =
            pods.iter().map(|pod| (pod.name.as_str(), pod.containers.len())).collect();
        assert_eq!((output, errors), (vec![("web", 2)], vec!["node n2 is unreachable".to_owned()]));
        let missing =
            pod_metrics(&server, &admin, &FakeAgents, "default", "none", "").await.expect_err("not there");
        assert_eq!(missing.to_string(), "pods \"none\" not found");
    }

    /// Takes a second for each measurement, as agents do, and counts the calls.
    #[derive(Default)]
    struct CountingAgents(AtomicUsize);

    #[tonic::async_trait]
    impl NodeUsage for CountingAgents {
        async fn usage(&self, _node: &str, _node_only: bool) -> Result<UsageResponse, String> {
            self.0.fetch_add(1, Ordering::Relaxed);
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(UsageResponse::default())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_requests_share_a_measurement() {
        let agents = CountingAgents::default();
        let usage_cache = UsageCache::default();
        let measure = async |node: &str| usage_cache.nodes_usage(&agents, &[node], true).await;
        let measured = || agents.0.swap(0, Ordering::Relaxed);
        timeout(Duration::from_millis(10), measure("n1")).await.expect_err("the first caller times out");
        assert_eq!(measured(), 1);
        let results = join_all((0..100).map(|_| measure("n1"))).await;
        assert!(results.iter().flatten().all(Result::is_ok));
        measure("n1").await;
        assert_eq!(measured(), 1);
        tokio::time::advance(CACHE_LIFETIME).await;
        measure("n2").await;
        assert_eq!((measured(), usage_cache.slots().len()), (1, 1), "expired entries are removed");
    }
}
