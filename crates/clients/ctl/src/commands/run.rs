//! `run`: creates a pod from an image, and optionally attaches to it until it exits.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_client::DeleteParams;
use xebec_ctl_core::containers::request_logs;
use xebec_json::{Value, json};
use xebec_model::object::metadata;
use xebec_model::pod::{self, phase};
use xebec_model::{Container, PodPhase, container, container_status, service};
use xebec_rpc::v1::LogsRequest;
use xebec_transport::error::from_status;

use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::cli::pairs::parse_pairs;
use crate::commands::attach::attach;
use crate::commands::create::new_object;
use crate::output::Output;
use crate::selection::resource_arg;
use crate::session::Session;
use crate::session::container_process::StreamOptions;

/// How long to wait until the pod runs.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval at which the pod's phase is read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Arguments of `run`.
#[derive(Args)]
pub(crate) struct RunArgs {
    /// The name of the pod and its container
    pub(crate) name: String,
    /// The container image
    #[arg(long)]
    pub(crate) image: String,
    /// The restart policy: Always, OnFailure or Never
    #[arg(long, default_value = "Always")]
    pub(crate) restart: String,
    /// An environment variable for the container
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) env: Vec<String>,
    /// The port that the container listens on
    #[arg(long)]
    pub(crate) port: Option<u16>,
    /// Also create a Service with the same name for --port
    #[arg(long, requires = "port")]
    pub(crate) expose: bool,
    /// The pod's labels (default: run=NAME)
    #[arg(short = 'l', long, value_name = "KEY=VALUE", value_delimiter = ',')]
    pub(crate) labels: Vec<String>,
    /// The pod's annotations
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) annotations: Vec<String>,
    /// The image pull policy: Always, IfNotPresent or Never
    #[arg(long, value_name = "POLICY")]
    pub(crate) image_pull_policy: Option<String>,
    /// Pass standard input to the container; implies --attach
    #[arg(short = 'i', long)]
    pub(crate) stdin: bool,
    /// Allocate a terminal for the container
    #[arg(short, long)]
    pub(crate) tty: bool,
    /// Attach to the container until it exits
    #[arg(long)]
    pub(crate) attach: bool,
    /// Delete the pod afterwards; requires --attach or -i
    #[arg(long)]
    pub(crate) rm: bool,
    /// Use the arguments after -- as the command instead of passing them to the image's command
    #[arg(long)]
    pub(crate) command: bool,
    /// Print only the container's output
    #[arg(short, long)]
    pub(crate) quiet: bool,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
    /// Arguments for the image's command
    #[arg(last = true, value_name = "ARGS")]
    pub(crate) words: Vec<String>,
}

/// Creates the pod. If attached, returns the container's exit code.
pub(crate) async fn run(session: &Session, args: &RunArgs, out: &mut Output) -> Result<ExitCode> {
    let attaches = args.attach || args.stdin;
    if args.rm && !attaches {
        bail!("--rm requires --attach or -i");
    }
    let dry_run = args.output_args.dry_run;
    if attaches && dry_run.is_enabled() {
        bail!("--dry-run cannot be combined with --attach or -i");
    }
    let pods = resource_arg::resolve_kind("pods")?;
    let pod = dry_run.create(session, pods, build_pod(args)?).await?;
    let mut objects = Vec::new();
    if args.expose {
        let services = resource_arg::resolve_kind("services")?;
        objects.push((services, dry_run.create(session, services, build_service(args)?).await?));
    }
    if !attaches {
        objects.push((pods, pod));
        let mut printer = ChangePrinter::default();
        for (resource, object) in objects {
            printer.print_change(&args.output_args, resource, object, "created", out)?;
        }
        return Ok(ExitCode::SUCCESS);
    }
    let streams = StreamOptions::from_flags(args.stdin, args.tty, out)?;
    let attached = attach_when_running(session, &args.name, streams, out).await;
    if args.rm {
        let params = DeleteParams { uid: pod.uid().to_owned(), ..DeleteParams::default() };
        session.client.delete(pods, &session.namespace, &args.name, &params).await?;
        if !args.quiet {
            out.note(format!("pod {:?} deleted from {} namespace", args.name, session.namespace))?;
        }
    }
    Ok(ExitCode::from(u8::try_from(attached?.unwrap_or_default()).unwrap_or(u8::MAX)))
}

