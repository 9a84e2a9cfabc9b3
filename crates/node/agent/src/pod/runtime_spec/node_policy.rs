//! The part of a container's spec that depends on its node: OOM score, CPUs, huge pages and log rotation.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::{Container, container};
use xebec_runtime::{HugePageLimit, LogRotation, Resources};

use super::start_error::StartError;
use super::{oom, resources};
use crate::node::capacity::CapacityReader;
use crate::node::meminfo::total_memory_bytes;
use crate::pod::cpu_pinning::{CpuPinning, exclusive_requests};
use crate::pod::model::BoundPod;

/// What this node gives to its containers.
pub(crate) struct NodePolicy {
    pub(crate) capacity: CapacityReader,
    pub(crate) cpu_pinning: Option<Arc<CpuPinning>>,
    pub(crate) log_rotation: Option<LogRotation>,
}

impl NodePolicy {
    /// The resources of a new run of a container.
    ///
    /// # Errors
    /// The node lacks the CPUs or the huge pages that the container requests.
    pub(super) async fn resources(
        &self,
        bound: &BoundPod,
        container: &Container,
    ) -> Result<Resources, StartError> {
        let mut resources = resources::effective_resources(&bound.object, container);
        let score = oom::oom_score_adj(&bound.object, container, total_memory_bytes());
        resources.oom_score_adj = i32::try_from(score).ok();
        self.complete_huge_pages(&mut resources.huge_pages).map_err(StartError::cannot_create)?;
        if let Some(pinning) = &self.cpu_pinning {
            let cpus = pinning.assign(&bound.object, container::NAME.get(container)).await;
            resources.cpuset = Some(cpus.map_err(StartError::cannot_create)?);
        }
        Ok(resources)
    }

    /// Whether a resize would change how many exclusive CPUs a container has. They are fixed for a pod's life.
    pub(crate) fn changes_exclusive_cpus(&self, old: &Object, new: &Object) -> bool {
        self.cpu_pinning.is_some() && exclusive_requests(old) != exclusive_requests(new)
    }

    /// Checks the limits against the host's pages, and denies the container those that it does not request.
    fn complete_huge_pages(&self, limits: &mut Vec<HugePageLimit>) -> Result<(), String> {
        let mut pools = self.capacity.huge_pages();
        for HugePageLimit { page_size_bytes, limit_bytes } in &*limits {
            let pool_bytes = pools.remove(page_size_bytes).unwrap_or_default();
            if pool_bytes < *limit_bytes {
                let needed = limit_bytes.div_ceil(*page_size_bytes);
                let found = pool_bytes / page_size_bytes;
                let kib = page_size_bytes >> 10;
                return Err(format!(
                    "the container needs {needed} huge pages of {kib} KiB, but the node has {found}: raise \
                     /sys/kernel/mm/hugepages/hugepages-{kib}kB/nr_hugepages on its host"
                ));
            }
        }
        let others = pools.into_iter().filter(|(_, pool_bytes)| *pool_bytes > 0);
        limits.extend(others.map(|(page_size_bytes, _)| HugePageLimit { page_size_bytes, limit_bytes: 0 }));
        Ok(())
    }
}
