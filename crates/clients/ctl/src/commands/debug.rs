//! `debug`: adds an ephemeral container to a running pod, and optionally attaches to it until it exits.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use tokio::time::Instant;
use xebec_apimachinery::object::Object;
use xebec_client::Patch;
use xebec_json::{Value, json};
use xebec_model::container_status::state;
use xebec_model::pod::{self, is_terminal, phase};
use xebec_model::{ContainerStatus, container, container_status};

use crate::cli::pairs::parse_pairs;
use crate::commands::attach::attach;
use crate::commands::run::print_logs;
use crate::output::Output;
use crate::selection::pod_lookup;
use crate::session::Session;
use crate::session::container_process::StreamOptions;

/// How long to wait until the container runs. Its image may have to be pulled.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval at which the container's state is read.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Arguments of `debug`.
#[derive(Args)]
pub(crate) struct DebugArgs {
    /// POD or TYPE/NAME, such as deployment/web
    pod: String,
    /// The image with the tools, such as busybox
    #[arg(long)]
    image: String,
    /// The new container's name (default: debugger-NUMBER)
    #[arg(short, long)]
    container: Option<String>,
    /// The container whose processes the new one sees
    #[arg(long, value_name = "CONTAINER")]
    target: Option<String>,
    /// The new container's privileges
    #[arg(long, value_enum, default_value = "general")]
    profile: DebugProfile,
    /// An environment variable for the container
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
    /// The image pull policy: Always, IfNotPresent or Never
    #[arg(long, value_name = "POLICY")]
    image_pull_policy: Option<String>,
    /// Pass standard input to the container; implies --attach
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Allocate a terminal for the container
    #[arg(short, long)]
    tty: bool,
    /// Attach to the container until it exits
    #[arg(long)]
    attach: bool,
    /// The command to run instead of the image's
    #[arg(last = true)]
    command: Vec<String>,
}

/// The profiles of `kubectl debug`.
#[derive(Clone, Copy, ValueEnum)]
enum DebugProfile {
    /// May trace processes
    General,
    /// Passes the Pod Security level baseline
    Baseline,
    /// Passes the Pod Security level restricted
    Restricted,
    /// May capture packets and change the pod's network
    Netadmin,
    /// Privileged
    Sysadmin,
}

impl DebugProfile {
    fn security_context(self) -> Value {
        match self {
            Self::General => json!({"capabilities": {"add": ["SYS_PTRACE"]}}),
            Self::Baseline => json!({}),
            Self::Restricted => json!({
                "runAsNonRoot": true, "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
                "seccompProfile": {"type": "RuntimeDefault"},
            }),
            Self::Netadmin => json!({"capabilities": {"add": ["NET_ADMIN", "NET_RAW"]}}),
            Self::Sysadmin => json!({"privileged": true}),
        }
    }
}

/// Adds the container. If attached, returns its exit code.
pub(crate) async fn run(session: &Session, args: &DebugArgs, out: &mut Output) -> Result<ExitCode> {
    let pod = pod_lookup::find_pod(session, &args.pod).await?;
    if is_terminal(&pod) {
        bail!(
            "pod {} has the phase {}, and starts no more containers: see `xctl logs`",
            pod.name(),
            phase(&pod)
        );
    }
    let name = args.container.clone().unwrap_or_else(|| free_name(&pod));
    let patch = Patch::Strategic(json!({"spec": {"ephemeralContainers": [build_container(args, &name)?]}}));
    session
        .client
        .patch_subresource(pod::KIND, pod.namespace(), pod.name(), "ephemeralcontainers", &patch)
        .await?;
    out.note(format!("Added the container {name} to pod {}.", pod.name()))?;
    if !args.attach && !args.stdin {
        return Ok(ExitCode::SUCCESS);
    }
    let streams = StreamOptions::from_flags(args.stdin, args.tty, out)?;
    let code = attach_when_running(session, pod.name(), &name, streams, out).await?;
    Ok(ExitCode::from(u8::try_from(code.unwrap_or_default()).unwrap_or(u8::MAX)))
}

/// Ephemeral containers stay in the pod, so each needs a new name.
fn free_name(pod: &Object) -> String {
    let names = pod::spec::EPHEMERAL_CONTAINERS.get(pod).map(|container| container::NAME.get(container));
    let numbers = names.filter_map(|name| name.strip_prefix("debugger-")?.parse::<u32>().ok());
    format!("debugger-{}", numbers.max().map_or(0, u64::from) + 1)
}

fn build_container(args: &DebugArgs, name: &str) -> Result<Value> {
    let env = parse_pairs("--env", "NAME=VALUE", &args.env)?;
    let env: Vec<Value> = env.iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
    Ok(json!({
        "name": name, "image": args.image, "imagePullPolicy": args.image_pull_policy, "command": args.command,
        "env": env, "targetContainerName": args.target, "securityContext": args.profile.security_context(),
        "stdin": args.stdin, "stdinOnce": args.stdin && !args.tty, "tty": args.tty,
    }))
}

async fn attach_when_running(
    session: &Session,
    pod_name: &str,
    container: &str,
    streams: StreamOptions,
    out: &mut Output,
) -> Result<Option<i32>> {
    let started = Instant::now();
    let mut last_message = String::new();
    while started.elapsed() < START_TIMEOUT {
        let pod = pod_lookup::find_pod(session, pod_name).await?;
        let mut statuses = pod::status::EPHEMERAL_CONTAINER_STATUSES.get(&pod);
        let status = statuses.find(|status| container_status::NAME.get(status) == container);
        let status = status.unwrap_or(ContainerStatus::unset());
        if state::RUNNING.is_set(status) {
            return attach(session, &pod, container, streams, out).await;
        }
        if state::TERMINATED.is_set(status) {
            return show_exit(session, &pod, container, status, out).await;
        }
        if let Some(message) = state::waiting::MESSAGE.find(status).filter(|message| *message != last_message)
        {
            out.note(format!("Container {container} is waiting: {message}"))?;
            message.clone_into(&mut last_message);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    bail!("container {container} has not started after {START_TIMEOUT:?}: see `xctl describe pod {pod_name}`")
}

/// Prints the output of a container that ended before the command could attach, and returns its exit code.
async fn show_exit(
    session: &Session,
    pod: &Object,
    container: &str,
    status: &ContainerStatus,
    out: &mut Output,
) -> Result<Option<i32>> {
    if state::terminated::REASON.get(status) == "StartError" {
        bail!("container {container}: {}", state::terminated::MESSAGE.get(status));
    }
    print_logs(session, pod, container, out).await?;
    Ok(state::terminated::EXIT_CODE.find(status).and_then(|code| i32::try_from(code).ok()))
}
