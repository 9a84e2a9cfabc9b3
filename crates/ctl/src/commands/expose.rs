//! `expose`: creates a Service for the pods of a workload, a pod or another Service.

use anyhow::{Result, anyhow, bail};
use clap::{Args, ValueEnum};
use serde_json::{Map, Value, json};
use xebec_api::object::Object;
use xebec_kinds::resource::Resource;

use crate::cli::dry_run::DryRunArgs;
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
        parse_pairs("--selector", &args.selector)?
    };
    let ports = match args.port {
        Some(port) => vec![i64::from(port)],
        None => declared_ports(resource, object),
    };
    if ports.is_empty() {
        bail!("couldn't find port via --port flag or introspection: use --port NUMBER");
    }
    let named = ports.len() > 1;
    let ports: Vec<Value> = ports
        .into_iter()
        .enumerate()
        .map(|(index, port)| {
            let target = match &args.target_port {
                Some(text) => text.parse::<u16>().map_or_else(|_| json!(text), |number| json!(number)),
                None => json!(port),
            };
            let mut entry = json!({"port": port, "protocol": args.protocol, "targetPort": target});
            if named {
                entry["name"] = format!("port-{}", index + 1).into();
            }
            entry
        })
        .collect();
    let mut service = Object::default();
    service.set(&["apiVersion"], "v1");
    service.set(&["kind"], "Service");
    service.set(&["metadata", "name"], args.name.as_deref().unwrap_or(object.name()));
    service.set(&["metadata", "namespace"], object.namespace());
    if !args.labels.is_empty() {
        service.set(&["metadata", "labels"], parse_pairs("--labels", &args.labels)?);
    } else if let Some(labels) = object.get(&["metadata", "labels"]) {
        service.set(&["metadata", "labels"], labels.clone());
    }
    if let Some(address) = &args.cluster_ip {
        service.set(&["spec", "clusterIP"], address.as_str());
    }
    if !args.external_ip.is_empty() {
        service.set(&["spec", "externalIPs"], json!(args.external_ip));
    }
    if let Some(affinity) = &args.session_affinity {
        service.set(&["spec", "sessionAffinity"], affinity.as_str());
    }
    service.set(&["spec", "ports"], ports);
    service.set(&["spec", "selector"], selector);
    if args.r#type != ServiceType::ClusterIp {
        let value = args.r#type.to_possible_value().map(|value| value.get_name().to_owned());
        service.set(&["spec", "type"], value.unwrap_or_default());
    }
    Ok(service)
}

fn parse_pairs(option: &str, words: &[String]) -> Result<Map<String, Value>> {
    let pair = |word: &String| {
        let (key, value) =
            word.split_once('=').ok_or_else(|| anyhow!("{option} {word}: expected KEY=VALUE"))?;
        Ok((key.to_owned(), json!(value)))
    };
    words.iter().map(pair).collect()
}

fn pod_selector(resource: &Resource, object: &Object) -> Result<Map<String, Value>> {
    let found = match resource.kind() {
        "Pod" => object.get(&["metadata", "labels"]),
        "Service" | "ReplicationController" => object.get(&["spec", "selector"]),
        "Deployment" | "ReplicaSet" => {
            if object.get(&["spec", "selector", "matchExpressions"]).is_some() {
                bail!(
                    "couldn't convert expressions of the selector to a map: create the Service from a \
                     manifest"
                );
            }
            object.get(&["spec", "selector", "matchLabels"])
        }
        _ => bail!("cannot expose a {}: expose deployments, replicasets, pods or services", resource.kind()),
    };
    let found = found.and_then(Value::as_object).filter(|labels| !labels.is_empty());
    found.cloned().ok_or_else(|| anyhow!("{} has no labels to select pods by: use --selector", object.name()))
}

fn declared_ports(resource: &Resource, object: &Object) -> Vec<i64> {
    if resource.kind() == "Service" {
        let ports = object.get(&["spec", "ports"]).and_then(Value::as_array).into_iter().flatten();
        return ports.filter_map(|port| port.get("port")?.as_i64()).collect();
    }
    let path: &[&str] = if resource.kind() == "Pod" { &["spec"] } else { &["spec", "template", "spec"] };
    let containers = object.get(path).and_then(|spec| spec.get("containers")?.as_array());
    let ports = containers.into_iter().flatten().filter_map(|container| container.get("ports")?.as_array());
    ports.flatten().filter_map(|port| port.get("containerPort")?.as_i64()).collect()
}
