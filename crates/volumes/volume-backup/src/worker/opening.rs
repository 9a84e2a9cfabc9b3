//! Finds the key of a repository by its passphrase, and creates the repository at an empty target.
//!
//! restic takes the first key that the passphrase opens. So a target never gets a new key beside the files of another.

use anyhow::{Context as _, Result, bail, ensure};
use rustic_core::repofile::{Chunker, KeyFile, MasterKey};
use rustic_core::{ConfigOptions, Credentials, FileType, KeyOptions, OpenStatus, Repository};
use xebec_node_rpc::v1::{JobResult, RepositoryKey};

use super::backend::MasterBackend;
use super::format::hash;
use super::repository::{PlainError as _, RepositoryAccess};

/// A worker holds a few packs at a time, and so does the master for it.
const PACK_SIZE: &str = "4MiB";
/// rustic has zstd clear its tables for each file. At the usual level, that takes longer than to compress a small one.
const ZSTD_LEVEL: i32 = 1;
/// Release 0.4.0 took it from a passphrase's file as a part of the passphrase. restic leaves it out.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// What a key file gives for a passphrase.
struct OpenedKey {
    master_key: MasterKey,
    needs_mark: bool,
}

pub(super) fn open_or_create(access: &RepositoryAccess, passphrase: &str) -> Result<JobResult> {
    let words = passphrase.strip_prefix(BYTE_ORDER_MARK).unwrap_or(passphrase);
    ensure!(!words.is_empty(), "the passphrase is empty: give one");
    let has_config = !access.backend.list_files(FileType::Config)?.is_empty();
    let (repository, needs_mark) = if has_config { open(access, words)? } else { create(access, words)? };
    access.store_of(&repository)?.prove_ranges()?;
    let mut warning = String::new();
    if needs_mark && let Err(error) = repository.add_key(words, &KeyOptions::default()).plain() {
        warning = format!("restic cannot open the repository, since no key can be added to it: {error:#}");
    }
    let key = RepositoryKey {
        repository_id: repository.config().id.to_hex().to_string(),
        master_key: serde_json::to_string(&repository.key())?,
    };
    Ok(JobResult { key: Some(key), warning, ..JobResult::default() })
}

/// Also returns whether only a passphrase with the mark opens it.
fn open(access: &RepositoryAccess, words: &str) -> Result<(Repository<OpenStatus>, bool)> {
    let files = read_keys(&access.backend)?;
    let files = Vec::from_iter(files.iter().flatten());
    ensure!(
        !files.is_empty(),
        "the repository at the target has lost its key: put its folder keys back, or give another target"
    );
    let mut has_opened_key = false;
    for needs_mark in [false, true] {
        for key in files.iter().filter_map(|file| open_key(file, words, needs_mark)) {
            has_opened_key = true;
            // Release 0.4.0 may have left the key of another repository here.
            if let Ok(repository) = access.locate()?.open(&Credentials::Masterkey(key.master_key)) {
                return Ok((repository, needs_mark));
            }
        }
    }
    ensure!(
        !has_opened_key,
        "the file config of the repository at the target is damaged, or belongs to another key: put the right one \
         back, or give another target"
    );
    bail!("the target has a repository with another passphrase: give that one, or another target")
}

/// A creation writes the key first. If it has ended after that, this one finishes it.
fn create(access: &RepositoryAccess, words: &str) -> Result<(Repository<OpenStatus>, bool)> {
    for kind in [FileType::Snapshot, FileType::Index, FileType::Pack] {
        ensure!(
            access.backend.list_files(kind)?.is_empty(),
            "the target has the folder {} of a repository, but not its file config: put that back, or give an empty \
             target",
            kind.dirname()
        );
    }
    const UNFINISHED: &str = "the target has the keys of a repository without data, which this passphrase cannot \
        finish: remove its folder keys, or give another target";
    let (credentials, needs_mark) = match &read_keys(&access.backend)?[..] {
        [] => (Credentials::password(words), false),
        [Some(file)] => {
            let key =
                open_key(file, words, false).or_else(|| open_key(file, words, true)).context(UNFINISHED)?;
            (Credentials::Masterkey(key.master_key), key.needs_mark)
        }
        _ => bail!(UNFINISHED),
    };
    Ok((access.locate()?.init(&credentials, &KeyOptions::default(), &new_config()?).plain()?, needs_mark))
}

/// One that is damaged is `None`.
fn read_keys(backend: &MasterBackend) -> Result<Vec<Option<KeyFile>>> {
    let mut files = Vec::new();
    for (id, size_bytes) in backend.list_files(FileType::Key)? {
        let content = if size_bytes == 0 { None } else { backend.read(FileType::Key, &id, 0, size_bytes)? };
        let content = content.filter(|content| hash(content) == id);
        let file = content.and_then(|content| serde_json::from_slice::<KeyFile>(&content).ok());
        // rustic asserts this.
        files.push(file.filter(|file| file.n > 0));
    }
    Ok(files)
}

fn open_key(file: &KeyFile, words: &str, needs_mark: bool) -> Option<OpenedKey> {
    let passphrase = if needs_mark { format!("{BYTE_ORDER_MARK}{words}") } else { words.to_owned() };
    let mut master_key = MasterKey::new();
    (master_key.encrypt, master_key.mac.k, master_key.mac.r) =
        file.key_from_password(&passphrase).ok()?.to_keys();
    Some(OpenedKey { master_key, needs_mark })
}

/// Databases and disks change in place, so chunks of a fixed size find as much of them again as those that follow the
/// content. They also spare a rolling hash, whose tables rustic computes for each file.
fn new_config() -> Result<ConfigOptions> {
    let mut config = ConfigOptions::default();
    config.set_chunker = Some(Chunker::FixedSize);
    config.set_compression = Some(ZSTD_LEVEL);
    config.set_datapack_size = Some(PACK_SIZE.parse().map_err(anyhow::Error::msg)?);
    config.set_datapack_growfactor = Some(0);
    config.set_treepack_growfactor = Some(0);
    Ok(config)
}
