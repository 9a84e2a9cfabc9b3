//! `expose`: creates a Service for the pods of a workload, a pod or another Service.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, bail};
use clap::{Args, ValueEnum};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::resource::Resource;
use xebec_model::object::metadata;
use xebec_model::service::spec;
use xebec_model::{ServicePort, container, container_port, pod, service_port, workload};

use crate::cli::dry_run::DryRunArgs;
use crate::cli::pairs::parse_pairs;
use crate::commands::create::new_object;
use crate::commands::get::{StructuredFormat, print_value};
use crate::output::Output;
use crate::selection::resource_arg;
use crate::session::{Session, reference};

/// Arguments of `expose`.
#[derive(Args)]
pub(crate) struct ExposeArgs {
    /// TYPE NAME or TYPE/NAME
    #[arg(required = true, value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    /// The Service's name (default: the object's name)
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// The Service's port (default: the ports that the containers declare)
    #[arg(long)]
    pub(crate) port: Option<u16>,
    /// The container port's number or name (default: the Service's port)
    #[arg(long)]
    pub(crate) target_port: Option<String>,
    /// The protocol of the port
    #[arg(long, default_value = "TCP")]
    pub(crate) protocol: String,
    /// The pod selector, such as app=web (default: the object's selector)
    #[arg(long, value_name = "KEY=VALUE", value_delimiter = ',')]
    pub(crate) selector: Vec<String>,
    /// The Service's labels (default: the object's labels)
    #[arg(short = 'l', long, value_name = "KEY=VALUE", value_delimiter = ',')]
    pub(crate) labels: Vec<String>,
    /// A specific cluster IP, or None for a headless Service
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) cluster_ip: Option<String>,
    /// Additional external IPs for the Service
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    pub(crate) external_ip: Vec<String>,
    /// Set to ClientIP to always route a client to the same pod
    #[arg(long, value_name = "KIND")]
    pub(crate) session_affinity: Option<String>,
    /// The Service's type
    #[arg(long, value_enum, default_value_t = ServiceType::ClusterIp)]
    pub(crate) r#type: ServiceType,
    #[command(flatten)]
    pub(crate) dry_run: DryRunArgs,
    /// Output format
    #[arg(short, long, value_enum)]
    pub(crate) output: Option<StructuredFormat>,
}

/// The types of a Service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ServiceType {
    #[value(name = "ClusterIP")]
    ClusterIp,
    #[value(name = "NodePort")]
    NodePort,
    #[value(name = "LoadBalancer")]
    LoadBalancer,
}

/// Creates a Service for each named object.
pub(crate) async fn run(session: &Session, args: &ExposeArgs, out: &mut Output) -> Result<()> {
    let session = &args.dry_run.writing_session(session);
    let services = resource_arg::resolve_kind("services")?;
    for (resource, name) in session.named_objects(&args.words).await? {
        let object = session.client.get(resource, session.namespace_for(resource), &name).await?;
        let mut service = build_service(resource, &object, args)?;
        if !args.dry_run.is_client() {
            service = session.client.create(services, &service).await?;
        }
        match args.output {
            Some(StructuredFormat::Json | StructuredFormat::Yaml) => {
                print_value(&service.into_value(), args.output, out)?
            }
            _ => {
                out.line(format!("{} exposed{}", reference(services, service.name()), args.dry_run.suffix()))?
            }
        }
    }
    Ok(())
}

fn build_service(resource: &Resource, object: &Object, args: &ExposeArgs) -> Result<Object> {
    let selector = if args.selector.is_empty() {
        pod_selector(resource, object)?
    } else {
        parse_pairs("--selector", "KEY=VALUE", &args.selector)?.into_iter().collect()
    };
    let ports = match args.port {
        Some(port) => vec![i64::from(port)],
        None => declared_ports(resource, object),
    };
    if ports.is_empty() {
        bail!("couldn't find port via --port flag or introspection: use --port NUMBER");
    }
    let mut service = new_object("v1", "Service", args.name.as_deref().unwrap_or(object.name()));
    metadata::NAMESPACE.set(&mut service, object.namespace());
    for (index, port) in ports.iter().enumerate() {
        let target = match &args.target_port {
            Some(text) => text.parse::<u16>().map_or_else(|_| json!(text), |number| json!(number)),
            None => json!(port),
        };
        let mut entry =
            ServicePort::from(json!({"port": port, "protocol": args.protocol, "targetPort": target}));
        if ports.len() > 1 {
            service_port::NAME.set(&mut entry, format!("port-{}", index + 1));
        }
        spec::PORTS.push(&mut service, entry);
    }
    if args.labels.is_empty() {
        metadata::LABELS.copy(object, &mut service);
    } else {
        let labels = parse_pairs("--labels", "KEY=VALUE", &args.labels)?;
        metadata::LABELS.set(&mut service, BTreeMap::from_iter(labels));
    }
    if let Some(address) = &args.cluster_ip {
        spec::CLUSTER_IP.set(&mut service, address);
    }
    spec::EXTERNAL_IPS.set_or_omit(&mut service, json!(args.external_ip));
    if let Some(affinity) = &args.session_affinity {
        spec::SESSION_AFFINITY.set(&mut service, json!(affinity));
    }
    spec::SELECTOR.set(&mut service, selector);
    if args.r#type != ServiceType::ClusterIp {
        let value = args.r#type.to_possible_value().map(|value| value.get_name().to_owned());
        spec::TYPE.set(&mut service, json!(value));
    }
    Ok(service)
}

fn pod_selector<'a>(resource: &Resource, object: &'a Object) -> Result<BTreeMap<&'a str, &'a str>> {
    let field = match resource.kind() {
        "Pod" => metadata::LABELS,
        "Service" | "ReplicationController" => spec::SELECTOR,
        "Deployment" | "ReplicaSet" => {
            if workload::spec::selector::MATCH_EXPRESSIONS.is_set(object) {
                bail!(
                    "couldn't convert expressions of the selector to a map: create the Service from a \
                     manifest"
                );
            }
            workload::spec::selector::MATCH_LABELS
        }
        _ => bail!("cannot expose a {}: expose deployments, replicasets, pods or services", resource.kind()),
    };
    let labels: BTreeMap<_, _> = field.get(object).collect();
    Some(labels)
        .filter(|labels| !labels.is_empty())
        .ok_or_else(|| anyhow!("{} has no labels to select pods by: use --selector", object.name()))
}

fn declared_ports(resource: &Resource, object: &Object) -> Vec<i64> {
    if resource.kind() == "Service" {
        return spec::PORTS.get(object).filter_map(|port| service_port::PORT.find(port)).collect();
    }
    let containers = if resource.kind() == "Pod" {
        pod::spec::CONTAINERS
    } else {
        workload::spec::template::spec::CONTAINERS
    };
    let ports = containers.get(object).flat_map(|container| container::PORTS.get(container));
    ports.filter_map(|port| container_port::CONTAINER_PORT.find(port)).collect()
}
