//! `xebec.node.v1.Images`: imports an archive that an administrator sends. The file has no name, so an
//! interrupted transfer leaves nothing.

use std::os::fd::AsRawFd as _;
use std::path::PathBuf;

use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::node::v1::images_server::Images;
use xebec_rpc::upload;
use xebec_rpc::v1::{PushImageRequest, PushImageResponse};
use xebec_runtime::image::ImageStore;

use crate::config::AgentConfig;
use crate::node::eviction_signal::EvictionSignal;
use crate::node::eviction_thresholds::EvictionConfig;

/// The archive, and its layers after the usual compression.
const MIN_SPACE_FACTOR: u64 = 4;

#[derive(Clone)]
pub(crate) struct ImageService {
    data_dir: PathBuf,
    eviction: EvictionConfig,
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
    pub(crate) fn new(config: &AgentConfig) -> Self {
        Self { data_dir: config.data_dir.clone(), eviction: config.eviction.clone() }
    }

    async fn receive(&self, mut parts: Streaming<PushImageRequest>) -> Result<std::fs::File, Status> {
        let first = parts.message().await?.unwrap_or_default();
        // It may be a disk of its own.
        let folder = self.data_dir.join("images");
        let disk = nix::sys::statvfs::statvfs(&folder).map_err(super::unavailable)?;
        let [free, capacity] =
            [disk.blocks_available(), disk.blocks()].map(|blocks| blocks * disk.fragment_size());
        check_room(&self.eviction, first.size_bytes, free, capacity)?;
        let mut file = tokio::fs::File::from(tempfile::tempfile_in(folder)?);
        upload::write_parts(first, parts, &mut file).await?;
        Ok(file.into_std().await)
    }
}

/// An import must not make the node evict pods.
fn check_room(eviction: &EvictionConfig, size_bytes: u64, free: u64, capacity: u64) -> Result<(), Status> {
    let usable = free.saturating_sub(eviction.reserved_amount(EvictionSignal::ImageFs, capacity));
    let needed = size_bytes.saturating_mul(MIN_SPACE_FACTOR);
    if needed <= usable {
        return Ok(());
    }
    let (needed, usable) = (needed.div_ceil(1 << 20), usable >> 20);
    Err(Status::resource_exhausted(format!(
        "the import needs {needed} MiB, and {usable} are free above the eviction threshold: make room"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_stays_above_the_eviction_threshold() {
        let check = |mib: u64| check_room(&EvictionConfig::default(), mib << 20, 190 << 20, 1000 << 20);
        assert!(check(10).is_ok());
        assert_eq!(
            check(11).expect_err("refused").message(),
            "the import needs 44 MiB, and 40 are free above the eviction threshold: make room"
        );
    }
}
