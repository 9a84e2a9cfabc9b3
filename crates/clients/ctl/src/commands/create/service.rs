//! `create service`: selects pods with the label `app=NAME`.

use anyhow::{Result, anyhow, bail};
use clap::{Args, Subcommand};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::service::spec;
use xebec_model::{ServicePort, ServiceType, object, service_port};

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;

#[derive(Subcommand)]
pub(crate) enum ServiceKind {
    /// Create a Service that is reachable inside the cluster
    Clusterip(ClusterIpArgs),
    /// Create a Service that is reachable on a port of every node
    Nodeport(NodePortArgs),
    /// Create a Service behind an external load balancer
    Loadbalancer(PortsArgs),
    /// Create a DNS alias for an external name
    Externalname(ExternalNameArgs),
}

#[derive(Args)]
pub(crate) struct PortsArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The Service's port, and the container port's number or name (default: the same port)
    #[arg(long, value_name = "PORT[:TARGET]", value_delimiter = ',')]
    pub(crate) tcp: Vec<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

#[derive(Args)]
pub(crate) struct ClusterIpArgs {
    #[command(flatten)]
    pub(crate) ports: PortsArgs,
    /// A specific cluster IP, or None for a headless Service
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) clusterip: Option<String>,
}

#[derive(Args)]
pub(crate) struct NodePortArgs {
    #[command(flatten)]
    pub(crate) ports: PortsArgs,
    /// The node port (default: any free port)
    #[arg(long, value_name = "PORT")]
    pub(crate) node_port: Option<u16>,
}

#[derive(Args)]
pub(crate) struct ExternalNameArgs {
    #[command(flatten)]
    pub(crate) ports: PortsArgs,
    /// The external DNS name, such as db.example.com
    #[arg(long, value_name = "NAME")]
    pub(crate) external_name: String,
}

/// Builds the Service and returns it with its output options.
pub(super) fn build_service(kind: &ServiceKind) -> Result<(Object, &DryRunOutputArgs)> {
    match kind {
        ServiceKind::Clusterip(args) => {
            let headless = args.clusterip.as_deref() == Some("None");
            let mut object = new_service(ServiceType::ClusterIp, &args.ports, !headless)?;
            if let Some(address) = &args.clusterip {
                spec::CLUSTER_IP.set(&mut object, address);
            }
            Ok((object, &args.ports.output_args))
        }
        ServiceKind::Nodeport(args) => {
            let mut object = new_service(ServiceType::NodePort, &args.ports, true)?;
            if let Some(node_port) = args.node_port {
                let [port] = args.ports.tcp.as_slice() else {
                    bail!("--node-port requires exactly one --tcp port");
                };
                let mut port = self::parse_port(port)?;
                service_port::NODE_PORT.set(&mut port, node_port);
                spec::PORTS.set(&mut object, [port]);
            }
            Ok((object, &args.ports.output_args))
        }
        ServiceKind::Loadbalancer(args) => {
            Ok((new_service(ServiceType::LoadBalancer, args, true)?, &args.output_args))
        }
        ServiceKind::Externalname(args) => {
            let mut object = new_service(ServiceType::ExternalName, &args.ports, false)?;
            spec::SELECTOR.remove(&mut object);
            spec::EXTERNAL_NAME.set(&mut object, &args.external_name);
            Ok((object, &args.ports.output_args))
        }
    }
}

fn new_service(r#type: ServiceType, args: &PortsArgs, needs_ports: bool) -> Result<Object> {
    if needs_ports && args.tcp.is_empty() {
        bail!("specify a port with --tcp PORT or PORT:TARGET, such as 80:8080");
    }
    let ports: Vec<ServicePort> = args.tcp.iter().map(|pair| parse_port(pair)).collect::<Result<_>>()?;
    // Unchecked keys: labels.
    let labels = json!({"app": args.name});
    let mut object = new_object("v1", "Service", &args.name);
    object::metadata::LABELS.set(&mut object, labels.clone());
    spec::TYPE.set(&mut object, r#type);
    spec::SELECTOR.set(&mut object, labels);
    spec::PORTS.set_or_omit(&mut object, ports);
    Ok(object)
}

fn parse_port(pair: &str) -> Result<ServicePort> {
    let (port, target) = pair.split_once(':').unwrap_or((pair, pair));
    let number = port.parse::<u16>().ok().filter(|number| *number > 0).ok_or_else(|| {
        anyhow!("--tcp {pair}: expected PORT or PORT:TARGET, with a port from 1 to 65535, such as 80:8080")
    })?;
    let target = target.parse::<u16>().map_or_else(|_| json!(target), |number| json!(number));
    let name = pair.replace(':', "-");
    Ok(json!({"name": name, "port": number, "protocol": "TCP", "targetPort": target}).into())
}
