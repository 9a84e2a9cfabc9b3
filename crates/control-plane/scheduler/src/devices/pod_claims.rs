//! The ResourceClaims that a pod needs.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::pod::device_claims;
use xebec_model::resource_claim::status;
use xebec_model::{ResourceClaimConsumerReference, resource_claim_consumer_reference};

/// The ResourceClaims of a pod. A pod without any allocates no memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodDeviceClaims {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) uid: String,
    claims: BTreeSet<String>,
    /// The part of `claims` that comes from templates.
    generated: BTreeSet<String>,
}

impl PodDeviceClaims {
    /// Reads `spec.resourceClaims`, and the names of the generated claims in the status.
    #[must_use]
    pub fn from_pod(pod: &Object) -> Self {
        let mut all = Self::default();
        for entry in device_claims(pod) {
            // A pod is not queued until all its claims are generated.
            let Some(claim) = entry.claim else { continue };
            all.claims.insert(claim.to_owned());
            all.generated.extend(entry.template.map(|_| claim.to_owned()));
        }
        if all.is_empty() {
            return all;
        }
        Self { namespace: pod.namespace().into(), name: pod.name().into(), uid: pod.uid().into(), ..all }
    }

    /// Whether the pod needs no claim.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.claims.is_empty()
    }

    /// The names of the claims.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.claims.iter().map(String::as_str)
    }

    pub(super) fn may_use(&self, claim: &Object) -> bool {
        !self.generated.contains(claim.name()) || claim.controller_uid() == Some(self.uid.as_str())
    }

    pub(super) fn has_reserved(&self, claim: &Object) -> bool {
        status::RESERVED_FOR.get(claim).any(|consumer| self.is(consumer))
    }

    pub(super) fn is(&self, consumer: &ResourceClaimConsumerReference) -> bool {
        resource_claim_consumer_reference::UID.find(consumer) == Some(&self.uid)
    }
}
