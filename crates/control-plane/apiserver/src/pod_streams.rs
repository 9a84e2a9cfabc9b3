//! Pod streams for both APIs: logs, exec, attach and port-forward.
//!
//! This module authorizes the user and selects the node. The messages are those of the node agent;
//! each API converts them. Dropping the returned stream ends it on the node. A stream also ends
//! soon after its user loses the permission for it.

mod permission;
mod pod;
mod ports;
mod requests;

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::BoxStream;
use jiff::Timestamp;
use permission::{input_until, responses_until, watch_permission};
pub(crate) use pod::check_stream;
pub use ports::{PodPorts, PortResponseStream};
pub(crate) use requests::RequestStream;
use tonic::transport::Channel;
use tonic::{Response, Status, Streaming};
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::PodPhase;
use xebec_model::pod::{node_name, phase};
use xebec_node_rpc::v1::node_client::NodeClient;
use xebec_rpc::v1::{self, attach_request, exec_request, exec_response};
use xebec_shares::SharePermit;
use xebec_transport::error::from_status;

use crate::{ApiServer, Outbound, RequestContext};

/// The log of a container, in chunks.
pub type LogStream = BoxStream<'static, Result<bytes::Bytes, ApiError>>;
/// The output of a process. The exit code comes last, unless only the attachment ended.
pub type ProcessOutputStream = BoxStream<'static, Result<exec_response::Message, ApiError>>;

/// The log of a container.
///
/// # Errors
/// `Forbidden` without the permission to get `pods/log`, `BadRequest` for an unknown container.
pub async fn logs(
    server: &ApiServer,
    ctx: &RequestContext,
    mut request: v1::LogsRequest,
) -> Result<LogStream, ApiError> {
    let pod = pod::streaming_pod(server, ctx, "get", &request.namespace, &request.pod, "log").await?;
    let container = pod::container(&pod, &request.container)?;
    request.container.clone_from(&container);
    request.pod_uid = pod::uid(&pod, &request.pod_uid)?;
    if !request.since_time.is_empty() && request.since_time.parse::<Timestamp>().is_err() {
        return Err(bad_request(format!("sinceTime: {:?} is not an RFC 3339 timestamp", request.since_time)));
    }
    let slot = server.user_slots().take_stream_slot(ctx)?;
    let mut node = agent_client(server.outbound(), &pod).await?;
    let previous = request.previous;
    let chunks = match first_response(ctx, node.logs(request)).await {
        // The container exists, so the agent's only reason to refuse is a missing log.
        Err(error) if !previous && error.reason == Reason::BadRequest => {
            return Err(pod::check_started(&pod, &container).err().unwrap_or(error));
        }
        chunks => chunks?,
    };
    let lost = watch_permission(server, ctx, "get", &pod, "log");
    Ok(responses_until(lost, messages(chunks, slot, |chunk| Some(chunk.data))))
}

/// Runs a command in a container.
///
/// # Errors
/// `Forbidden` without the permission to create `pods/exec`, `BadRequest` if the container does not
/// run.
pub async fn exec(
    server: &ApiServer,
    ctx: &RequestContext,
    mut start: exec_request::Start,
    input: BoxStream<'static, exec_request::Message>,
) -> Result<ProcessOutputStream, ApiError> {
    let pod = pod::streaming_pod(server, ctx, pod::STREAM_VERB, &start.namespace, &start.pod, "exec").await?;
    let options = json!({"container": start.container, "command": start.command,
        "stdin": start.stdin, "stdout": true, "stderr": !start.tty, "tty": start.tty});
    pod::admit_stream(server, ctx, &pod, "exec", "PodExecOptions", options).await?;
    pod::check_not_completed(&pod, "exec")?;
    if start.command.is_empty() {
        return Err(bad_request("you must specify at least one command for the container"));
    }
    start.container = pod::container(&pod, &start.container)?;
    start.pod_uid = pod::uid(&pod, &start.pod_uid)?;
    let slot = server.user_slots().take_stream_slot(ctx)?;
    let mut node = agent_client(server.outbound(), &pod).await?;
    let lost = watch_permission(server, ctx, pod::STREAM_VERB, &pod, "exec");
    let message = |message| v1::ExecRequest { message: Some(message) };
    let input = input_until(&lost, input);
    let requests = RequestStream::new(exec_request::Message::Start(start), input, message);
    let responses = first_response(ctx, node.exec(requests)).await?;
    Ok(responses_until(lost, messages(responses, slot, |response| response.message)))
}

