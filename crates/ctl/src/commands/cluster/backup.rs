//! `cluster backup` streams the cluster's state from a master into an encrypted file. The file gets its
//! name only once it is complete and on disk.

use std::fs::{self, File};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use indicatif::HumanBytes;
use jiff::Timestamp;
use tokio::signal::unix::{SignalKind, signal};
use tonic::{Code, Status, Streaming};
use xebec_backup::{BackupContent, BackupWriter, is_backup};
use xebec_client::{ApiError, Reason};
use xebec_files::{AtomicFile, PRIVATE_MODE, create_folder};
use xebec_rpc::error::to_status;
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{BackupRequest, BackupResponse};

use super::backup_folder;
use super::passphrase::PassphraseArgs;
use crate::output::Output;
use crate::session::Session;

/// How long a master may take to send the next part.
const PART_TIMEOUT: Duration = Duration::from_secs(60);

type FileWriter<'a> = BackupWriter<&'a mut AtomicFile>;

/// Where a backup goes, and its passphrase.
#[derive(Args)]
pub struct BackupArgs {
    /// The file to write, or a folder (DIR/) for a file that is named by the time
    #[arg(value_name = "FILE")]
    target: PathBuf,
    /// After a backup into a folder, remove all but the newest COUNT backups in it
    #[arg(long, value_name = "COUNT", value_parser = parse_count)]
    keep: Option<NonZeroUsize>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

fn parse_count(text: &str) -> Result<NonZeroUsize, &'static str> {
    text.parse().map_err(|_| "expected a number of 1 or more")
}

pub(super) async fn run(session: &Session, args: &BackupArgs, out: &mut Output) -> Result<()> {
    let receive = async |writer: &mut FileWriter<'_>| {
        let mut stream = Box::pin(open_stream(session)).await?;
        loop {
            match next_part(&mut stream).await? {
                Part::Data(chunk) => writer.add(&chunk)?,
                Part::Summary(summary) => return Ok(summary),
            }
        }
    };
    save_to_target(args, Timestamp::from_second((session.now)())?, receive, out).await
}

/// Saves content that this process has read, and prints the result as `cluster backup` does.
///
/// # Errors
/// If the file cannot be written.
pub async fn save_backup(args: &BackupArgs, content: BackupContent) -> Result<()> {
    let summary =
        Summary { revision: content.state.revision(), objects: content.state.object_count() as u64 };
    let encode = async |writer: &mut FileWriter<'_>| {
        Ok(content.encode().try_for_each(|chunk| writer.add(&chunk)).map(|()| summary)?)
    };
    save_to_target(args, Timestamp::now(), encode, &mut Output::stdio()).await
}

async fn save_to_target(
    args: &BackupArgs,
    now: Timestamp,
    write: impl AsyncFnOnce(&mut FileWriter<'_>) -> Result<Summary>,
    out: &mut Output,
) -> Result<()> {
    let target = &args.target;
    let is_folder = target.is_dir() || target.as_os_str().as_encoded_bytes().ends_with(b"/");
    ensure!(is_folder || args.keep.is_none(), "--keep needs a folder: end {} with a slash", target.display());
    ensure!(target != Path::new("-"), "a backup cannot go to standard output: name a file or a folder");
    let name = backup_folder::file_name(now);
    let path = if is_folder { target.join(&name) } else { target.clone() };
    ensure!(is_replaceable(&path), "{} exists and is not a backup: choose another name", path.display());
    let passphrase = args.passphrase.read_confirmed(out)?;
    if is_folder {
        create_folder(target).with_context(|| format!("cannot create the folder {}", target.display()))?;
    }
    let report = until_interrupted(save(&path, &passphrase, write)).await;
    out.line(report.with_context(|| format!("cannot back up to {}", path.display()))?)?;
    args.keep.map_or(Ok(()), |keep| backup_folder::prune(target, &name, keep, out))
}

/// Whether the path is free, an empty file or a backup. The final rename would replace anything else too,
/// such as a device, a link or the passphrase's file.
fn is_replaceable(path: &Path) -> bool {
    let Ok(existing) = fs::symlink_metadata(path) else { return true };
    existing.is_file() && (existing.len() == 0 || File::open(path).is_ok_and(is_backup))
}

/// Drops the work on a signal, so that it removes its temporary file.
async fn until_interrupted<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    tokio::select! {
        outcome = work => outcome,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}

/// Writes the backup, and returns the report for the user.
async fn save(
    path: &Path,
    passphrase: &[u8],
    write: impl AsyncFnOnce(&mut FileWriter<'_>) -> Result<Summary>,
) -> Result<String> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    ensure!(folder.is_dir(), "there is no folder {}: create it", folder.display());
    let mut file = AtomicFile::create_hidden(path, PRIVATE_MODE)?;
    let mut writer = BackupWriter::new(&mut file, passphrase)?;
    let Summary { revision, objects } = write(&mut writer).await?;
    let hash = writer.finish()?;
    file.commit()?;
    let size = HumanBytes(fs::metadata(path)?.len());
    Ok(format!("saved {}: {objects} objects at revision {revision}, {size}\nsha256 {hash}", path.display()))
}

async fn open_stream(session: &Session) -> Result<Streaming<BackupResponse>> {
    let response = session.client.call_service(true, |channel| async move {
        ClusterClient::new(channel).backup(BackupRequest {}).await.map_err(skip_outdated_master)
    });
    Ok(response.await?.into_inner())
}

/// Makes the client try the next master: during an upgrade only some can take a backup.
fn skip_outdated_master(status: Status) -> Status {
    if status.code() != Code::Unimplemented {
        return status;
    }
    to_status(&ApiError::new(Reason::ServiceUnavailable, "this master's version has no backups: upgrade it"))
}

async fn next_part(stream: &mut Streaming<BackupResponse>) -> Result<Part> {
    let why = match tokio::time::timeout(PART_TIMEOUT, stream.message()).await {
        Ok(Ok(Some(response))) => return response.part.context("the master is newer: upgrade xctl"),
        Ok(Ok(None)) => "it shuts down".to_owned(),
        Ok(Err(status)) => status.message().to_owned(),
        Err(_) => format!("nothing arrived for {PART_TIMEOUT:?}"),
    };
    bail!("the master stopped sending ({why}): try again")
}
