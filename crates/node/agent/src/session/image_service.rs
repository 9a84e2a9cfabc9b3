//! `xebec.node.v1.Images`: imports an archive that an administrator sends, and keeps it for other nodes.

mod kept_archives;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::stream::{BoxStream, StreamExt as _};
use tempfile::NamedTempFile;
use tokio::sync::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use xebec_node_rpc::v1::images_server::Images;
use xebec_node_rpc::v1::{ListArchivesRequest, ListArchivesResponse, RemoveArchiveResponse};
use xebec_rpc::upload;
use xebec_rpc::v1::{ArchiveId, PushImageRequest, PushImageResponse};
use xebec_runtime::RuntimeError;
use xebec_runtime::image::ImageStore;

use self::kept_archives::KeptArchives;
use crate::config::AgentConfig;
use crate::config::eviction_thresholds::EvictionConfig;

/// The archive, and its layers after the usual compression.
const MIN_SPACE_FACTOR: u64 = 4;
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone)]
pub(crate) struct ImageService {
    data_dir: PathBuf,
    eviction: EvictionConfig,
    archives: KeptArchives,
    /// Held from the choice of the names to import until the archive is kept.
    import_lock: Arc<Mutex<()>>,
}

/// Whether a node gets a push when it happens, or later from another node.
#[derive(Clone, Copy, Debug)]
enum PushDelivery {
    Direct,
    Missed,
}

#[tonic::async_trait]
impl Images for ImageService {
    type ReadArchiveStream = BoxStream<'static, Result<PushImageRequest, Status>>;

    async fn import(
        &self,
        request: Request<Streaming<PushImageRequest>>,
    ) -> Result<Response<PushImageResponse>, Status> {
        self.receive(request.into_inner(), PushDelivery::Direct).await.map(Response::new)
    }

    async fn import_missed(
        &self,
        request: Request<Streaming<PushImageRequest>>,
    ) -> Result<Response<PushImageResponse>, Status> {
        self.receive(request.into_inner(), PushDelivery::Missed).await.map(Response::new)
    }

    async fn list_archives(
        &self,
        _: Request<ListArchivesRequest>,
    ) -> Result<Response<ListArchivesResponse>, Status> {
        Ok(Response::new(ListArchivesResponse { archives: self.archives.list() }))
    }

    async fn read_archive(
        &self,
        request: Request<ArchiveId>,
    ) -> Result<Response<Self::ReadArchiveStream>, Status> {
        let parts = upload::read_parts(&self.archives.path(request.get_ref())?, "").await?;
        Ok(Response::new(parts.map(Ok).boxed()))
    }

    async fn remove_archive(
        &self,
        request: Request<ArchiveId>,
    ) -> Result<Response<RemoveArchiveResponse>, Status> {
        self.archives.remove(request.get_ref())?;
        Ok(Response::new(RemoveArchiveResponse {}))
    }
}

impl ImageService {
    pub(crate) fn new(config: &AgentConfig) -> Self {
        Self::in_folder(config.data_dir.clone(), config.eviction.clone())
    }

    fn in_folder(data_dir: PathBuf, eviction: EvictionConfig) -> Self {
        let archives = KeptArchives::open(data_dir.join("images/pushed"));
        Self { data_dir, eviction, archives, import_lock: Arc::default() }
    }

    async fn receive(
        &self,
        mut parts: Streaming<PushImageRequest>,
        delivery: PushDelivery,
    ) -> Result<PushImageResponse, Status> {
        let mut first = parts.message().await?.unwrap_or_default();
        check_room(first.size_bytes, self.usable_bytes()?)?;
        let id = first.keep_as.take();
        let archive = self.archives.create_temporary()?;
        let mut file = tokio::fs::File::from(archive.reopen()?);
        upload::write_parts(first, parts, &mut file).await?;
        file.sync_all().await?;
        let images = match id {
            Some(id) => self.unpack_and_keep(archive, &id, delivery).await?,
            None => self.unpack(archive.path().to_owned(), Vec::new()).await?,
        };
        tracing::info!(?images, ?delivery, "imported a pushed archive");
        Ok(PushImageResponse { images })
    }

