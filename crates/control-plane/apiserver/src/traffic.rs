//! Asks the nodes for their counts of traffic, and gives a user the part that concerns the own namespace.
//!
//! Whoever may list the pods of a namespace may see its traffic. A master keeps none of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout_at};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_model::{node, pod};
use xebec_rpc::v1::{TrafficRequest, TrafficResponse};
use xebec_traffic::{KEPT_SECONDS, TrafficReport};

use crate::resource_usage::list_fields;
use crate::{AccessRequest, ApiServer, ListOptions, RequestContext, long_work};

/// The most nodes that one request asks. Those with pods of the namespace come first.
const MAX_NODES: usize = 128;
const CONCURRENT_NODES: usize = 32;
/// How long all nodes together have.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The most bytes of the nodes' answers that one request takes in.
const MAX_REPORT_BYTES: usize = 48 << 20;

/// Access to the counts that node agents keep.
#[tonic::async_trait]
pub trait NodeTraffic: Send + Sync {
    /// The report of one node in JSON.
    ///
    /// # Errors
    /// Why the node did not answer.
    async fn traffic(&self, node: &str, request: TrafficRequest) -> Result<String, String>;
}

/// The answers of the nodes, not parsed yet.
#[derive(Default)]
struct NodeAnswers {
    by_node: BTreeMap<String, String>,
    gaps: Vec<String>,
}

/// The joined report of the nodes. It names those that are missing from it.
///
/// # Errors
/// `Forbidden` without the permission to list the pods of the namespace; `BadRequest` for an invalid time.
pub fn report<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
    agents: &'a dyn NodeTraffic,
    request: TrafficRequest,
) -> BoxFuture<'a, Result<TrafficResponse, ApiError>> {
    Box::pin(async move {
        if !(1..=KEPT_SECONDS).contains(&request.seconds) {
            let message = format!("seconds: {} must be 1 to {KEPT_SECONDS}", request.seconds);
            return Err(bad_request(message));
        }
        let namespace = request.namespace.as_str();
        let mut nodes = choose_nodes(server, ctx, namespace).await?;
        nodes.retain(|node| request.node.is_empty() || node.name == request.node);
        let answers = ask_nodes(agents, nodes, &request).await;

        let state = server.state();
        let mut verdicts = BTreeMap::new();
        let mut may_list = |resource: &str, namespace: &str| {
            let access = AccessRequest::new("list", "", resource, namespace, "");
            let key = (resource.to_owned(), namespace.to_owned());
            *verdicts
                .entry(key)
                .or_insert_with(|| server.authorizer().allows_by_role(&state, &ctx.user, &access))
        };
        let now = server.settings().clock.now().as_second().try_into().unwrap_or_default();
        let json = long_work::run(true, || {
            let mut report = answers.join(now);
            if !namespace.is_empty() {
                report.keep_only(namespace);
            }
            if !may_list(node::KIND.plural, "") {
                report.usage.retain(|series| !series.key.is_node());
            }
            report.hide_callers(|namespace| may_list(pod::KIND.plural, namespace));
            serde_json::to_string(&report)
        });
        Ok(TrafficResponse {
            json: json.map_err(|error| ApiError::new(Reason::InternalError, error.to_string()))?,
        })
    })
}

/// Checks the user's permission. Returns all nodes, those with pods of the namespace first.
async fn choose_nodes(
    server: &ApiServer,
    ctx: &RequestContext,
    namespace: &str,
) -> Result<Vec<ListedNode>, ApiError> {
    server.authorize_by_role(ctx, &AccessRequest::new("list", "", pod::KIND.plural, namespace, "")).await?;
    let internal = RequestContext::internal("traffic");
    let all = ListOptions::default();
    let listed =
        list_fields(server, &internal, node::KIND, "", &all, &[node::status::CONDITIONS.path()]).await?;
    let mut nodes = Vec::from_iter(
        listed.iter().map(|node| ListedNode { name: node.name().to_owned(), is_ready: pod::is_ready(node) }),
    );
    if nodes.len() > MAX_NODES && !namespace.is_empty() {
        let pods = list_fields(server, &internal, pod::KIND, namespace, &all, &[pod::spec::NODE_NAME.path()])
            .await?;
        let with_pods = BTreeSet::from_iter(pods.iter().filter_map(pod::node_name));
        nodes.sort_by_key(|node| !with_pods.contains(node.name.as_str()));
    }
    Ok(nodes)
}

struct ListedNode {
    name: String,
    is_ready: bool,
}

async fn ask_nodes(
    agents: &dyn NodeTraffic,
    mut nodes: Vec<ListedNode>,
    request: &TrafficRequest,
) -> NodeAnswers {
    let mut answers = NodeAnswers::default();
    if nodes.len() > MAX_NODES {
        answers.gaps.push(format!("only {MAX_NODES} of the {} nodes were asked", nodes.len()));
        nodes.truncate(MAX_NODES);
    }
    let deadline = Instant::now() + ANSWER_TIMEOUT;
    let ask = |ListedNode { name, is_ready }| async move {
        // It would most likely keep every answer waiting.
        if !is_ready {
            return Err(format!("node {name} is not ready"));
        }
        match timeout_at(deadline, agents.traffic(&name, request.clone())).await {
            Ok(answer) => answer.map(|json| (name, json)),
            Err(_) => Err(format!("node {name} did not answer in time")),
        }
    };
    let mut outcomes = futures::stream::iter(nodes).map(ask).buffer_unordered(CONCURRENT_NODES);
    let mut bytes = 0;
    while let Some(outcome) = outcomes.next().await {
        match outcome {
            Ok((name, json)) if bytes + json.len() <= MAX_REPORT_BYTES => {
                bytes += json.len();
                answers.by_node.insert(name, json);
            }
            Ok((name, _)) => answers.gaps.push(format!("the answer has no room for node {name}")),
            Err(gap) => answers.gaps.push(gap),
        }
    }
    answers
}

impl NodeAnswers {
    fn join(mut self, now: u32) -> TrafficReport {
        let mut reports = Vec::new();
        for (name, json) in self.by_node {
            match serde_json::from_str::<TrafficReport>(&json) {
                Ok(mut report) => {
                    // A node speaks only for itself.
                    report.nodes.retain(|node| node.name == name);
                    reports.push(report);
                }
                Err(error) => {
                    tracing::debug!(node = name, %error, "cannot read a report of traffic");
                    self.gaps.push(format!("the answer of node {name} is unreadable"));
                }
            }
        }
        self.gaps.sort();
        TrafficReport { gaps: self.gaps, ..TrafficReport::from_nodes(reports, now) }
    }
}
