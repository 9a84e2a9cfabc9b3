//! A backup on its way to a file or a bucket. It gets its name only once it is complete.

use std::io::{self, Write};
use std::path::Path;
use std::pin::pin;

use anyhow::{Context as _, Result, ensure};
use futures::{Stream, TryStreamExt as _};
use xebec_files::{AtomicFile, PRIVATE_MODE};
use xebec_rpc::v1::backup_response::{Part, Summary};
use xebec_web_client::s3::MultipartUpload;

use crate::{BackupLocation, BackupWriter, WrittenBackup};

/// After a failure, call [`UnfinishedBackup::abort`].
pub struct UnfinishedBackup<'a>(BackupSink<'a>);

enum BackupSink<'a> {
    /// `None` once it has its name.
    File(Option<AtomicFile>),
    Upload(MultipartUpload<'a>),
}

impl<'a> UnfinishedBackup<'a> {
    /// Creates a hidden file, or begins an upload.
    pub async fn begin(location: &'a BackupLocation) -> Result<Self> {
        Ok(Self(match location {
            BackupLocation::Local(path) => {
                let folder =
                    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
                ensure!(folder.is_dir(), "there is no folder {}: create it", folder.display());
                BackupSink::File(Some(AtomicFile::create_hidden(path, PRIVATE_MODE)?))
            }
            BackupLocation::Remote { bucket, key } => BackupSink::Upload(bucket.begin_upload(key).await?),
        }))
    }

    /// Encrypts the parts up to their summary, and gives the backup its name. It blocks while it derives the key, and
    /// while it writes to a disk.
    pub async fn complete(
        &mut self,
        passphrase: &[u8],
        parts: impl Stream<Item = Result<Part>>,
    ) -> Result<(Summary, WrittenBackup)> {
        let mut parts = pin!(parts);
        let mut writer = BackupWriter::new(&mut self.0, passphrase)?;
        let summary = loop {
            match parts.try_next().await?.context("the backup is incomplete")? {
                Part::Data(chunk) => writer.add(&chunk)?,
                Part::Summary(summary) => break summary,
            }
            if let BackupSink::Upload(upload) = writer.get_mut() {
                upload.send_full_parts().await?;
            }
        };
        let written = writer.finish()?;
        match &mut self.0 {
            BackupSink::File(file) => file.take().expect("a backup is completed once").commit()?,
            BackupSink::Upload(upload) => upload.finish().await?,
        }
        Ok((summary, written))
    }

    /// Removes what has been written.
    pub async fn abort(self) -> Result<()> {
        match self.0 {
            BackupSink::File(_) => Ok(()),
            BackupSink::Upload(upload) => {
                upload.abort().await.context("parts of an unfinished upload stay in the bucket")
            }
        }
    }
}

impl BackupSink<'_> {
    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Self::File(file) => file.as_mut().expect("a backup is completed once"),
            Self::Upload(upload) => upload,
        }
    }
}

impl Write for BackupSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.writer().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer().flush()
    }
}
