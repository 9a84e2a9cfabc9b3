//! `image push`: puts the images of an archive on nodes, without a registry.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use clap::Subcommand;
use futures::{StreamExt as _, stream};
use tonic::Code;
use xebec_client::{ListParams, call_error};
use xebec_model::node;
use xebec_rpc::upload;
use xebec_rpc::v1::cluster_client::ClusterClient;

use crate::cli::selectors;
use crate::output::Output;
use crate::session::Session;

const PARALLEL_NODES: usize = 4;

#[derive(Subcommand)]
pub(crate) enum ImageCommand {
    /// Put the images of an archive on all nodes
    Push {
        /// The output of `docker save`, or an OCI archive
        archive: PathBuf,
        /// Select nodes by label, such as kubernetes.io/arch=arm64
        #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
        selector: Option<String>,
    },
}

/// A node that fails does not keep the others from their images.
pub(crate) async fn run(session: &Session, command: ImageCommand, out: &mut Output) -> Result<()> {
    let ImageCommand::Push { archive, selector } = command;
    let archive = &archive;
    let name = archive.display();
    let found = archive.metadata().with_context(|| format!("cannot read {name}"))?;
    ensure!(found.is_file(), "{name} is not a file: write the archive with `docker save -o FILE`");
    let params = ListParams { label_selector: selector.unwrap_or_default(), ..ListParams::default() };
    let nodes = session.client.list(node::KIND, "", &params).await?.items;
    ensure!(!nodes.is_empty(), "no nodes found");
    let pushes =
        nodes.iter().map(|node| async move { (node.name(), push(session, node.name(), archive).await) });
    let mut pushes = stream::iter(pushes).buffered(PARALLEL_NODES);
    let mut failed = 0;
    while let Some((node, pushed)) = pushes.next().await {
        failed += usize::from(pushed.is_err());
        match pushed {
            Ok(images) => out.line(format!("node/{node} has {}", images.join(", ")))?,
            Err(error) => out.error(&format!("node/{node}: {error:#}")),
        }
    }
    ensure!(failed == 0, "{failed} of {} nodes did not get the images", nodes.len());
    Ok(())
}

async fn push(session: &Session, node: &str, archive: &Path) -> Result<Vec<String>> {
    let parts = upload::read_parts(archive, node).await?;
    match ClusterClient::new(session.client.patient(None).channel().await?).push_image(parts).await {
        Ok(answer) => Ok(answer.into_inner().images),
        Err(status) if status.code() == Code::Unimplemented => {
            Err(anyhow!("the masters are too old for this: upgrade them"))
        }
        Err(status) => Err(call_error(&status).into()),
    }
}
