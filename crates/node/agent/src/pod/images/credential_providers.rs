//! Gets registry credentials from the programs that clouds provide for the kubelet. Errors never quote a
//! program's answer.

mod config;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use lru::LruCache;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;
use tokio::time::Instant;
use xebec_apimachinery::excerpt::shorten;
use xebec_json::json;
use xebec_runtime::image::{Credentials, ImageName};
use xebec_shares::KeyedLocks;

use self::config::{ProviderSpec, parse_duration};
use super::keyring::{DockerAuth, Keyring, RegistryPattern};
use crate::config::credential_provider::CredentialProviderPaths;

/// As for the kubelet.
const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_OUTPUT_BYTES: u64 = 256 << 10;
const MAX_LOGGED_BYTES: usize = 1024;
const MAX_CACHED_ANSWERS: NonZeroUsize = NonZeroUsize::new(64).expect("not zero");

/// By the provider's name, and by what the answer is for.
type AnswerCache = LruCache<(String, String), CachedAnswer>;

struct CachedAnswer {
    since: Instant,
    lifetime: Duration,
    keyring: Arc<Keyring>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProviderResponse {
    api_version: String,
    cache_key_type: CacheScope,
    cache_duration: Option<String>,
    auth: Option<BTreeMap<String, DockerAuth>>,
}

#[derive(Clone, Copy, Deserialize)]
enum CacheScope {
    Image,
    Registry,
    Global,
}

impl CacheScope {
    fn key(self, image: &ImageName) -> String {
        match self {
            Self::Image => format!("{}/{}", image.registry, image.repository),
            Self::Registry => image.registry.clone(),
            Self::Global => String::new(),
        }
    }
}

/// Why a provider gave no credentials. The pod's owner reads it.
#[derive(Debug, thiserror::Error)]
enum ProviderError {
    #[error("cannot run it: {0}")]
    Io(#[from] std::io::Error),
    #[error("it has not answered within {TIMEOUT:?}")]
    Timeout,
    #[error("it has ended with {0}: the node's log has its message")]
    Failed(std::process::ExitStatus),
    #[error("its answer is no CredentialProviderResponse of the configured apiVersion")]
    InvalidAnswer,
}

/// The providers of a node.
pub(crate) struct CredentialProviders {
    paths: Option<CredentialProviderPaths>,
    cache: Mutex<AnswerCache>,
    /// Pulls take turns at a provider, so that they share its answer.
    turns: KeyedLocks,
}

impl CredentialProviders {
    pub(crate) fn new(paths: Option<CredentialProviderPaths>) -> Self {
        Self { paths, turns: KeyedLocks::default(), cache: LruCache::new(MAX_CACHED_ANSWERS).into() }
    }

    /// The credentials of all providers that match. A failure is only a warning: the image may be public.
    pub(super) async fn lookup(&self, image: &ImageName, warn: impl Fn(String)) -> Vec<Credentials> {
        let Some(paths) = &self.paths else { return Vec::new() };
        let mut found = Vec::new();
        let providers = paths.load().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the credential providers");
            warn("image_credential_provider is invalid: the node's log has the cause".to_owned());
            Vec::new()
        });
        for provider in providers {
            if provider.match_images.iter().any(|pattern| RegistryPattern::parse(pattern).matches(image)) {
                match self.ask(paths, &provider, image).await {
                    Ok(keyring) => found.extend(keyring.lookup(image)),
                    Err(error) => warn(format!("credential provider {}: {error}", provider.name)),
                }
            }
        }
        found
    }

    async fn ask(
        &self,
        paths: &CredentialProviderPaths,
        provider: &ProviderSpec,
        image: &ImageName,
    ) -> Result<Arc<Keyring>, ProviderError> {
        let _turn = self.turns.acquire(&provider.name).await;
        let key = |scope: CacheScope| (provider.name.clone(), scope.key(image));
        for scope in [CacheScope::Image, CacheScope::Registry, CacheScope::Global] {
            if let Some(cached) = self.cache().get(&key(scope)).filter(|it| it.since.elapsed() < it.lifetime)
            {
                return Ok(cached.keyring.clone());
            }
        }
        let output = tokio::time::timeout(TIMEOUT, execute(paths, provider, image)).await;
        let (scope, answer) = read_answer(provider, &output.map_err(|_| ProviderError::Timeout)??)
            .ok_or(ProviderError::InvalidAnswer)?;
        let keyring = answer.keyring.clone();
        self.cache().put(key(scope), answer);
        Ok(keyring)
    }

    fn cache(&self) -> MutexGuard<'_, AnswerCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn execute(
    paths: &CredentialProviderPaths,
    provider: &ProviderSpec,
    image: &ImageName,
) -> Result<Vec<u8>, ProviderError> {
    let mut command = Command::new(paths.bin_dir.join(&provider.name));
    command
        .args(provider.args.iter().flatten())
        .envs(provider.env.iter().flatten().map(|it| (&it.name, &it.value)));
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let image = CacheScope::Image.key(image);
    let request =
        json!({"apiVersion": provider.api_version, "kind": "CredentialProviderRequest", "image": image});
    // A provider need not read its request.
    let _ = child.stdin.take().expect("piped").write_all(format!("{request}\n").as_bytes()).await;
    let stdout = child.stdout.take().expect("piped");
    let stderr = child.stderr.take().expect("piped");
    let (answer, message, status) =
        tokio::try_join!(read_bounded(stdout), read_bounded(stderr), child.wait())?;
    if !status.success() {
        let output = shorten(String::from_utf8_lossy(&message).into_owned(), MAX_LOGGED_BYTES);
        tracing::warn!(provider = provider.name, %status, output, "a credential provider has failed");
        return Err(ProviderError::Failed(status));
    }
    Ok(answer)
}

async fn read_bounded(pipe: impl AsyncRead + Unpin) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes).await.map(|_| bytes)
}

fn read_answer(provider: &ProviderSpec, output: &[u8]) -> Option<(CacheScope, CachedAnswer)> {
    let response = serde_json::from_slice::<ProviderResponse>(output)
        .ok()
        .filter(|it| it.api_version == provider.api_version)?;
    let lifetime =
        parse_duration(response.cache_duration.as_ref().unwrap_or(&provider.default_cache_duration))?;
    let mut keyring = Keyring::default();
    keyring.add_auths(response.auth.unwrap_or_default()).ok()?;
    Some((
        response.cache_key_type,
        CachedAnswer { since: Instant::now(), lifetime, keyring: Arc::new(keyring) },
    ))
}

#[cfg(test)]
mod tests;
