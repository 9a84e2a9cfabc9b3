//! `xebec.node.v1.Images`: imports an archive that an administrator sends. The file has no name, so an
//! interrupted transfer leaves nothing.

use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use tokio::io::AsyncWriteExt as _;
use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::node::v1::images_server::Images;
use xebec_rpc::v1::{PushImageRequest, PushImageResponse};
use xebec_runtime::image::ImageStore;

/// The archive, and its layers after the usual compression.
const MIN_SPACE_FACTOR: u64 = 4;

#[derive(Clone)]
pub(crate) struct ImageService {
    pub(crate) data_dir: PathBuf,
}

#[tonic::async_trait]
impl Images for ImageService {
    async fn import(
        &self,
        request: Request<Streaming<PushImageRequest>>,
    ) -> Result<Response<PushImageResponse>, Status> {
        let (archive, data_dir) = (self.receive(request.into_inner()).await?, self.data_dir.clone());
        let import = move || {
            let path = PathBuf::from(format!("/proc/self/fd/{}", archive.as_raw_fd()));
            ImageStore::open(&data_dir)?.import_runnable(&path)
        };
        match tokio::task::spawn_blocking(import).await.map_err(super::unavailable)? {
            Ok(images) => {
                tracing::info!(?images, "imported a pushed archive");
                Ok(Response::new(PushImageResponse { images }))
            }
            Err(xebec_runtime::RuntimeError::Image { message, .. }) => Err(Status::invalid_argument(message)),
            Err(error) => Err(super::unavailable(error)),
        }
    }
}

impl ImageService {
    async fn receive(&self, mut parts: Streaming<PushImageRequest>) -> Result<std::fs::File, Status> {
        let PushImageRequest { size_bytes, mut data, .. } = parts.message().await?.unwrap_or_default();
        // It may be a disk of its own.
        let folder = self.data_dir.join("images");
        let disk = nix::sys::statvfs::statvfs(&folder).map_err(super::unavailable)?;
        let (needed, free) =
            (size_bytes.saturating_mul(MIN_SPACE_FACTOR), disk.blocks_available() * disk.fragment_size());
        if needed > free {
            let message =
                format!("the import needs {} MiB, and {} are free: make room", needed >> 20, free >> 20);
            return Err(Status::resource_exhausted(message));
        }
        let wrong_size = || {
            Status::invalid_argument(format!("the archive does not have the announced {size_bytes} bytes"))
        };
        let (mut file, mut missing) = (tokio::fs::File::from(tempfile::tempfile_in(folder)?), size_bytes);
        loop {
            missing = missing.checked_sub(data.len() as u64).ok_or_else(wrong_size)?;
            file.write_all(&data).await?;
            match parts.message().await? {
                Some(part) => data = part.data,
                None if missing == 0 => break,
                None => return Err(wrong_size()),
            }
        }
        file.flush().await?;
        Ok(file.into_std().await)
    }
}
