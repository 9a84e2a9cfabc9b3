//! `image push`: puts the images of an archive on nodes, without a registry.

mod push_records;

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use futures::{StreamExt as _, stream};
use tempfile::NamedTempFile;
use tokio::fs::File;
use tokio::io::AsyncRead;
use xebec_client::{ListParams, call_error};
use xebec_model::image_push::ImagePush;
use xebec_model::node;
use xebec_rpc::upload;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ArchiveId, PushImageRequest};

use crate::cli::selectors;
use crate::output::Output;
use crate::session::Session;
use crate::signals::until_interrupted;

const PARALLEL_NODES: usize = 4;
const NO_ROOM: &str = "cannot copy the archive to a temporary file: point TMPDIR to a disk with room";

#[derive(Subcommand)]
pub(crate) enum ImageCommand {
    /// Put the images of an archive on all nodes
    Push {
        /// The output of `docker save`, or an OCI archive; - for standard input
        archive: PathBuf,
        /// Select nodes by label, such as kubernetes.io/arch=arm64
        #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
        selector: Option<String>,
    },
}

pub(crate) async fn run(session: &Session, command: ImageCommand, out: &mut Output) -> Result<()> {
    let ImageCommand::Push { archive, selector } = command;
    until_interrupted(Box::pin(push_to_nodes(session, &archive, selector.unwrap_or_default(), out))).await
}

/// A node that fails does not keep the others from their images.
async fn push_to_nodes(session: &Session, archive: &Path, selector: String, out: &mut Output) -> Result<()> {
    let copy = copy_if_pipe(archive).await?;
    let archive = copy.as_ref().map_or(archive, NamedTempFile::path);
    let params = ListParams { label_selector: selector.clone(), ..ListParams::default() };
    let nodes = session.client.list(node::KIND, "", &params).await?.items;
    ensure!(!nodes.is_empty(), "no nodes found");
    let sha256 =
        upload::hash_file(archive).await.with_context(|| format!("cannot read {}", archive.display()))?;
    let new = ImagePush { sha256, size_bytes: archive.metadata()?.len(), selector, ..ImagePush::default() };
    // The present nodes get the images even if a quota or a policy refuses the record.
    let record = push_records::begin(&session.client, new).await;
    let id = &record.as_ref().ok().map(|it| ArchiveId { number: it.number, sha256: it.sha256.clone() });

    let pushes = nodes
        .iter()
        .map(|node| async move { (node.name(), push(session, node.name(), archive, id.clone()).await) });
    let mut pushes = stream::iter(pushes).buffered(PARALLEL_NODES);
    let mut failed = 0;
    let mut images = Vec::new();
    while let Some((node, pushed)) = pushes.next().await {
        failed += usize::from(pushed.is_err());
        match pushed {
            Ok(imported) => {
                images = imported;
                out.line(format!("node/{node} has {}", images.join(", ")))?;
            }
            Err(error) => out.error(&format!("node/{node}: {error:#}")),
        }
    }
    let recorded =
        async { push_records::finish(&session.client, &ImagePush { images, ..record? }).await }.await;
    if failed < nodes.len() {
        match recorded {
            Ok(()) if failed > 0 => {
                out.note("the leader goes on trying to copy the images to the other nodes")?
            }
            Ok(()) => {}
            Err(error) => {
                out.note(format!("warning: nodes that join later may not get the images: {error:#}"))?
            }
        }
    }
    ensure!(failed == 0, "{failed} of {} nodes did not get the images", nodes.len());
    Ok(())
}

/// Each node needs the size first, and reads the archive from its start.
async fn copy_if_pipe(archive: &Path) -> Result<Option<NamedTempFile>> {
    let name = archive.display();
    let mut pipe: Box<dyn AsyncRead + Send + Unpin> = if archive == "-" {
        ensure!(
            !io::stdin().is_terminal(),
            "standard input is a terminal: run `docker save NAME | xctl image push -`"
        );
        Box::new(tokio::io::stdin())
    } else {
        let file = File::open(archive).await.with_context(|| format!("cannot read {name}"))?;
        let kind = file.metadata().await?.file_type();
        if kind.is_file() {
            return Ok(None);
        }
        ensure!(!kind.is_dir(), "{name} is not a file: write the archive with `docker save -o FILE`");
        Box::new(file)
    };
    let copy = NamedTempFile::new().context(NO_ROOM)?;
    let mut writer = File::from_std(copy.as_file().try_clone()?);
    let size_bytes = tokio::io::copy(&mut pipe, &mut writer).await.context(NO_ROOM)?;
    ensure!(size_bytes > 0, "the pipe is empty: check the command that writes the archive");
    Ok(Some(copy))
}

async fn push(
    session: &Session,
    node: &str,
    archive: &Path,
    mut id: Option<ArchiveId>,
) -> Result<Vec<String>> {
    let parts = upload::read_parts(archive, node).await?;
    let parts = parts.map(move |part| PushImageRequest { keep_as: id.take(), ..part });
    match ClusterClient::new(session.client.patient(None).channel().await?).push_image(parts).await {
        Ok(answer) => Ok(answer.into_inner().images),
        Err(status) => Err(call_error(&status).into()),
    }
}
