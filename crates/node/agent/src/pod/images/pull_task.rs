//! One pull for one container, with the kubelet's events. It runs beside the pod's worker.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use xebec_messages::image_pull;
use xebec_runtime::image::{ImageName, PullError};
use xebec_runtime::{Runtime, RuntimeError};
use xebec_shares::SharedLimit;

use super::credential_providers::CredentialProviders;
use super::keyring::Keyring;
use crate::events::EventRecorder;
use crate::pod::machine::backoff::MISSING_INPUT_DELAY;
use crate::pod::model::BoundPod;
use crate::pod::references::config_sources::{SourceCache, SourceFreshness};
use crate::pod::references::source_reader::{SourceReader, SourceRef};

/// The limit for a pod's pull secrets, which each of its pulls parses.
const MAX_PULL_SECRET_BYTES: usize = 2 << 20;

/// The inputs of a pull.
pub(crate) struct PullTask {
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) slots: SharedLimit,
    pub(crate) providers: Arc<CredentialProviders>,
    pub(crate) sources: Arc<SourceCache>,
    pub(crate) events: EventRecorder,
    pub(crate) bound: BoundPod,
    pub(crate) container: String,
    /// The image as the pod names it.
    pub(crate) image: String,
    pub(crate) normalized_name: ImageName,
}

impl PullTask {
    /// Runs until the node has the image. Dropping the future cancels the pull.
    ///
    /// # Errors
    /// The cause, for the pod's status.
    pub(crate) async fn run(self) -> Result<(), String> {
        if self.normalized_name.is_local() {
            return Err(RuntimeError::ImageNotFound { image: self.image }.to_string());
        }
        tokio::select! {
            outcome = self.pull() => outcome.map_err(|error| error.to_string()),
            // Behind a firewall that drops packets, a pull takes long to fail. An import need not wait for that.
            () = self.wait_for_import() => Ok(()),
        }
    }

    async fn pull(&self) -> Result<(), PullError> {
        let Self { events, bound, container, image, .. } = self;
        let requested_at = Instant::now();
        let _slot = self.slots.take(bound.object.namespace(), 1).await;
        let mut credentials = self.read_keyring().await.lookup(&self.normalized_name);
        let warn = |message| events.warning(&bound.object, container, "CredentialProviderFailed", message);
        credentials.extend(Box::pin(self.providers.lookup(&self.normalized_name, warn)).await);
        events.normal(&bound.object, container, "Pulling", image_pull::pulling(image));
        let started_at = Instant::now();
        let pulled = self.runtime.pull_image(bound.object.namespace(), image, &credentials).await?;
        let message = format!(
            "{} in {} ({} including waiting). Image size: {} bytes.",
            image_pull::pulled(image),
            format_duration(started_at.elapsed()),
            format_duration(requested_at.elapsed()),
            pulled.size_bytes
        );
        events.normal(&bound.object, container, "Pulled", message);
        Ok(())
    }

    async fn wait_for_import(&self) {
        while !matches!(self.runtime.image_status(&self.image).await, Ok(Some(image)) if image.pinned) {
            tokio::time::sleep(MISSING_INPUT_DELAY).await;
        }
    }

    /// Reads the pod's `imagePullSecrets`. An unusable one is only a warning: the image may not need it.
    async fn read_keyring(&self) -> Keyring {
        let object = &self.bound.object;
        let warn = |message| self.events.warning(object, "", "FailedToRetrieveImagePullSecret", message);
        let mut keyring = Keyring::default();
        let mut missing = Vec::new();
        let mut sources = SourceReader::new(&self.sources, object, SourceFreshness::Fresh)
            .with_max_bytes(MAX_PULL_SECRET_BYTES);
        let mut secrets = SourceRef::pull_secrets(&self.bound);
        let mut seen = BTreeSet::new();
        secrets.retain(|secret| seen.insert(secret.name));
        for reference in secrets {
            let name = reference.name;
            let Ok(data) = sources.entries(reference).await else {
                missing.push(name);
                continue;
            };
            if let Err(cause) = keyring.add_secret(&data) {
                warn(format!(
                    "Unable to use image pull secret {name}: {cause}; create it with `xctl create secret \
                     docker-registry`."
                ));
            }
        }
        if !missing.is_empty() {
            warn(format!(
                "Unable to retrieve some image pull secrets ({}); attempting to pull the image may not succeed.",
                missing.join(", ")
            ));
        }
        keyring
    }
}

/// Formats whole milliseconds in Go's notation.
fn format_duration(duration: Duration) -> String {
    let millis = duration.as_millis();
    let seconds = (millis % 60_000) as f64 / 1000.0;
    match millis {
        1..1000 => format!("{millis}ms"),
        60_000.. => format!("{}m{seconds}s", millis / 60_000),
        _ => format!("{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_read_as_in_go() {
        let texts = [0, 87, 1000, 1570, 60_000, 125_004].map(Duration::from_millis).map(format_duration);
        assert_eq!(texts, ["0s", "87ms", "1s", "1.57s", "1m0s", "2m5.004s"]);
    }
}
