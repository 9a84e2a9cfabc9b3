//! Where a backup, or a folder of them, is: on this host or in a bucket.

use std::fmt;
use std::fs::{self, File};
use std::io::Seek as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use reqwest::StatusCode;
use xebec_backup::is_backup;

use super::bucket::{Bucket, StorageRefusal};

const S3_SCHEME: &str = "s3://";
/// Enough of a file to tell a backup.
const HEAD_BYTES: u64 = 64;

#[derive(Clone)]
pub(super) enum BackupLocation {
    Local(PathBuf),
    Remote { bucket: Arc<Bucket>, key: String },
}

impl BackupLocation {
    pub(super) fn parse(argument: &Path) -> Result<Self> {
        let Some(rest) = argument.to_str().and_then(|text| text.strip_prefix(S3_SCHEME)) else {
            return Ok(Self::Local(argument.to_owned()));
        };
        let (name, key) = rest.split_once('/').unwrap_or((rest, ""));
        // A URL cannot express them, and would name another object.
        let has_dots = key.split('/').any(|segment| matches!(segment, "." | ".."));
        ensure!(!has_dots, "{} has a folder named . or ..: leave it out", argument.display());
        let bucket = Arc::new(Bucket::open(name, |variable| std::env::var(variable).ok())?);
        Ok(Self::Remote { bucket, key: key.to_owned() })
    }

    pub(super) fn is_folder(&self) -> bool {
        match self {
            Self::Local(path) => path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator),
            Self::Remote { key, .. } => key.is_empty() || key.ends_with('/'),
        }
    }

    pub(super) fn join(&self, name: &str) -> Self {
        match self {
            Self::Local(path) => Self::Local(path.join(name)),
            Self::Remote { bucket, key } => {
                Self::Remote { bucket: Arc::clone(bucket), key: format!("{key}{name}") }
            }
        }
    }

    /// The names of this folder's files that begin with `start`.
    pub(super) async fn list(&self, start: &str) -> Result<Vec<String>> {
        Ok(match self {
            Self::Local(path) => (fs::read_dir(path)?.flatten())
                .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()))
                .filter_map(|entry| entry.file_name().into_string().ok())
                .filter(|name| name.starts_with(start))
                .collect(),
            Self::Remote { bucket, key } => (bucket.list(&format!("{key}{start}")).await?.iter())
                .filter_map(|found| Some(found.strip_prefix(key)?.to_owned()))
                .collect(),
        })
    }

    pub(super) async fn remove(&self) -> Result<()> {
        match self {
            Self::Local(path) => Ok(fs::remove_file(path)?),
            Self::Remote { bucket, key } => bucket.remove(key).await,
        }
    }

    /// The file, or a temporary copy of the object.
    pub(super) async fn open(&self) -> Result<File> {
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
    pub(super) async fn is_replaceable(&self) -> Result<bool> {
        match self {
            Self::Local(path) => Ok(fs::symlink_metadata(path).ok().is_none_or(|existing| {
                existing.is_file() && (existing.len() == 0 || File::open(path).is_ok_and(is_backup))
            })),
            Self::Remote { bucket, key } => {
                let mut head = Vec::new();
                let Err(error) = bucket.download(key, &mut head, HEAD_BYTES).await else {
                    return Ok(head.is_empty() || is_backup(head.as_slice()));
                };
                match error.downcast_ref::<StorageRefusal>().map(|refusal| refusal.status) {
                    // Credentials that may only write must do.
                    Some(StatusCode::NOT_FOUND | StatusCode::FORBIDDEN) => Ok(true),
                    _ => Err(error),
                }
            }
        }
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
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// An object on a server that answers one request with this status.
    fn object_with_status(status: u16) -> BackupLocation {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let endpoint = format!("http://{}", listener.local_addr().expect("bound"));
        thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            BufReader::new(&stream).lines().find(|line| line.as_ref().is_ok_and(String::is_empty));
            write!(stream, "HTTP/1.1 {status} -\r\ncontent-length: 0\r\n\r\n").expect("sent");
        });
        let variable = |name: &str| Some(if name.contains("ENDPOINT") { &endpoint } else { "x" }.to_owned());
        BackupLocation::Remote {
            bucket: Arc::new(Bucket::open("hold", variable).expect("valid")),
            key: "a".into(),
        }
    }

    #[tokio::test]
    async fn failed_read_does_not_mean_a_free_name() {
        for (status, expected) in [(404, Some(true)), (403, Some(true)), (400, None), (409, None)] {
            assert_eq!(object_with_status(status).is_replaceable().await.ok(), expected, "{status}");
        }
    }
}
