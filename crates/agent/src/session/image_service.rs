//! `xebec.node.v1.Images`: imports an archive that an administrator sends. The file has no name, so an
//! interrupted transfer leaves nothing.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use xebec_rpc::node::v1::images_server::Images;
use xebec_rpc::upload;
use xebec_rpc::v1::{PushImageRequest, PushImageResponse};
use xebec_runtime::RuntimeError;
use xebec_runtime::image::ImageStore;

use crate::config::AgentConfig;
use crate::node::eviction_thresholds::EvictionConfig;

/// The archive, and its layers after the usual compression.
const MIN_SPACE_FACTOR: u64 = 4;
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(20);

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
        let images = self.unpack(self.receive(request.into_inner()).await?).await?;
        tracing::info!(?images, "imported a pushed archive");
        Ok(Response::new(PushImageResponse { images }))
    }
}

impl ImageService {
    pub(crate) fn new(config: &AgentConfig) -> Self {
        Self { data_dir: config.data_dir.clone(), eviction: config.eviction.clone() }
    }

    async fn receive(&self, mut parts: Streaming<PushImageRequest>) -> Result<File, Status> {
        let first = parts.message().await?.unwrap_or_default();
        check_room(first.size_bytes, self.usable_bytes()?)?;
        let mut file = tokio::fs::File::from(tempfile::tempfile_in(self.folder())?);
        upload::write_parts(first, parts, &mut file).await?;
        Ok(file.into_std().await)
    }

    /// Watches the disk meanwhile: the size of an archive only suggests that of its files.
    async fn unpack(&self, archive: File) -> Result<Vec<String>, Status> {
        let data_dir = self.data_dir.clone();
        let cancel = CancellationToken::new();
        let running = cancel.clone().drop_guard();
        let mut import = tokio::task::spawn_blocking(move || {
            let path = PathBuf::from(format!("/proc/self/fd/{}", archive.as_raw_fd()));
            ImageStore::open(&data_dir)?.import_runnable(&path, &cancel)
        });
        while self.usable_bytes()? > 0 {
            let Ok(ended) = timeout(DISK_CHECK_INTERVAL, &mut import).await else { continue };
            return ended.map_err(super::unavailable)?.map_err(|error| match error {
                RuntimeError::Image { message, .. } => Status::invalid_argument(message),
                error => super::unavailable(error),
            });
        }
        drop(running);
        import.await.map_err(super::unavailable)?.map_err(|_| {
            Status::resource_exhausted("the unpacked image would reach the eviction threshold: make room")
        })
    }

    /// An import must not make the node evict pods.
    fn usable_bytes(&self) -> Result<u64, Status> {
        let disk = nix::sys::statvfs::statvfs(&self.folder()).map_err(super::unavailable)?;
        let [free, capacity] =
            [disk.blocks_available(), disk.blocks()].map(|blocks| blocks * disk.fragment_size());
        Ok(free.saturating_sub(self.eviction.min_free_disk(capacity)))
    }

    /// It may be a disk of its own.
    fn folder(&self) -> PathBuf {
        self.data_dir.join("images")
    }
}

fn check_room(size_bytes: u64, usable: u64) -> Result<(), Status> {
    let needed = size_bytes.saturating_mul(MIN_SPACE_FACTOR);
    if needed <= usable {
        return Ok(());
    }
    let needed = needed.div_ceil(1 << 20);
    let usable = usable >> 20;
    Err(Status::resource_exhausted(format!(
        "the import needs {needed} MiB, and {usable} are free above the eviction threshold: make room"
    )))
}

#[cfg(test)]
mod tests {
    use xebec_runtime::image::{PackOptions, pack};

    use super::*;

    #[test]
    fn an_import_stays_above_the_eviction_threshold() {
        let check = |mib: u64| {
            check_room(mib << 20, (190 << 20) - EvictionConfig::default().min_free_disk(1000 << 20))
        };
        assert!(check(10).is_ok());
        assert_eq!(
            check(11).expect_err("refused").message(),
            "the import needs 44 MiB, and 40 are free above the eviction threshold: make room"
        );
    }

    #[test]
    fn unpacking_ends_at_a_soft_threshold_and_leaves_nothing() {
        let scratch = tempfile::tempdir().expect("a folder");
        let [dir, archive, data_dir] = ["files", "image.tar", "node"].map(|name| scratch.path().join(name));
        std::fs::create_dir(&dir).expect("created");
        std::fs::write(dir.join("zeros"), [0; 1024]).expect("created");
        pack(&PackOptions { dir, name: "zeros".into(), process: Default::default() }, &archive)
            .expect("packed");
        ImageStore::open(&data_dir).expect("opened");
        let eviction = toml::from_str("soft = { 'nodefs.available' = '1Pi' }").expect("valid");
        let service = ImageService { data_dir, eviction };
        // The import has to wait for its thread until the service has looked at the disk.
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_time().build();
        let runtime = runtime.expect("a runtime");
        let (release, held) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || held.recv());
        let unpacking = service.unpack(File::open(archive).expect("opened"));
        let (outcome, ()) = runtime.block_on(futures::future::join(unpacking, async { drop(release) }));
        assert_eq!(outcome.expect_err("refused").code(), tonic::Code::ResourceExhausted);
        for name in ["tmp", "layers"] {
            assert_eq!(service.folder().join(name).read_dir().expect("listed").count(), 0, "{name}");
        }
    }
}
