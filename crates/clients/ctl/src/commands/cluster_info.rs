//! `cluster-info`: prints the addresses of the API and of the cluster's own services.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_model::service::{self, spec};
use xebec_model::service_port::NODE_PORT;

use crate::output::Output;
use crate::session::Session;

/// The namespace of the cluster's own services.
const SYSTEM_NAMESPACE: &str = "kube-system";
/// The label of services that belong to the cluster itself.
const CLUSTER_SERVICE_LABEL: &str = "kubernetes.io/cluster-service";

/// Prints the addresses after a master has answered.
pub(crate) async fn run(session: &Session, out: &mut Output) -> Result<()> {
    session.client.discover().await?;
    for (index, server) in session.client.servers().iter().enumerate() {
        let prefix = if index == 0 { "Kubernetes control plane is running at" } else { "  and at" };
        out.line(format!("{prefix} {server}"))?;
    }
    let services = match session.list(service::KIND, SYSTEM_NAMESPACE).await {
        Ok(services) => services,
        // Without permission to list services, only the API's addresses are printed.
        Err(error) if error.reason == Reason::Forbidden => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    out.lines(services.iter().filter_map(service_address))?;
    Ok(out.note("\n`xctl cluster status` shows the masters and the current leader.")?)
}

/// Describes where a Service is reachable. Returns `None` for internal services.
fn service_address(service: &Object) -> Option<String> {
    let name = service.name();
    let ports = spec::PORTS.find(service)?;
    let node_ports: Vec<String> = ports.filter_map(|port| Some(NODE_PORT.find(port)?.to_string())).collect();
    if !node_ports.is_empty() {
        return Some(format!("{name} is running at port {} of every node", node_ports.join(" and ")));
    }
    let labeled = service.labels().any(|(key, value)| key == CLUSTER_SERVICE_LABEL && value == "true");
    labeled.then(|| format!("{name} is running at {}", spec::CLUSTER_IP.get(service)))
}
