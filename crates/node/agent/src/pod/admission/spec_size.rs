//! Rejects a pod with so many parts that it would hurt the node. A part takes a few bytes in the spec, but costs
//! a mount, requests to a master, or time that grows with the square of their number. So this check comes
//! before anything else reads the spec. Pure.

use xebec_apimachinery::json_size::ListItems;
use xebec_apimachinery::object::Object;
use xebec_model::{Volume, VolumeProjection, pod, volume, volume_projection};

use super::isolation::PodRejection;

const MAX_CONTAINERS: usize = 256;
const MAX_VOLUMES: usize = 1024;
/// All pods share the kernel's limit of 100,000 mounts on the host.
const MAX_HOST_MOUNTS: usize = 256;
/// Each of these is a request to a master, and each certificate a new key.
const MAX_CREDENTIALS: usize = 256;
const MAX_DNS_OPTIONS: usize = 256;
/// The limit for all lists of the spec together.
const MAX_LIST_ITEMS: usize = 32_768;

/// Finds a list of the pod that is too long. A pod that an earlier agent has accepted stays.
pub(crate) fn find_rejection(pod: &Object) -> Option<PodRejection> {
    if !pod::status::CONTAINER_STATUSES.get(pod).is_empty() {
        return None;
    }
    let volumes = pod::spec::VOLUMES.get(pod);
    let host_mounts = volumes.clone().filter(|volume| is_mounted_on_host(volume)).count();
    let projections = volumes.clone().flat_map(|volume| volume::projected::SOURCES.get(volume));
    let credentials = projections.filter(|source| is_credential(source)).count();
    let counts = [
        ("containers", pod::regular_containers(pod).count(), MAX_CONTAINERS),
        ("volumes", volumes.len(), MAX_VOLUMES),
        ("claims, NFS and CSI volumes and emptyDirs in memory", host_mounts, MAX_HOST_MOUNTS),
        ("projected tokens, certificates and trust bundles", credentials, MAX_CREDENTIALS),
        ("dnsConfig.options", pod::spec::dns_config::OPTIONS.get(pod).len(), MAX_DNS_OPTIONS),
        ("list items in its spec", ListItems::count(pod::SPEC.json(pod)).all, MAX_LIST_ITEMS),
    ];
    let (parts, count, max) = counts.into_iter().find(|(_, count, max)| count > max)?;
    let message = format!("the pod has {count} {parts}, and a node accepts {max}: use fewer");
    Some(PodRejection { reason: "PodTooLarge", message })
}

fn is_mounted_on_host(volume: &Volume) -> bool {
    !volume::empty_dir::MEDIUM.text(volume).is_empty()
        || volume::PERSISTENT_VOLUME_CLAIM.is_set(volume)
        || volume::EPHEMERAL.is_set(volume)
        || volume::NFS.is_set(volume)
        || volume::CSI.is_set(volume)
}

fn is_credential(source: &VolumeProjection) -> bool {
    volume_projection::SERVICE_ACCOUNT_TOKEN.is_set(source)
        || volume_projection::POD_CERTIFICATE.is_set(source)
        || volume_projection::CLUSTER_TRUST_BUNDLE.is_set(source)
}

#[cfg(test)]
mod tests {
    use xebec_tests::allocations::AllocationMeter;

    use std::sync::Arc;

    use xebec_json::json;

    use super::*;
    use crate::pod::model::BoundPod;

    fn pod(variables: usize) -> Object {
        let container = json!({"name": "web", "env": vec![json!({"name": "A"}); variables]});
        Object::from_typed(&json!({"metadata": {"name": "a"}, "spec": {"containers": [container]}}))
    }

    #[test]
    fn spec_beyond_the_limit_is_not_parsed() {
        assert_eq!(find_rejection(&pod(MAX_LIST_ITEMS - 1)), None);
        let large = Arc::new(pod(MAX_LIST_ITEMS));
        let meter = AllocationMeter::start();
        assert!(BoundPod::parse(&large).is_some_and(|bound| bound.size_rejection.is_some()));
        assert!(meter.peak_bytes() < 64 << 10, "{}", meter.peak_bytes());
    }

    #[test]
    fn pod_that_has_started_stays() {
        let mut large = pod(MAX_LIST_ITEMS);
        large.set(&["status", "containerStatuses"], json!([{"name": "web"}]));
        assert_eq!(find_rejection(&large), None);
    }
}
