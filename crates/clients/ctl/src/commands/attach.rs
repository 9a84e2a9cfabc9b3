//! `attach`: connects to the standard streams of a running container.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_ctl_core::containers::{ProcessInput, request_stream};
use xebec_model::{Container, container, pod};
use xebec_rpc::v1::pods_client::PodsClient;
use xebec_rpc::v1::{AttachRequest, attach_request};
use xebec_transport::error::from_status;

use crate::output::Output;
use crate::selection::pod_lookup;
use crate::session::Session;
use crate::session::container_process::{self, ProcessArgs, StreamOptions};

/// Attaches until the container exits. Standard input needs `stdin: true` in the container's spec, a terminal
/// needs `tty: true`.
pub(crate) async fn run(session: &Session, args: &ProcessArgs, out: &mut Output) -> Result<()> {
    let pod = pod_lookup::find_pod(session, &args.pod).await?;
    let container = pod_lookup::select_container(&pod, &args.container, out)?;
    let spec = pod::find_container(&pod, &container).unwrap_or(Container::unset());
    let has_stdin = container::STDIN.get(spec);
    let has_tty = container::TTY.get(spec);
    if args.stdin && !has_stdin {
        out.note(format!("error: container {container} has no stdin: its spec does not set `stdin: true`"))?;
    }
    if args.tty && !has_tty {
        out.note(format!("Unable to use a TTY - container {container} did not allocate one"))?;
    }
    let streams = StreamOptions::from_flags(args.stdin && has_stdin, args.tty && has_tty, out)?;
    attach(session, &pod, &container, streams, out).await.map(drop)
}

/// Relays a container's streams. Returns the exit code if the container exits while attached.
pub(crate) async fn attach(
    session: &Session,
    pod: &Object,
    container: &str,
    streams: StreamOptions,
    out: &mut Output,
) -> Result<Option<i32>> {
    let start = attach_request::Start {
        namespace: session.namespace.clone(),
        pod: pod.name().to_owned(),
        container: container.to_owned(),
        stdin: streams.stdin,
        pod_uid: pod.uid().to_owned(),
    };
    let first = AttachRequest { message: Some(attach_request::Message::Start(start)) };
    let (sender, requests) = request_stream(first);
    let mut pods = PodsClient::new(session.client.channel().await?);
    let responses = pods.attach(requests).await.map_err(|status| from_status(&status))?.into_inner();
    if streams.stdin && streams.tty {
        out.note("If you don't see a command prompt, try pressing enter.")?;
    }
    container_process::relay_until_exit(responses, sender, to_request, streams, out).await
}

fn to_request(input: ProcessInput) -> AttachRequest {
    let message = match input {
        ProcessInput::Stdin(bytes) => attach_request::Message::Stdin(bytes),
        ProcessInput::Closed => attach_request::Message::StdinClosed(true),
        ProcessInput::Resize(size) => attach_request::Message::Resize(size),
    };
    AttachRequest { message: Some(message) }
}
