//! `cluster backup verify` reads a backup as a restore does, and writes nothing. It needs no kubeconfig.

use std::fs::File;
use std::path::Path;

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use xebec_cluster_backup::{BackupError, BackupFile, staging};

use super::{folder, parse_location};
use crate::commands::cluster::passphrase::PassphraseArgs;
use crate::output::Output;

/// A backup that is intact.
pub(crate) struct VerifiedBackup {
    pub(crate) name: String,
    pub(crate) taken_at: Timestamp,
    pub(crate) objects: usize,
    revision: u64,
    file: BackupFile<File>,
    passphrase: Vec<u8>,
}

impl VerifiedBackup {
    /// Decrypts the file once more, into a master's data folder.
    pub(crate) fn stage(&mut self, data_dir: &Path) -> Result<(), BackupError> {
        staging::store(data_dir, self.file.decrypt_chunks(&self.passphrase)?)
    }
}

pub(crate) async fn run(source: &Path, passphrase: &PassphraseArgs, out: &mut Output) -> Result<()> {
    let VerifiedBackup { name, taken_at, objects, revision, .. } = read(source, passphrase, out).await?;
    Ok(out.line(format!("{name} is intact: {objects} objects at revision {revision}, of {taken_at:.0}"))?)
}

/// Reads a backup, or the newest one of a folder.
pub(crate) async fn read(
    source: &Path,
    passphrase: &PassphraseArgs,
    out: &mut Output,
) -> Result<VerifiedBackup> {
    let mut location = parse_location(source)?;
    if location.is_folder() {
        location = folder::newest(&location).await.with_context(|| location.to_string())?;
    }
    let name = || location.to_string();
    let mut file = BackupFile::verify(location.open().await.with_context(name)?).with_context(name)?;
    let passphrase = passphrase.read(out)?;
    let content = file.decrypt(&passphrase).with_context(name)?;
    let taken_at = Timestamp::from_microsecond(content.taken_at_us).with_context(name)?;
    let objects = content.state.object_count();
    let revision = content.state.revision();
    Ok(VerifiedBackup { name: name(), taken_at, objects, revision, file, passphrase })
}
