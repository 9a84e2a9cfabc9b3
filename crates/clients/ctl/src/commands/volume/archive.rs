//! `volume export` and `volume import`: the files of a claim as a tar stream.

use std::io::{self, IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use indicatif::HumanBytes;
use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status};
use xebec_client::{ListParams, Patch, call_error};
use xebec_files::AtomicFile;
use xebec_json::json;
use xebec_model::persistent_volume_claim::{KIND as CLAIMS, spec};
use xebec_model::storage::{SELECTED_NODE, uses_claim};
use xebec_model::{node, pod};
use xebec_rpc::v1::volumes_client::VolumesClient;
use xebec_rpc::v1::{ExportVolumeRequest, ImportVolumeRequest};
use xebec_volume_records::pause_limit::{BACKUP_PAUSE_SECONDS, pause_limit};

use super::parse_claim_name;
use crate::output::Output;
use crate::session::Session;
use crate::signals::until_interrupted;

const PART_BYTES: usize = 256 << 10;
const BINDING_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Args)]
pub(crate) struct ExportVolumeArgs {
    /// The claim's name
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// The archive to write; - for standard output
    #[arg(default_value = "-")]
    archive: PathBuf,
}

#[derive(Args)]
pub(crate) struct ImportVolumeArgs {
    /// The claim's name
    #[arg(value_parser = parse_claim_name)]
    claim: String,
    /// A tar archive, plain or compressed by gzip or zstd; - for standard input
    #[arg(default_value = "-")]
    archive: PathBuf,
    /// The node for a claim that has no volume yet; needed if there are several
    #[arg(long)]
    node: Option<String>,
}

pub(super) async fn export(session: &Session, args: &ExportVolumeArgs, out: &mut Output) -> Result<()> {
    until_interrupted(Box::pin(download(session, args, out))).await
}

async fn download(session: &Session, args: &ExportVolumeArgs, out: &mut Output) -> Result<()> {
    let ExportVolumeArgs { claim, archive } = args;
    let cannot_write = || format!("cannot write {}", archive.display());
    let mut file = if archive == "-" {
        ensure!(out.columns().is_none(), "standard output is a terminal: name a file for the archive");
        None
    } else {
        ensure!(
            archive.is_file() || !archive.exists(),
            "{} is not a file: use - and a redirection",
            archive.display()
        );
        Some(AtomicFile::create_hidden(archive, 0o600).with_context(cannot_write)?)
    };
    let request = ExportVolumeRequest { namespace: session.namespace.clone(), claim: claim.clone() };
    let mut volumes = VolumesClient::new(session.client.patient(None).channel().await?);
    let mut parts = volumes.export(request).await.map_err(explain)?.into_inner();
    if let Some(pod) = find_unpaused_pod(session, claim).await {
        out.note(format!(
            "Warning: the claim's {BACKUP_PAUSE_SECONDS} is 0, so pod {pod} may write during the export"
        ))?;
    }
    let progress = out.progress();
    let mut total_bytes = 0;
    while let Some(part) = parts.message().await.map_err(explain)? {
        match &mut file {
            Some(file) => file.write_all(&part.data).with_context(cannot_write)?,
            None => out.write_bytes(&part.data)?,
        }
        total_bytes += part.data.len() as u64;
        progress.show(&format!("exported {}", HumanBytes(total_bytes)));
    }
    progress.finish();
    file.map(AtomicFile::commit).transpose().with_context(cannot_write)?;
    Ok(out.note(format!("persistentvolumeclaim/{claim} exported ({})", HumanBytes(total_bytes)))?)
}

/// It is only for a warning, so a user may lack the right to list pods.
async fn find_unpaused_pod(session: &Session, name: &str) -> Option<String> {
    let claim = session.client.get(CLAIMS, &session.namespace, name).await.ok()?;
    if pause_limit(&claim) != Ok(Duration::ZERO) {
        return None;
    }
    let pods = session.client.list(pod::KIND, &session.namespace, &ListParams::default()).await.ok()?;
    pods.items.iter().find(|pod| uses_claim(pod, name)).map(|pod| pod.name().to_owned())
}

