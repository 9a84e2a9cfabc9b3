//! Pulls an image from a registry into the store.
//!
//! ```text
//! resolve   name -> index -> manifest -> config           from each endpoint in turn
//! stage     protect the image's layers from removal
//! fetch     download -> hash -> decompress -> unpack      missing layers, in parallel
//! commit    config, manifest, name                        the only step under the store's lock
//! ```
//!
//! Each verified layer enters the store at once. A pull that follows a failure, a cancellation or
//! a restart therefore downloads only the rest.

mod resolve;
#[cfg(test)]
mod tests;
mod unpacker;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::OwnedMutexGuard;

use self::resolve::{RemoteImage, RemoteLayer, resolve};
use self::unpacker::LayerUnpacker;
use super::layer::ADMINISTRATOR;
use super::registry::{Endpoint, HttpClient, Repository, RetryPolicy, plan_endpoints};
use super::{
    Credentials, Digest, ImageAudience, ImageName, ImageStore, PullError, PullErrorKind, RegistriesConfig,
};
use crate::blocking::run_blocking;
use crate::{ImageInfo, RuntimeError};

/// The limit is per pull, so that a slow registry does not hold up the others.
const PARALLEL_LAYERS: usize = 4;

/// A registry and a diff id. Pulls wait for each other's layers only within one registry.
type LayerKey = (String, Digest);

/// Pulls images. Concurrent pulls download a shared layer once.
#[derive(Debug)]
pub struct ImagePuller {
    store: ImageStore,
    registries: RegistriesConfig,
    retry: RetryPolicy,
    layer_locks: Mutex<BTreeMap<LayerKey, Arc<tokio::sync::Mutex<()>>>>,
}

impl ImagePuller {
    /// Creates a puller for a store.
    pub fn new(store: ImageStore, registries: RegistriesConfig) -> ImagePuller {
        ImagePuller { store, registries, retry: RetryPolicy::default(), layer_locks: Mutex::default() }
    }

