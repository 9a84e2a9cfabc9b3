//! Deletes old PodCertificateRequests. Each renewal makes a new one, and a node needs it only until it has read
//! the answer.

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;

use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::view::ClusterView;

const REQUESTS: &str = "certificates.k8s.io/podcertificaterequests";
const MAX_AGE: SignedDuration = SignedDuration::from_mins(30);

/// The controller that deletes PodCertificateRequests.
pub(crate) struct PodCertificateCleanup;

impl Controller for PodCertificateCleanup {
    fn name(&self) -> &'static str {
        "podcertificaterequest-cleaner"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        Vec::from_iter((resource == REQUESTS).then(|| ObjectKey::from_object(REQUESTS, object)))
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(request) = view.get(REQUESTS, &key.namespace, &key.name) else { return plan };
        match metadata::CREATION_TIMESTAMP
            .find(&request)
            .and_then(|created| created.checked_add(MAX_AGE).ok())
        {
            Some(end) if now < end => plan.requeue_at(end, now),
            _ => plan.delete(REQUESTS, &request),
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(REQUESTS)
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;
    use crate::tests::TestCluster;

    #[test]
    fn request_is_deleted_after_half_an_hour() {
        let mut cluster = TestCluster::new();
        let spec = json!({"signerName": "example.com/a", "stubPKCS10Request": "MAA=", "podName": "p", "podUID": "1",
            "nodeName": "n", "nodeUID": "2", "serviceAccountName": "a", "serviceAccountUID": "3"});
        cluster.put(json!({"apiVersion": "certificates.k8s.io/v1", "kind": "PodCertificateRequest",
            "metadata": {"name": "a", "namespace": "default"}, "spec": spec}));
        for (seconds, exists) in [(1799, true), (1, false)] {
            cluster.advance(seconds);
            cluster.run_controllers(&[&PodCertificateCleanup]);
            assert_eq!(cluster.get(REQUESTS, "default", "a").is_some(), exists);
        }
    }
}