fn build_pod(args: &RunArgs) -> Result<Object> {
    let mut container = Container::from(json!({"name": args.name, "image": args.image}));
    for (name, value) in parse_pairs("--env", "NAME=VALUE", &args.env)? {
        container::ENV.push(&mut container, json!({"name": name, "value": value}));
    }
    let words = if args.command { container::COMMAND } else { container::ARGS };
    words.set_or_omit(&mut container, json!(args.words));
    if let Some(port) = args.port {
        container::PORTS.push(&mut container, json!({"containerPort": port}));
    }
    if let Some(policy) = &args.image_pull_policy {
        container::IMAGE_PULL_POLICY.set(&mut container, json!(policy));
    }
    container::STDIN.set_or_omit(&mut container, args.stdin);
    container::STDIN_ONCE.set_or_omit(&mut container, args.stdin);
    container::TTY.set_or_omit(&mut container, args.tty);
    let mut pod = new_object("v1", "Pod", &args.name);
    metadata::LABELS.set(&mut pod, labels(args)?);
    for (key, value) in parse_pairs("--annotations", "KEY=VALUE", &args.annotations)? {
        metadata::ANNOTATIONS.insert(&mut pod, key, value);
    }
    pod::SPEC.set(&mut pod, json!({"containers": [container], "restartPolicy": args.restart}));
    Ok(pod)
}

/// Builds the Service for `--expose`.
fn build_service(args: &RunArgs) -> Result<Object> {
    let port = args.port.unwrap_or_default();
    let ports = json!([{"port": port, "protocol": "TCP", "targetPort": port}]);
    let mut service = new_object("v1", "Service", &args.name);
    service::SPEC.set(&mut service, json!({"selector": labels(args)?, "ports": ports}));
    Ok(service)
}

fn labels(args: &RunArgs) -> Result<Value> {
    if args.labels.is_empty() {
        // Unchecked keys: labels.
        return Ok(json!({"run": args.name}));
    }
    Ok(parse_pairs("--labels", "KEY=VALUE", &args.labels)?.into_iter().collect())
}

async fn attach_when_running(
    session: &Session,
    name: &str,
    streams: StreamOptions,
    out: &mut Output,
) -> Result<Option<i32>> {
    let started = Instant::now();
    loop {
        let pod = session.client.get(pod::KIND, &session.namespace, name).await?;
        match phase(&pod) {
            PodPhase::Running => return attach(session, &pod, name, streams, out).await,
            // The container exited before the command could attach.
            PodPhase::Succeeded | PodPhase::Failed => {
                print_logs(session, &pod, name, out).await?;
                return Ok(exit_code(&pod));
            }
            other if started.elapsed() > START_TIMEOUT => {
                bail!("pod {name} is still {other} after {START_TIMEOUT:?}: see `xctl describe pod {name}`")
            }
            _ => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Prints the container's logs.
pub(super) async fn print_logs(
    session: &Session,
    pod: &Object,
    container: &str,
    out: &mut Output,
) -> Result<()> {
    let request = LogsRequest {
        namespace: session.namespace.clone(),
        pod: pod.name().to_owned(),
        pod_uid: pod.uid().to_owned(),
        container: container.to_owned(),
        ..LogsRequest::default()
    };
    let mut chunks = request_logs(session, &request).await?;
    while let Some(chunk) = chunks.message().await.map_err(|status| from_status(&status))? {
        out.write_bytes(&chunk.data)?;
    }
    Ok(())
}

fn exit_code(pod: &Object) -> Option<i32> {
    let status = pod::status::CONTAINER_STATUSES.get(pod).next()?;
    i32::try_from(container_status::state::terminated::EXIT_CODE.find(status)?).ok()
}