    /// Pulls an image for the host's administrator.
    pub fn pull<'a>(
        &'a self,
        image: &'a str,
        credentials: &'a [Credentials],
    ) -> BoxFuture<'a, Result<ImageInfo, PullError>> {
        Box::pin(self.pull_for(ADMINISTRATOR, image, credentials))
    }

    /// Pulls an image as [`Runtime::pull_image`](crate::Runtime::pull_image) describes.
    pub(crate) async fn pull_for(
        &self,
        tenant: &str,
        image: &str,
        credentials: &[Credentials],
    ) -> Result<ImageInfo, PullError> {
        let name = image.parse::<ImageName>();
        let name = name.map_err(|error| PullError::new(PullErrorKind::InvalidName, error.to_string()))?;
        if let Some(pinned) = self.with_store(&name, |store, name| Ok(store.find_pinned(name))).await? {
            return Ok(pinned);
        }
        if name.is_local() {
            let message = "images under xebec.local/ are never pulled: import it with `xebec image import`";
            return Err(PullError::new(PullErrorKind::NotFound, message));
        }
        let mut errors = Vec::new();
        for endpoint in plan_endpoints(&self.registries, &name, credentials)? {
            match Box::pin(self.pull_from_endpoint(tenant, credentials, &endpoint, &name)).await {
                Ok(image) => return Ok(image),
                Err(error) if error.kind == PullErrorKind::Disk => {
                    // The finished layers would keep the disk full.
                    if let Err(error) = self.with_store(&name, |store, _| store.reclaim()).await {
                        tracing::warn!(%error, "cannot remove the layers of a failed pull");
                    }
                    return Err(error);
                }
                Err(error) => errors.push(error),
            }
        }
        Err(merge_errors(&errors))
    }

    async fn pull_from_endpoint(
        &self,
        tenant: &str,
        tenants_credentials: &[Credentials],
        endpoint: &Endpoint,
        name: &ImageName,
    ) -> Result<ImageInfo, PullError> {
        use PullErrorKind::{NotFound, RateLimit};
        let http = HttpClient::new(endpoint.clone(), self.retry).await?;
        let mut credentials = endpoint.credentials.iter();
        loop {
            let login = credentials.next();
            // What the node can pull by itself, it would pull for anybody.
            let puller =
                if tenant != ADMINISTRATOR && login.is_some_and(|it| tenants_credentials.contains(it)) {
                    ImageAudience::Namespaces([tenant.to_owned()].into())
                } else {
                    ImageAudience::Everybody
                };
            match self.pull_from_repository(tenant, puller, &Repository::new(&http, login), name).await {
                // These answers can depend on the account.
                Err(PullError { kind: PullErrorKind::Credentials | NotFound | RateLimit, .. })
                    if credentials.len() > 0 => {}
                result => return result,
            }
        }
    }

    async fn pull_from_repository(
        &self,
        tenant: &str,
        puller: ImageAudience,
        repository: &Repository<'_>,
        name: &ImageName,
    ) -> Result<ImageInfo, PullError> {
        let reference = name.digest_or_tag();
        if let Ok(Some(known)) = self.with_store(name, ImageStore::registry_digest).await
            && repository.peek_digest(&reference).await.as_ref() == Some(&known)
        {
            let puller = puller.clone();
            let confirmed =
                self.with_store(name, move |store, name| store.confirm_pull(name, &known, puller));
            if let Ok(unchanged) = confirmed.await {
                return Ok(unchanged);
            }
        }
        let RemoteImage { registry_digest, manifest, config, layers } =
            resolve(repository, &reference).await?;
        let diff_ids: Vec<Digest> = layers.iter().map(|layer| layer.diff_id.clone()).collect();
        let staging = Arc::new(self.with_store(name, move |store, _| store.stage_pull(&diff_ids)).await?);
        let unpacker = LayerUnpacker::new(staging.clone(), tenant);
        let fetched = stream::iter(layers)
            .map(Ok)
            .try_for_each_concurrent(PARALLEL_LAYERS, |layer| {
                self.fetch_layer(repository, name, &unpacker, layer)
            })
            .await;
        unpacker.join().await;
        fetched?;
        self.with_store(name, move |store, name| {
            // Protects the layers up to the commit, even if the pull is canceled now.
            let _staging = staging;
            store.commit_pull(name, registry_digest, &config, &manifest, puller)
        })
        .await
    }

    async fn fetch_layer(
        &self,
        repository: &Repository<'_>,
        name: &ImageName,
        unpacker: &LayerUnpacker,
        layer: RemoteLayer,
    ) -> Result<(), PullError> {
        let _lock = self.lock_layer((name.registry.clone(), layer.diff_id.clone())).await;
        let target = self.store.layer_path(&layer.diff_id);
        if target.is_dir() {
            return Ok(());
        }
        let (chunks, unpacked) = unpacker.start(layer.clone(), target)?;
        // A failed download ends the join at once, before the unpacker reports a truncated layer.
        futures::try_join!(repository.stream_blob(&layer.digest, layer.size_bytes, chunks), unpacked)?;
        Ok(())
    }

    async fn lock_layer(&self, key: LayerKey) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.layer_locks.lock().expect("lock is not poisoned");
            locks.retain(|_, lock| Arc::strong_count(lock) > 1);
            locks.entry(key).or_default().clone()
        };
        lock.lock_owned().await
    }

    async fn with_store<T: Send + 'static>(
        &self,
        name: &ImageName,
        operation: impl FnOnce(&ImageStore, &ImageName) -> Result<T, RuntimeError> + Send + 'static,
    ) -> Result<T, PullError> {
        let store = self.store.clone();
        let name = name.clone();
        Ok(run_blocking(move || operation(&store, &name)).await?)
    }
}

/// Reports every endpoint. A mirror normally lacks some images, so any other cause comes first.
fn merge_errors(errors: &[PullError]) -> PullError {
    let kind = errors.iter().map(|error| error.kind).find(|kind| *kind != PullErrorKind::NotFound);
    let messages: Vec<&str> = errors.iter().map(|error| error.message.as_str()).collect();
    PullError::new(kind.unwrap_or(PullErrorKind::NotFound), messages.join("; "))
}
