//! The service `xebec.v1.Pods`: logs, exec, attach and port-forward, in the messages of the node
//! agent.

use std::sync::Arc;

use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_rpc::v1::{self, attach_request, exec_request, port_forward_request};
use xebec_transport::error::to_status;

use super::identity::authenticate;
use crate::open_requests::LazyAnswer;
use crate::{ApiServer, RequestContext, pod_streams};

/// The service `xebec.v1.Pods`.
#[derive(Clone)]
pub struct PodsService {
    server: Arc<ApiServer>,
}

type ResponseStream<T> = BoxStream<'static, Result<T, Status>>;

impl PodsService {
    /// Creates the service for a server that can reach the nodes.
    #[must_use]
    pub fn new(server: Arc<ApiServer>) -> Self {
        Self { server }
    }

    fn context<T>(&self, request: &Request<T>) -> Result<RequestContext, Status> {
        authenticate(&self.server, request).map_err(|error| to_status(&error))
    }
}

fn missing_start_error(method: &str) -> Status {
    to_status(&bad_request(format!("the first message of {method} must be `start`")))
}

/// The client's messages after the first. The stream ends when the client ends it or disconnects.
fn remaining_messages<T: Send + 'static, M: Send + 'static>(
    requests: Streaming<T>,
    message: impl Fn(T) -> Option<M> + Send + 'static,
) -> BoxStream<'static, M> {
    requests.filter_map(move |request| std::future::ready(request.ok().and_then(&message))).boxed()
}

/// The response to a call, with each of the agent's messages wrapped by `wrap`.
fn respond<M: 'static, R: 'static>(
    opened: Result<BoxStream<'static, Result<M, ApiError>>, ApiError>,
    wrap: fn(M) -> R,
) -> Result<Response<ResponseStream<R>>, Status> {
    let messages = opened.map_err(|error| to_status(&error))?;
    let mut response = Response::new(messages.map_ok(wrap).map_err(|error| to_status(&error)).boxed());
    response.extensions_mut().insert(LazyAnswer::Stream);
    Ok(response)
}

#[tonic::async_trait]
impl v1::pods_server::Pods for PodsService {
    type LogsStream = ResponseStream<v1::LogsResponse>;
    type ExecStream = ResponseStream<v1::ExecResponse>;
    type AttachStream = ResponseStream<v1::ExecResponse>;
    type PortForwardStream = ResponseStream<v1::PortForwardResponse>;

    async fn logs(&self, request: Request<v1::LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let ctx = self.context(&request)?;
        let logs = pod_streams::logs(&self.server, &ctx, request.into_inner()).await;
        respond(logs, |data| v1::LogsResponse { data })
    }

    async fn exec(
        &self,
        request: Request<Streaming<v1::ExecRequest>>,
    ) -> Result<Response<Self::ExecStream>, Status> {
        let ctx = self.context(&request)?;
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|first| first.message);
        let Some(exec_request::Message::Start(start)) = first else {
            return Err(missing_start_error("exec"));
        };
        let input = remaining_messages(requests, |request| request.message);
        let outputs = pod_streams::exec(&self.server, &ctx, start, input).await;
        respond(outputs, |message| v1::ExecResponse { message: Some(message) })
    }

    async fn attach(
        &self,
        request: Request<Streaming<v1::AttachRequest>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let ctx = self.context(&request)?;
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|first| first.message);
        let Some(attach_request::Message::Start(start)) = first else {
            return Err(missing_start_error("attach"));
        };
        let input = remaining_messages(requests, |request| request.message);
        let outputs = pod_streams::attach(&self.server, &ctx, start, input).await;
        respond(outputs, |message| v1::ExecResponse { message: Some(message) })
    }

    async fn probe(&self, request: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeResponse>, Status> {
        let ctx = self.context(&request)?;
        pod_streams::probe(&self.server, &ctx, request.into_inner())
            .await
            .map(Response::new)
            .map_err(|error| to_status(&error))
    }

    async fn port_forward(
        &self,
        request: Request<Streaming<v1::PortForwardRequest>>,
    ) -> Result<Response<Self::PortForwardStream>, Status> {
        let ctx = self.context(&request)?;
        let mut requests = request.into_inner();
        let first = requests.message().await?.and_then(|first| first.message);
        let Some(port_forward_request::Message::Start(start)) = first else {
            return Err(missing_start_error("port-forward"));
        };
        let input = remaining_messages(requests, |request| request.message);
        let responses = async {
            let port_forward_request::Start { namespace, pod, pod_uid, .. } = &start;
            let ports = pod_streams::forward_ports(&self.server, &ctx, namespace, pod, pod_uid).await?;
            ports.connect(start.port, input).await
        };
        respond(responses.await, |message| v1::PortForwardResponse { message: Some(message) })
    }
}
