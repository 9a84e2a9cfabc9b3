//! Executes one attempt of a probe of any kind.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpSocket, TcpStream};
use xebec_messages::probe::{NO_ANSWER, NO_SUCH_PORT};
use xebec_model::field::IntOrString;
use xebec_model::{
    Container, ExecAction, HttpGetAction, Probe, container, container_port, exec_action, grpc_action,
    http_get_action, probe,
};
use xebec_runtime::{Runtime, RuntimeError};

use super::success::ProbeSuccess;
use super::{grpc, http};
use crate::pod::counters::PodCounters;

/// The run that a probe or a hook acts on, and the address of its pod.
#[derive(Clone)]
pub(crate) struct ProbeTarget {
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) pod_uid: String,
    pub(crate) run: String,
    pub(crate) ip: Option<IpAddr>,
    pub(crate) counters: Arc<PodCounters>,
}

/// Why an attempt did not pass, as the event shows it.
#[derive(Debug, thiserror::Error)]
pub(super) enum ProbeError {
    #[error("{0}")]
    Failed(String),
    /// The node could not run the probe, which says nothing about the container.
    #[error("{0}")]
    NotRun(String),
}

/// Probes once, within the probe's timeout.
pub(super) async fn try_once(
    target: &ProbeTarget,
    container: &Container,
    probe: &Probe,
) -> Result<ProbeSuccess, ProbeError> {
    let timeout = seconds(probe::TIMEOUT_SECONDS.find(probe), 1).max(Duration::from_secs(1));
    if let Some(action) = probe::EXEC.find(probe) {
        return exec(target, action, timeout).await;
    }
    let outcome = tokio::time::timeout(timeout, probe_network(target, container, probe)).await;
    let outcome = outcome.map_err(|_| ProbeError::Failed(format!("{NO_ANSWER} {timeout:?}")))?;
    outcome.map_err(|message| match TcpSocket::new_v4() {
        Ok(_) => ProbeError::Failed(message),
        Err(error) => ProbeError::NotRun(format!("the agent cannot open a socket: {error}")),
    })
}

async fn probe_network(
    target: &ProbeTarget,
    container: &Container,
    probe: &Probe,
) -> Result<ProbeSuccess, String> {
    if let Some(action) = probe::HTTP_GET.find(probe) {
        let host = resolve_host(http_get_action::HOST.non_empty(action), target.ip)?;
        return http::probe_http(action, &host, resolve_port(container, http_get_action::PORT.find(action))?)
            .await;
    }
    if probe::TCP_SOCKET.is_set(probe) {
        let host = resolve_host(probe::tcp_socket::HOST.non_empty(probe), target.ip)?;
        let address = (host, resolve_port(container, probe::tcp_socket::PORT.find(probe))?);
        return TcpStream::connect(address)
            .await
            .map(|_| ProbeSuccess::Plain)
            .map_err(|error| error.to_string());
    }
    if let Some(action) = probe::GRPC.find(probe) {
        let port = resolve_port(container, grpc_action::PORT.find(action).map(IntOrString::Int))?;
        return grpc::probe_grpc(&resolve_host(None, target.ip)?, port, action)
            .await
            .map(|()| ProbeSuccess::Plain);
    }
    // An unknown kind of probe must not keep a pod from being ready.
    Ok(ProbeSuccess::Plain)
}

/// Sends the HTTP request of a hook. The host defaults to the pod's address.
///
/// # Errors
/// Why the request failed, as the event shows it.
pub(crate) async fn http_get(
    action: &HttpGetAction,
    container: &Container,
    ip: Option<IpAddr>,
) -> Result<(), String> {
    let host = resolve_host(http_get_action::HOST.non_empty(action), ip)?;
    http::send_once(action, &host, resolve_port(container, http_get_action::PORT.find(action))?).await
}

fn resolve_host(named: Option<&str>, ip: Option<IpAddr>) -> Result<String, String> {
    let named = named.map(str::to_owned);
    named.or_else(|| ip.map(|ip| ip.to_string())).ok_or_else(|| "the pod has no address".to_owned())
}

async fn exec(
    target: &ProbeTarget,
    action: &ExecAction,
    timeout: Duration,
) -> Result<ProbeSuccess, ProbeError> {
    let command = exec_action::COMMAND.get(action).map(str::to_owned).collect();
    let outcome = target.runtime.exec_sync(&target.pod_uid, &target.run, command, timeout).await;
    let outcome = outcome.map_err(|error| match error {
        // A command that hangs or does not exist is the container's fault.
        RuntimeError::ExecTimeout { .. } | RuntimeError::Start { .. } | RuntimeError::Invalid(_) => {
            ProbeError::Failed(error.to_string())
        }
        _ => ProbeError::NotRun(error.to_string()),
    })?;
    let output = String::from_utf8_lossy(&outcome.output);
    match (outcome.exit_code, output.trim()) {
        (0, _) => Ok(ProbeSuccess::Plain),
        (..0, _) => Err(ProbeError::NotRun("the pod's shim reported no exit code".to_owned())),
        (code, "") => Err(ProbeError::Failed(format!("command exited with code {code}"))),
        (_, output) => Err(ProbeError::Failed(output.to_owned())),
    }
}

fn resolve_port(container: &Container, port: Option<IntOrString<'_>>) -> Result<u16, String> {
    let number = match port {
        None => 0,
        Some(IntOrString::Int(number)) => number,
        Some(IntOrString::String(name)) => {
            let named =
                container::PORTS.get(container).find(|port| container_port::NAME.find(port) == Some(name));
            container_port::CONTAINER_PORT.get(named.ok_or_else(|| format!("{NO_SUCH_PORT} named {name:?}"))?)
        }
    };
    u16::try_from(number).map_err(|_| format!("{NO_SUCH_PORT} {number}"))
}

pub(super) fn seconds(value: Option<i64>, default: u64) -> Duration {
    Duration::from_secs(value.and_then(|value| u64::try_from(value).ok()).unwrap_or(default))
}