    async fn unpack_and_keep(
        &self,
        archive: NamedTempFile,
        id: &ArchiveId,
        delivery: PushDelivery,
    ) -> Result<Vec<String>, Status> {
        // The hash is from the administrator, so no node can give another one an image of its own.
        if upload::hash_file(archive.path()).await? != id.sha256 {
            return Err(Status::data_loss("the archive does not have the announced SHA-256"));
        }
        let _lock = self.import_lock.lock().await;
        let spared_names = match delivery {
            PushDelivery::Direct => Vec::new(),
            PushDelivery::Missed => self.archives.names_after(id.number)?,
        };
        let images = self.unpack(archive.path().to_owned(), spared_names).await?;
        self.archives.keep(id, archive, &images)?;
        Ok(images)
    }

    /// Watches the disk meanwhile: the size of an archive only suggests that of its files.
    async fn unpack(&self, archive: PathBuf, spared_names: Vec<String>) -> Result<Vec<String>, Status> {
        let data_dir = self.data_dir.clone();
        let cancel = CancellationToken::new();
        let running = cancel.clone().drop_guard();
        let mut import = tokio::task::spawn_blocking(move || {
            ImageStore::open(&data_dir)?.import_runnable(&archive, &spared_names, &cancel)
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
        self.eviction.usable_disk_bytes(&self.folder()).map_err(super::unavailable)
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
        let service = ImageService::in_folder(data_dir, eviction);
        // The import has to wait for its thread until the service has looked at the disk.
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_time().build();
        let runtime = runtime.expect("a runtime");
        let (release, held) = std::sync::mpsc::channel::<()>();
        runtime.spawn_blocking(move || held.recv());
        let unpacking = service.unpack(archive, Vec::new());
        let (outcome, ()) = runtime.block_on(futures::future::join(unpacking, async { drop(release) }));
        assert_eq!(outcome.expect_err("refused").code(), tonic::Code::ResourceExhausted);
        for name in ["tmp", "layers"] {
            assert_eq!(service.folder().join(name).read_dir().expect("listed").count(), 0, "{name}");
        }
    }

    #[tokio::test]
    async fn a_missed_push_replaces_only_earlier_ones_and_must_have_its_hash() {
        let scratch = tempfile::tempdir().expect("a folder");
        let store = ImageStore::open(scratch.path()).expect("opened");
        let start = || {
            let eviction = toml::from_str("hard = { 'nodefs.available' = '1', 'imagefs.available' = '1' }");
            ImageService::in_folder(scratch.path().to_owned(), eviction.expect("valid"))
        };
        let service = start();
        let becomes_current = async |number: u64, hash: Option<&str>| {
            let files = tempfile::tempdir().expect("a folder");
            std::fs::write(files.path().join("version"), number.to_string()).expect("created");
            let archive = service.archives.create_temporary().expect("a file");
            let options =
                PackOptions { dir: files.path().into(), name: "shop".into(), process: Default::default() };
            let digest = pack(&options, archive.path()).expect("packed");
            let real_hash = upload::hash_file(archive.path()).await.expect("a hash");
            let id = ArchiveId { number, sha256: hash.map_or(real_hash, str::to_owned) };
            let outcome = service.unpack_and_keep(archive, &id, PushDelivery::Missed).await;
            assert_eq!(outcome.is_ok(), hash.is_none(), "{outcome:?}");
            store.find("shop").expect("read").expect("an image").digest == digest
        };
        assert!(becomes_current(2, None).await);
        assert!(!becomes_current(1, None).await);
        assert!(becomes_current(10, None).await);
        assert!(!becomes_current(11, Some(&"0".repeat(64))).await);

        let interrupted = service.archives.create_temporary().expect("a file");
        assert_eq!(start().archives.list().len(), 3);
        assert!(!interrupted.path().exists());
    }
}
