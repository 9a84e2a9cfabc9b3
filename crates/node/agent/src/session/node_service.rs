//! `xebec.node.v1.Node`: the calls that masters make to this agent through its tunnels. Each has its own
//! file.
//!
//! A stream ends with either of its ends or with the agent. Its buffer is bounded.

mod exec_attach;
mod log_stream;
mod network_probe;
mod port_forward;
pub(crate) mod stream_quota;

use std::sync::Arc;

use futures::stream::BoxStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_client::Cache;
use xebec_node_rpc::v1::node_server::Node;
use xebec_rpc::v1;
use xebec_runtime::{Runtime, RuntimeError, Sandbox};
use xebec_transport::error::to_status;

use self::stream_quota::StreamQuota;
use crate::clock::Clock;
use crate::container_run::{active_run, all_runs};
use crate::data_dir::DataDir;
use crate::static_uid::api_uid;

/// The number of messages in a stream's buffer.
const STREAM_BUFFER: usize = 16;

/// Serves logs, exec, attach and port-forward.
#[derive(Clone)]
pub(crate) struct NodeService {
    pub(crate) runtime: Arc<dyn Runtime>,
    /// The pods that the API has on this node. A hollow node may not watch them.
    pub(crate) pods: Option<Arc<Cache>>,
    pub(crate) data_dir: DataDir,
    pub(crate) clock: Clock,
    pub(crate) quota: StreamQuota,
    pub(crate) stop: CancellationToken,
}

impl NodeService {
    async fn sandbox(&self, pod: PodRef<'_>) -> Result<Sandbox, Status> {
        let sandboxes = self.runtime.list().await.map_err(|error| runtime_status(&error))?;
        let found = sandboxes
            .into_iter()
            .filter(|sandbox| pod.matches(sandbox, self.pods.as_deref()))
            .max_by_key(|sandbox| sandbox.alive);
        found.ok_or_else(|| invalid_argument(format!("pod {:?} has not started on this node yet", pod.name)))
    }

    /// The UID of a pod, and the ID of the current run of its container.
    async fn find_running_container(
        &self,
        pod: PodRef<'_>,
        container: &str,
    ) -> Result<(String, String), Status> {
        let sandbox = self.sandbox(pod).await?;
        let container = resolve_container(&sandbox, container)?;
        let run = active_run(Some(&sandbox), &container);
        let state = run.ok_or_else(|| invalid_argument(format!("container {container:?} is not running")))?;
        Ok((sandbox.pod_uid.clone(), state.id.clone()))
    }
}

/// The pod that a request refers to.
#[derive(Clone, Copy)]
struct PodRef<'a> {
    namespace: &'a str,
    name: &'a str,
    /// Distinguishes pods of the same name.
    uid: &'a str,
}

impl PodRef<'_> {
    fn matches(&self, sandbox: &Sandbox, pods: Option<&Cache>) -> bool {
        sandbox.namespace == self.namespace
            && sandbox.name == self.name
            && api_uid(sandbox, pods).is_some_and(|uid| uid == self.uid)
    }
}

/// Returns the named container, or the only one if no name is given.
fn resolve_container(sandbox: &Sandbox, requested: &str) -> Result<String, Status> {
    let mut names: Vec<&str> = all_runs(Some(sandbox)).map(|((name, _), _)| name).collect();
    names.sort_unstable();
    names.dedup();
    match names.as_slice() {
        _ if names.contains(&requested) => Ok(requested.to_owned()),
        [only] if requested.is_empty() => Ok((*only).to_owned()),
        [] => Err(invalid_argument("no container of the pod has started yet".to_owned())),
        _ if requested.is_empty() => Err(invalid_argument(format!("container: choose one of {names:?}"))),
        _ => Err(invalid_argument(format!("container {requested:?} has not started: the pod has {names:?}"))),
    }
}

fn invalid_argument(message: String) -> Status {
    to_status(&bad_request(message))
}

/// Converts an error of the runtime: a bad request, or an internal error.
fn runtime_status(error: &RuntimeError) -> Status {
    let reason = match error {
        RuntimeError::NoSandbox { .. } | RuntimeError::NoContainer { .. } | RuntimeError::Invalid(_) => {
            Reason::BadRequest
        }
        _ => Reason::InternalError,
    };
    to_status(&ApiError::new(reason, error.to_string()))
}

type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

#[tonic::async_trait]
impl Node for NodeService {
    type LogsStream = ResponseStream<v1::LogsResponse>;
    type ExecStream = ResponseStream<v1::ExecResponse>;
    type AttachStream = ResponseStream<v1::ExecResponse>;
    type PortForwardStream = ResponseStream<v1::PortForwardResponse>;

    async fn logs(&self, request: Request<v1::LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        self.send_logs(request.into_inner()).await.map(Response::new)
    }

    async fn exec(
        &self,
        request: Request<Streaming<v1::ExecRequest>>,
    ) -> Result<Response<Self::ExecStream>, Status> {
        self.start_exec(request.into_inner()).await.map(Response::new)
    }

    async fn attach(
        &self,
        request: Request<Streaming<v1::AttachRequest>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        self.start_attach(request.into_inner()).await.map(Response::new)
    }

    async fn probe(&self, request: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeResponse>, Status> {
        self.probe_network(request.into_inner()).await.map(Response::new)
    }

    async fn port_forward(
        &self,
        request: Request<Streaming<v1::PortForwardRequest>>,
    ) -> Result<Response<Self::PortForwardStream>, Status> {
        self.forward(request.into_inner()).await.map(Response::new)
    }
}
