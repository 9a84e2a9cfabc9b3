//! The registry of the fake runtime. Image names are compared as they are written.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::{Behavior, FakeRuntime};
use crate::ImageInfo;
use crate::image::{Credentials, ImageAudience, PullError, PullErrorKind};

#[derive(Debug, Default)]
pub(super) struct FakeRegistry {
    images: BTreeMap<String, (Behavior, Duration)>,
    failures: BTreeMap<String, Option<PullError>>,
    credentials: BTreeMap<String, Vec<Credentials>>,
    /// Each running pull holds a clone.
    active: Arc<()>,
    /// The local images that are not pinned.
    pub(super) pulled: BTreeSet<String>,
    /// Those of them that were pulled with credentials.
    pub(super) audiences: BTreeMap<String, ImageAudience>,
    pub(super) wanted: Option<Vec<String>>,
}

impl FakeRuntime {
    /// Adds an image that can be pulled, which takes `pull_time`.
    pub fn add_remote_image(&self, name: &str, behavior: Behavior, pull_time: Duration) {
        self.lock().registry.images.insert(name.to_owned(), (behavior, pull_time));
    }

    /// Makes the pulls of an image fail at once, until it is called with `None`.
    pub fn fail_pulls(&self, name: &str, error: Option<PullError>) {
        self.lock().registry.failures.insert(name.to_owned(), error);
    }

    /// The credentials of the last pull of an image.
    pub fn pull_credentials(&self, name: &str) -> Vec<Credentials> {
        self.lock().registry.credentials.get(name).cloned().unwrap_or_default()
    }

    /// The number of pulls that have neither ended nor been dropped.
    pub fn active_pulls(&self) -> usize {
        Arc::strong_count(&self.lock().registry.active) - 1
    }

    /// The last value passed to `collect_images`.
    pub fn wanted_images(&self) -> Option<Vec<String>> {
        self.lock().registry.wanted.clone()
    }

    pub(super) async fn pull(
        &self,
        namespace: &str,
        name: &str,
        credentials: &[Credentials],
    ) -> Result<ImageInfo, PullError> {
        let ((behavior, pull_time), _active) = {
            let mut state = self.lock();
            state.calls.push(format!("pull_image {name}"));
            state.registry.credentials.insert(name.to_owned(), credentials.to_vec());
            if let Some(pinned) = state.image_info(name).filter(|image| image.pinned) {
                return Ok(pinned);
            }
            if let Some(Some(error)) = state.registry.failures.get(name) {
                return Err(error.clone());
            }
            let not_found = || PullError::new(PullErrorKind::NotFound, "the registry has no such image");
            (state.registry.images.get(name).cloned().ok_or_else(not_found)?, state.registry.active.clone())
        };
        tokio::time::sleep(pull_time).await;
        let mut state = self.lock();
        state.images.insert(name.to_owned(), behavior);
        state.registry.pulled.insert(name.to_owned());
        if credentials.is_empty() {
            state.registry.audiences.remove(name);
        } else {
            let earlier = state.registry.audiences.remove(name);
            let puller = ImageAudience::Namespaces([namespace.to_owned()].into());
            state.registry.audiences.insert(name.to_owned(), earlier.into_iter().chain([puller]).collect());
        }
        Ok(state.image_info(name).expect("the image was just added"))
    }
}
