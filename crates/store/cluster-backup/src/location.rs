//! Where a backup, or a folder of them, is: on this host or in a bucket.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use tokio::task::spawn_blocking;
use xebec_files::{AtomicFile, PRIVATE_MODE, create_folder, if_found, sync_folder};
use xebec_web_client::s3::{BucketNotice, ListedFile, RetryPolicy, S3Bucket, StorageRefusal};

use crate::is_backup;

const S3_SCHEME: &str = "s3://";
/// Enough of a file to tell a backup.
const HEAD_BYTES: u64 = 64;

/// A file or a folder.
#[derive(Clone)]
pub enum BackupLocation {
    /// On this host.
    Local(PathBuf),
    /// In a bucket.
    Remote {
        /// The bucket.
        bucket: Arc<S3Bucket>,
        /// That of a folder is empty, or ends with a slash.
        key: String,
    },
}

impl BackupLocation {
    /// Reads a path or an `s3://` address. `variable` looks up the settings of a bucket.
    pub fn parse(argument: &Path, variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
        let Some(rest) = argument.to_str().and_then(|text| text.strip_prefix(S3_SCHEME)) else {
            return Ok(Self::Local(argument.to_owned()));
        };
        let (name, key) = rest.split_once('/').unwrap_or((rest, ""));
        // A URL cannot express them, and would name another object.
        let has_dots = key.split('/').any(|segment| matches!(segment, "." | ".."));
        ensure!(!has_dots, "{} has a folder named . or ..: leave it out", argument.display());
        let bucket = Arc::new(S3Bucket::open(name, variable)?);
        Ok(Self::Remote { bucket, key: key.to_owned() })
    }

    /// The same place, for whose bucket this policy replaces [`RetryPolicy::PATIENT`].
    #[must_use]
    pub fn with_retries(&self, retries: RetryPolicy) -> Self {
        match self {
            Self::Local(_) => self.clone(),
            Self::Remote { bucket, key } => {
                Self::Remote { bucket: Arc::new(bucket.with_retries(retries)), key: key.clone() }
            }
        }
    }

    /// What will harm the backups in this folder later. It finds more once the folder has a file.
    pub async fn notices(&self) -> Vec<BucketNotice> {
        match self {
            Self::Local(_) => Vec::new(),
            Self::Remote { bucket, key } => Box::pin(bucket.notices(key)).await,
        }
    }

    /// Whether it is a folder, or is written like one.
    pub fn is_folder(&self) -> bool {
        match self {
            Self::Local(path) => path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator),
            Self::Remote { key, .. } => key.is_empty() || key.ends_with('/'),
        }
    }

    /// A place below this folder. The name of a folder ends with a slash.
    pub fn join(&self, name: &str) -> Self {
        match self {
            Self::Local(path) => Self::Local(path.join(name)),
            Self::Remote { bucket, key } => {
                Self::Remote { bucket: Arc::clone(bucket), key: format!("{key}{name}") }
            }
        }
    }

    /// The files of this folder whose names begin with `start`, and those up to `depth` folders further down.
    pub async fn list(&self, start: &str, depth: usize) -> Result<Vec<ListedFile>> {
        let mut files = match self {
            Self::Local(path) => on_disk(path, move |path| list_folder(path, depth)).await?,
            Self::Remote { bucket, key } => {
                let below = |found: ListedFile| {
                    Some(ListedFile { name: found.name.strip_prefix(key)?.to_owned(), ..found })
                };
                bucket.list(&format!("{key}{start}")).await?.into_iter().filter_map(below).collect()
            }
        };
        files.retain(|file| file.name.starts_with(start) && file.name.matches('/').count() <= depth);
        Ok(files)
    }

    /// The part of the file within `range`, or `None` if the file is missing.
    pub async fn read(&self, range: Range<u64>) -> Result<Option<Bytes>> {
        match self {
            Self::Local(path) => on_disk(path, move |path| if_found(read_range(path, range))).await,
            Self::Remote { bucket, key } => bucket.read(key, range).await,
        }
    }

    /// The file appears only once it is whole and durable.
    pub async fn write(&self, content: Bytes) -> Result<()> {
        match self {
            Self::Local(path) => on_disk(path, move |path| write_file(path, &content)).await,
            Self::Remote { bucket, key } => bucket.write(key, content).await,
        }
    }

    /// Succeeds also if the file is missing.
    pub async fn remove(&self) -> Result<()> {
        match self {
            Self::Local(path) => on_disk(path, remove_file).await,
            Self::Remote { bucket, key } => bucket.remove(key).await,
        }
    }

    /// The file, or a temporary copy of the object.
    pub async fn open(&self) -> Result<File> {
        match self {
            Self::Local(path) => {
                ensure!(fs::metadata(path)?.is_file(), "not a regular file: name one backup file");
                Ok(File::open(path)?)
            }
            Self::Remote { bucket, key } => {
                let mut copy =
                    tempfile::tempfile().context("cannot create a temporary file: check TMPDIR")?;
                bucket.download(key, &mut copy, u64::MAX).await?;
                copy.rewind()?;
                Ok(copy)
            }
        }
    }

    /// Whether the name is free, an empty file or a backup. Saving would replace anything else too, such as a
    /// device, a link or the passphrase's file.
    pub async fn is_replaceable(&self) -> Result<bool> {
        match self {
            Self::Local(path) => Ok(fs::symlink_metadata(path).ok().is_none_or(|existing| {
                existing.is_file() && (existing.len() == 0 || File::open(path).is_ok_and(is_backup))
            })),
            Self::Remote { bucket, key } => {
                let mut head = Vec::new();
                let Err(error) = bucket.download(key, &mut head, HEAD_BYTES).await else {
                    return Ok(head.is_empty() || is_backup(head.as_slice()));
                };
                // Credentials that may only write must do.
                let is_free = |refusal: &StorageRefusal| refusal.is_not_found() || refusal.is_forbidden();
                if error.downcast_ref().is_some_and(is_free) { Ok(true) } else { Err(error) }
            }
        }
    }
}

