//! `cluster backup` streams the cluster's state from a master into an encrypted file. The file gets its
//! name only once it is complete, on this host or in a bucket.

mod folder;
pub(crate) mod verify;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use futures::future::LocalBoxFuture;
use futures::{Stream, TryFutureExt as _, stream};
use indicatif::HumanBytes;
use jiff::Timestamp;
use tonic::Streaming;
use xebec_cluster_backup::file_names::file_name;
use xebec_cluster_backup::s3::RetryPolicy;
use xebec_cluster_backup::{BackupContent, BackupLocation, UnfinishedBackup, WrittenBackup};
use xebec_files::create_folder;
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{BackupRequest, BackupResponse};

use super::passphrase::PassphraseArgs;
use crate::output::{self, Output};
use crate::session::Session;
use crate::signals::until_interrupted;

/// How long a master may take to send the next part.
const PART_TIMEOUT: Duration = Duration::from_secs(60);

/// Where a backup goes, and its passphrase.
#[derive(Args)]
#[command(subcommand_negates_reqs = true, disable_help_subcommand = true)]
pub struct BackupArgs {
    /// The file to write, or a folder (DIR/ or s3://BUCKET/DIR/) for a file that is named by the time
    #[arg(value_name = "FILE", required = true)]
    target: Option<PathBuf>,
    /// After a backup into a folder, remove all but the newest COUNT backups in it
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    keep: Option<NonZeroUsize>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

#[derive(Args)]
pub(crate) struct BackupCommand {
    #[command(flatten)]
    args: BackupArgs,
    #[command(subcommand)]
    action: Option<BackupAction>,
}

#[derive(Subcommand)]
enum BackupAction {
    /// Check that a backup is intact, and that the passphrase opens it
    Verify {
        /// A backup, or a folder (DIR/ or s3://BUCKET/DIR/) for its newest one
        file: PathBuf,
    },
}

impl BackupCommand {
    /// What `backup verify` is to read, and its passphrase.
    pub(crate) fn verification(&self) -> Option<(&Path, &PassphraseArgs)> {
        let BackupAction::Verify { file } = self.action.as_ref()?;
        let BackupArgs { target: None, keep: None, passphrase } = &self.args else { return None };
        Some((file.as_path(), passphrase))
    }
}

fn parse_location(argument: &Path) -> Result<BackupLocation> {
    let location = BackupLocation::parse(argument, |variable| std::env::var(variable).ok())?;
    Ok(location.with_retries(RetryPolicy::PATIENT.with_report(output::warning)))
}

fn parse_count(text: &str) -> Result<NonZeroUsize, &'static str> {
    text.parse().map_err(|_| "expected a number of 1 or more")
}

pub(super) async fn run(session: &Session, command: &BackupCommand, out: &mut Output) -> Result<()> {
    // A valid `backup verify` needs no session, and does not get here.
    ensure!(command.action.is_none(), "`backup verify` takes one file and no --keep");
    let receive = async |mut parts| anyhow::Ok(Some((next_part(&mut parts).await?, parts)));
    let parts = Box::pin(open_stream(session)).map_ok(|parts| stream::try_unfold(parts, receive));
    let now = Timestamp::from_second((session.now)())?;
    save_to_target(&command.args, now, parts.try_flatten_stream(), out).await
}

/// Saves content that this process has read, and prints the result as `cluster backup` does.
///
/// # Errors
/// If the file cannot be written.
pub fn save_backup(args: &BackupArgs, content: BackupContent) -> LocalBoxFuture<'_, Result<()>> {
    Box::pin(async move {
        let summary =
            Summary { revision: content.state.revision(), objects: content.state.object_count() as u64 };
        let parts = content.encode().map(Part::Data).chain([Part::Summary(summary)]).map(Ok);
        save_to_target(args, Timestamp::now(), stream::iter(parts), &mut Output::stdio()).await
    })
}

async fn save_to_target(
    args: &BackupArgs,
    now: Timestamp,
    parts: impl Stream<Item = Result<Part>>,
    out: &mut Output,
) -> Result<()> {
    let target = args.target.as_deref().expect("clap requires the file unless there is a subcommand");
    ensure!(target != Path::new("-"), "a backup cannot go to standard output: name a file or a folder");
    let target = parse_location(target)?;
    let is_folder = target.is_folder();
    ensure!(is_folder || args.keep.is_none(), "--keep needs a folder: end {target} with a slash");
    let file = if is_folder { target.join(&file_name(now)) } else { target.clone() };
    let failure = || format!("cannot back up to {file}");
    ensure!(
        file.is_replaceable().await.with_context(failure)?,
        "{file} exists and is not a backup: choose another name"
    );
    let passphrase = args.passphrase.read_confirmed(out)?;
    if is_folder && let BackupLocation::Local(path) = &target {
        create_folder(path).with_context(|| format!("cannot create the folder {target}"))?;
    }
    let saved = save(&file, &passphrase, parts).await.with_context(failure)?;
    let (Summary { revision, objects }, WrittenBackup { bytes, sha256 }) = saved;
    let size = HumanBytes(bytes);
    out.line(format!("saved {file}: {objects} objects at revision {revision}, {size}\nsha256 {sha256}"))?;
    match args.keep {
        Some(keep) => folder::prune(&target, now, keep, out).await,
        None => Ok(()),
    }
}

async fn save(
    file: &BackupLocation,
    passphrase: &[u8],
    parts: impl Stream<Item = Result<Part>>,
) -> Result<(Summary, WrittenBackup)> {
    let mut backup = UnfinishedBackup::begin(file).await?;
    let saved = until_interrupted(backup.complete(passphrase, parts)).await;
    if saved.is_err()
        && let Err(error) = until_interrupted(backup.abort()).await
    {
        output::warning(&format!("{error:#}"));
    }
    saved
}

async fn open_stream(session: &Session) -> Result<Streaming<BackupResponse>> {
    let response = session.client.call_service(true, |channel| async move {
        ClusterClient::new(channel).backup(BackupRequest {}).await
    });
    Ok(response.await?.into_inner())
}

async fn next_part(stream: &mut Streaming<BackupResponse>) -> Result<Part> {
    let why = match tokio::time::timeout(PART_TIMEOUT, stream.message()).await {
        Ok(Ok(Some(response))) => return response.part.context("the master is newer: upgrade xctl"),
        Ok(Ok(None)) => "it shuts down".to_owned(),
        Ok(Err(status)) => xebec_client::call_error(&status).message,
        Err(_) => format!("nothing arrived for {PART_TIMEOUT:?}"),
    };
    bail!("the master stopped sending ({why}): try again")
}