pub(super) async fn import(session: &Session, args: &ImportVolumeArgs, out: &mut Output) -> Result<()> {
    let archive = open_archive(&args.archive).await?;
    provide_volume(session, &args.claim, args.node.as_deref()).await?;
    let mut outcome = upload(session, args, archive, out).await?;
    // The node has only measured the archive, since kept folders must go for it. A pipe cannot be read again.
    let is_measured = outcome.as_ref().is_err_and(|status| status.code() == Code::ResourceExhausted);
    if is_measured && args.archive != Path::new("-") && args.archive.is_file() {
        outcome = upload(session, args, open_archive(&args.archive).await?, out).await?;
    }
    let total_bytes = outcome.map_err(explain)?;
    Ok(out.line(format!("persistentvolumeclaim/{} imported ({})", args.claim, HumanBytes(total_bytes)))?)
}

/// Returns the size of the archive, or the cluster's refusal.
async fn upload(
    session: &Session,
    args: &ImportVolumeArgs,
    mut archive: Box<dyn AsyncRead + Send + Unpin>,
    out: &mut Output,
) -> Result<Result<u64, Status>> {
    let mut volumes = VolumesClient::new(session.client.patient(None).channel().await?);
    let (parts, queued) = mpsc::channel(1);
    let progress = out.progress();
    let mut total_bytes = 0;
    let send = async {
        let parts = parts;
        let mut next = ImportVolumeRequest {
            namespace: session.namespace.clone(),
            claim: args.claim.clone(),
            ..ImportVolumeRequest::default()
        };
        // After a refusal, the answer says why.
        while parts.send(next).await.is_ok() {
            let mut data = Vec::with_capacity(PART_BYTES);
            let read = archive.read_buf(&mut data).await;
            if read.with_context(|| format!("cannot read {}", args.archive.display()))? == 0 {
                break;
            }
            total_bytes += data.len() as u64;
            progress.show(&format!("imported {}", HumanBytes(total_bytes)));
            next = ImportVolumeRequest { data: data.into(), ..ImportVolumeRequest::default() };
        }
        anyhow::Ok(())
    };
    let answer = tokio::select! {
        answer = volumes.import(ReceiverStream::new(queued)) => answer,
        Err(error) = send => return Err(error),
    };
    progress.finish();
    Ok(answer.map(|_| total_bytes))
}

async fn open_archive(path: &Path) -> Result<Box<dyn AsyncRead + Send + Unpin>> {
    if path == "-" {
        ensure!(!io::stdin().is_terminal(), "standard input is a terminal: name an archive, or pipe one in");
        return Ok(Box::new(tokio::io::stdin()));
    }
    let name = path.display();
    ensure!(!path.is_dir(), "{name} is a folder: run `tar -C {name} -c . | xctl volume import CLAIM`");
    Ok(Box::new(File::open(path).await.with_context(|| format!("cannot read {name}"))?))
}

/// A claim of a built-in class waits for its first pod, which must not come before the files.
pub(super) async fn provide_volume(session: &Session, name: &str, node: Option<&str>) -> Result<()> {
    let fetch_claim = || session.client.get(CLAIMS, &session.namespace, name);
    let claim = fetch_claim().await?;
    if let Some((selected, node)) = claim.annotation(SELECTED_NODE).zip(node) {
        ensure!(
            selected == node,
            "claim {name:?} is on node {selected}: leave --node out, and move it afterwards"
        );
    }
    if spec::VOLUME_NAME.is_set(&claim) {
        return Ok(());
    }
    if claim.annotation(SELECTED_NODE).is_none() {
        let node = match node {
            Some(node) => node.to_owned(),
            None => {
                find_only_node(session).await.with_context(|| format!("claim {name:?} has no volume yet"))?
            }
        };
        let selection = Patch::annotations(&json!({SELECTED_NODE: node}));
        session.client.patch(CLAIMS, &session.namespace, name, &selection).await?;
    }
    let deadline = Instant::now() + BINDING_TIMEOUT;
    loop {
        let claim = fetch_claim().await?;
        if spec::VOLUME_NAME.is_set(&claim) {
            return Ok(());
        }
        // The leader withdraws a node that cannot have the volume.
        if claim.annotation(SELECTED_NODE).is_none() || Instant::now() >= deadline {
            bail!("claim {name:?} gets no volume: `xctl why pvc/{name}` tells why");
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn find_only_node(session: &Session) -> Result<String> {
    let nodes = session.client.list(node::KIND, "", &ListParams::default()).await;
    match nodes.as_ref().map(|nodes| &nodes.items[..]) {
        Ok([only]) => Ok(only.name().to_owned()),
        _ => bail!("choose its node with --node"),
    }
}

fn explain(status: Status) -> anyhow::Error {
    call_error(&status).into()
}