/// Whether a write to a location has failed because that is full.
pub fn is_out_of_room(error: &anyhow::Error) -> bool {
    let is_disk_full =
        |error: &io::Error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
    error.downcast_ref().is_some_and(is_disk_full)
        || error.downcast_ref().is_some_and(StorageRefusal::is_out_of_room)
}

/// The folder may be on a slow disk, or on a share.
async fn on_disk<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let path = path.to_owned();
    Ok(spawn_blocking(move || work(&path)).await??)
}

fn list_folder(folder: &Path, depth: usize) -> io::Result<Vec<ListedFile>> {
    let mut files = Vec::new();
    for entry in if_found(fs::read_dir(folder))?.into_iter().flatten() {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        let Some(metadata) = if_found(entry.metadata())? else { continue };
        if metadata.is_file() {
            files.push(ListedFile { name, size_bytes: metadata.len() });
        } else if metadata.is_dir() && depth > 0 {
            let below = list_folder(&entry.path(), depth - 1)?.into_iter();
            files.extend(below.map(|file| ListedFile { name: format!("{name}/{}", file.name), ..file }));
        }
    }
    Ok(files)
}

fn read_range(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let mut file = File::open(path)?;
    let length = range.end.min(file.metadata()?.len()).saturating_sub(range.start);
    let mut content = Vec::with_capacity(length.try_into().map_err(io::Error::other)?);
    file.seek(SeekFrom::Start(range.start))?;
    file.take(length).read_to_end(&mut content)?;
    Ok(content.into())
}

fn write_file(path: &Path, content: &[u8]) -> io::Result<()> {
    path.parent().map(create_folder).transpose()?;
    let mut file = AtomicFile::create_hidden(path, PRIVATE_MODE)?;
    file.write_all(content)?;
    file.commit()
}

fn remove_file(path: &Path) -> io::Result<()> {
    match if_found(fs::remove_file(path))?.and(path.parent()) {
        Some(folder) => sync_folder(folder),
        None => Ok(()),
    }
}

impl fmt::Display for BackupLocation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(path) => path.display().fmt(formatter),
            Self::Remote { bucket, key } => write!(formatter, "{S3_SCHEME}{}/{key}", bucket.name()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// An object on a server that answers one request with this status and body.
    fn object_with_answer(status: u16, body: &'static str) -> BackupLocation {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let endpoint = format!("http://{}", listener.local_addr().expect("bound"));
        thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            BufReader::new(&stream).lines().find(|line| line.as_ref().is_ok_and(String::is_empty));
            write!(stream, "HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}", body.len())
                .expect("sent");
        });
        let variable = |name: &str| match name {
            "AWS_ENDPOINT_URL" => Some(endpoint.clone()),
            _ => name.contains("KEY").then(|| "x".to_owned()),
        };
        BackupLocation::Remote {
            bucket: Arc::new(S3Bucket::open("hold", variable).expect("valid")),
            key: "a".into(),
        }
    }

    #[tokio::test]
    async fn failed_read_does_not_mean_a_free_name() {
        for (status, expected) in [(404, Some(true)), (403, Some(true)), (400, None), (409, None)] {
            assert_eq!(object_with_answer(status, "").is_replaceable().await.ok(), expected, "{status}");
        }
        let cold = object_with_answer(403, "<Error><Code>InvalidObjectState</Code></Error>");
        assert!(cold.is_replaceable().await.is_err_and(|error| error.to_string().contains("cold storage")));
    }
}