/// Attaches to the streams of a running container.
///
/// # Errors
/// As for [`exec`].
pub async fn attach(
    server: &ApiServer,
    ctx: &RequestContext,
    mut start: attach_request::Start,
    input: BoxStream<'static, attach_request::Message>,
) -> Result<ProcessOutputStream, ApiError> {
    let pod =
        pod::streaming_pod(server, ctx, pod::STREAM_VERB, &start.namespace, &start.pod, "attach").await?;
    let options = json!({"container": start.container, "stdin": start.stdin, "stdout": true, "stderr": true});
    pod::admit_stream(server, ctx, &pod, "attach", "PodAttachOptions", options).await?;
    pod::check_not_completed(&pod, "attach")?;
    start.container = pod::container(&pod, &start.container)?;
    start.pod_uid = pod::uid(&pod, &start.pod_uid)?;
    let slot = server.user_slots().take_stream_slot(ctx)?;
    let mut node = agent_client(server.outbound(), &pod).await?;
    let lost = watch_permission(server, ctx, pod::STREAM_VERB, &pod, "attach");
    let message = |message| v1::AttachRequest { message: Some(message) };
    let input = input_until(&lost, input);
    let requests = RequestStream::new(attach_request::Message::Start(start), input, message);
    let responses = first_response(ctx, node.attach(requests)).await?;
    Ok(responses_until(lost, messages(responses, slot, |response| response.message)))
}

/// Access to a pod's ports, for any number of connections. Without a uid, any pod of that name
/// matches.
///
/// # Errors
/// As for [`exec`].
pub async fn forward_ports(
    server: &ApiServer,
    ctx: &RequestContext,
    namespace: &str,
    name: &str,
    pod_uid: &str,
) -> Result<PodPorts, ApiError> {
    let pod = pod::streaming_pod(server, ctx, pod::STREAM_VERB, namespace, name, "portforward").await?;
    pod::admit_stream(server, ctx, &pod, "portforward", "PodPortForwardOptions", json!({})).await?;
    pod::uid(&pod, pod_uid)?;
    let phase = phase(&pod);
    if phase != PodPhase::Running {
        let detail = format!("unable to forward port because pod is not running. Current status={phase}");
        return Err(bad_request(detail));
    }
    let slot = server.user_slots().take_stream_slot(ctx)?;
    let node = agent_client(server.outbound(), &pod).await?;
    let lost = watch_permission(server, ctx, pod::STREAM_VERB, &pod, "portforward");
    Ok(PodPorts::new(node, ctx.clone(), &pod, lost, slot))
}

/// Resolves a name or tries an address from a pod's network. That shows no more than a command in the pod could.
///
/// # Errors
/// As for [`exec`].
pub async fn probe(
    server: &ApiServer,
    ctx: &RequestContext,
    mut request: v1::ProbeRequest,
) -> Result<v1::ProbeResponse, ApiError> {
    let pod =
        pod::streaming_pod(server, ctx, pod::STREAM_VERB, &request.namespace, &request.pod, "exec").await?;
    let options = json!({"command": ["xebec-probe", request.host, request.port.to_string()]});
    pod::admit_stream(server, ctx, &pod, "exec", "PodExecOptions", options).await?;
    request.pod_uid = pod::uid(&pod, &request.pod_uid)?;
    let _slot = server.user_slots().take_stream_slot(ctx)?;
    first_response(ctx, agent_client(server.outbound(), &pod).await?.probe(request)).await
}

/// A client for the agent of a pod's node.
async fn agent_client(outbound: &Outbound, pod: &Object) -> Result<NodeClient<Channel>, ApiError> {
    let node = node_name(pod).ok_or_else(|| {
        let name = pod.name();
        bad_request(format!("pod {name:?} has no node yet: see `xctl describe pod {name}` for why"))
    })?;
    outbound.node_client(node).await
}

/// The messages in an agent's responses. Empty responses are skipped. The stream holds the `slot`.
fn messages<R: Send + 'static, M: Send + 'static>(
    responses: Streaming<R>,
    slot: Arc<SharePermit>,
    content: fn(R) -> Option<M>,
) -> BoxStream<'static, Result<M, ApiError>> {
    let messages = responses.filter_map(move |response| {
        let _held = &slot;
        let message = response.map(content).map_err(|status| from_status(&status));
        std::future::ready(message.transpose())
    });
    messages.boxed()
}

/// The agent's response, once it has accepted the request.
async fn first_response<T>(
    ctx: &RequestContext,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, ApiError> {
    match tokio::time::timeout(ctx.timeout, call).await {
        Ok(response) => response.map(Response::into_inner).map_err(|status| from_status(&status)),
        Err(_) => {
            Err(ApiError::new(Reason::Timeout, format!("the node did not answer within {:?}", ctx.timeout)))
        }
    }
}
