//! Executes one attempt of a probe of any kind.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Container, ExecAction, HTTPGetAction, Probe};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use tokio::net::TcpStream;
use xebec_runtime::Runtime;

use super::{grpc, http};

/// The run to probe.
#[derive(Clone)]
pub(crate) struct ProbeTarget {
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) pod_uid: String,
    pub(crate) run: String,
    pub(crate) ip: Option<IpAddr>,
}

/// Probes once, within the probe's timeout.
///
/// # Errors
/// Why the probe failed, as the event shows it.
pub(super) async fn try_once(
    target: &ProbeTarget,
    container: &Container,
    probe: &Probe,
) -> Result<(), String> {
    let timeout = seconds(probe.timeout_seconds, 1).max(Duration::from_secs(1));
    if let Some(action) = &probe.exec {
        return exec(target, action, timeout).await;
    }
    let outcome = tokio::time::timeout(timeout, probe_network(target, container, probe)).await;
    outcome.map_err(|_| format!("no answer within {timeout:?}"))?
}

async fn probe_network(target: &ProbeTarget, container: &Container, probe: &Probe) -> Result<(), String> {
    if let Some(action) = &probe.http_get {
        return http_get(action, container, target.ip).await;
    }
    if let Some(action) = &probe.tcp_socket {
        let address =
            (resolve_host(action.host.as_deref(), target.ip)?, resolve_port(container, &action.port)?);
        return TcpStream::connect(address).await.map(drop).map_err(|error| error.to_string());
    }
    if let Some(action) = &probe.grpc {
        let port = resolve_port(container, &IntOrString::Int(action.port))?;
        return grpc::probe_grpc(&resolve_host(None, target.ip)?, port, action).await;
    }
    // An unknown kind of probe must not keep a pod from being ready.
    Ok(())
}

/// Sends the HTTP request of a probe or a hook. The host defaults to the pod's address.
///
/// # Errors
/// As for [`try_once`].
pub(crate) async fn http_get(
    action: &HTTPGetAction,
    container: &Container,
    ip: Option<IpAddr>,
) -> Result<(), String> {
    http::probe_http(
        action,
        &resolve_host(action.host.as_deref(), ip)?,
        resolve_port(container, &action.port)?,
    )
    .await
}

fn resolve_host(named: Option<&str>, ip: Option<IpAddr>) -> Result<String, String> {
    let named = named.filter(|named| !named.is_empty()).map(str::to_owned);
    named.or_else(|| ip.map(|ip| ip.to_string())).ok_or_else(|| "the pod has no address".to_owned())
}

async fn exec(target: &ProbeTarget, action: &ExecAction, timeout: Duration) -> Result<(), String> {
    let command = action.command.clone().unwrap_or_default();
    let outcome = target.runtime.exec_sync(&target.pod_uid, &target.run, command, timeout).await;
    let outcome = outcome.map_err(|error| error.to_string())?;
    let output = String::from_utf8_lossy(&outcome.output);
    match (outcome.exit_code, output.trim()) {
        (0, _) => Ok(()),
        (code, "") => Err(format!("command exited with code {code}")),
        (_, output) => Err(output.to_owned()),
    }
}

/// `xctl why` recognizes the errors by the words "there is no port".
fn resolve_port(container: &Container, port: &IntOrString) -> Result<u16, String> {
    let number = match port {
        IntOrString::Int(number) => *number,
        IntOrString::String(name) => {
            let named = container.ports.iter().flatten().find(|port| port.name.as_deref() == Some(name));
            named.ok_or_else(|| format!("there is no port named {name:?}"))?.container_port
        }
    };
    u16::try_from(number).map_err(|_| format!("there is no port {number}"))
}

pub(super) fn seconds(value: Option<i32>, default: u64) -> Duration {
    Duration::from_secs(value.and_then(|value| u64::try_from(value).ok()).unwrap_or(default))
}
