//! The keys and certificates of `podCertificate` projections. The node makes each key and asks the signer with
//! a PodCertificateRequest. Keys stay in memory, so a restarted agent asks again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_model::{PodCertificateProjection, pod_certificate_projection};

use super::certificate_request::{PendingRequest, PodCredentials, SignerAnswer};
use crate::clock::Clock;

/// The pauses between the reads of a new request. After them, the pod retries at its own pace.
const ANSWER_PAUSES_MS: [u64; 7] = [10, 20, 40, 80, 160, 320, 640];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ProjectionKey {
    pod_uid: String,
    volume: String,
    source_index: usize,
}

type SharedState = Arc<tokio::sync::Mutex<ProjectionState>>;

#[derive(Default)]
struct ProjectionState {
    issued: Option<PodCredentials>,
    pending: Option<PendingRequest>,
    /// A signer's refusal is final for the pod, as in Kubernetes.
    refusal: Option<String>,
}

/// Requests, caches and renews the certificates of this node's pods.
pub(super) struct PodCertificates {
    client: Client,
    clock: Clock,
    projections: Mutex<BTreeMap<ProjectionKey, SharedState>>,
}

impl PodCertificates {
    pub(super) fn new(client: Client, clock: Clock) -> Self {
        Self { client, clock, projections: Mutex::default() }
    }

    /// Returns valid credentials, and renews them from the time that the signer has named.
    ///
    /// # Errors
    /// There is no valid certificate, and why.
    pub(super) async fn current(
        &self,
        pod: &Object,
        (volume, index): (&str, usize),
        projection: &PodCertificateProjection,
    ) -> Result<PodCredentials, String> {
        let shared = self.shared_state(ProjectionKey {
            pod_uid: pod.uid().to_owned(),
            volume: volume.to_owned(),
            source_index: index,
        });
        let mut state = shared.lock().await;
        let now = self.clock.now();
        if let Some(issued) = state.issued.as_ref().filter(|issued| now < issued.refresh_at) {
            return Ok(issued.clone());
        }
        let renewed = self.renew(&mut state, pod, projection).await;
        renewed.or_else(|error| state.still_valid(now).ok_or(error))
    }

    /// Removes the keys of a pod that is gone.
    pub(super) fn forget(&self, uid: &str) {
        self.projections.lock().unwrap_or_else(PoisonError::into_inner).retain(|key, _| key.pod_uid != uid);
    }

    fn shared_state(&self, key: ProjectionKey) -> SharedState {
        self.projections.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default().clone()
    }

    async fn renew(
        &self,
        state: &mut ProjectionState,
        pod: &Object,
        projection: &PodCertificateProjection,
    ) -> Result<PodCredentials, String> {
        if let Some(refusal) = &state.refusal {
            return Err(refusal.clone());
        }
        let (request, pauses_ms) = match &state.pending {
            Some(request) => (request, &[0][..]),
            None => {
                let request = PendingRequest::create(&self.client, pod, projection).await?;
                (&*state.pending.insert(request), &ANSWER_PAUSES_MS[..])
            }
        };
        let name = format!("PodCertificateRequest {:?}", request.name());
        let signer = pod_certificate_projection::SIGNER_NAME.get(projection);
        match self.wait_for_answer(request, pauses_ms).await? {
            SignerAnswer::Missing => {
                Err(format!("{name} has no answer: check that the signer {signer:?} runs"))
            }
            SignerAnswer::Deleted => {
                state.pending = None;
                Err(format!("{name} was deleted without an answer: check that the signer {signer:?} runs"))
            }
            SignerAnswer::Refused(cause) => {
                let refusal =
                    format!("{name} was refused by {signer:?} ({cause}): replace the pod to ask again");
                tracing::warn!(pod = pod.name(), refusal, "no certificate for the pod");
                Err(state.refusal.insert(refusal).clone())
            }
            SignerAnswer::Issued(credentials) => {
                state.pending = None;
                Ok(state.issued.insert(credentials).clone())
            }
        }
    }

    async fn wait_for_answer(
        &self,
        request: &PendingRequest,
        pauses_ms: &[u64],
    ) -> Result<SignerAnswer, String> {
        for pause_ms in pauses_ms {
            tokio::time::sleep(Duration::from_millis(*pause_ms)).await;
            match request.read_answer(&self.client).await? {
                SignerAnswer::Missing => {}
                answer => return Ok(answer),
            }
        }
        Ok(SignerAnswer::Missing)
    }
}

impl ProjectionState {
    fn still_valid(&self, now: Timestamp) -> Option<PodCredentials> {
        self.issued.clone().filter(|issued| now < issued.expires_at)
    }
}
