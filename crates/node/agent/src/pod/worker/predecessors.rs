//! A worker's part in keeping a pod from running beside the one that it replaces. The leader watches the predecessors that
//! the API has. Only the node knows of the others.

use std::task::Poll;

use xebec_model::{container, volume};
use xebec_runtime::{RuntimeError, Sandbox};

use super::PodWorker;
use crate::container_run::has_running_containers;
use crate::pod::model::BoundPod;
use crate::pod::runtime_spec::start_error::StartError;
use crate::pod::volumes::{find_volumes, has_external_volumes};
use crate::static_uid::is_static_uid;

impl PodWorker {
    /// Gets a container ready to start, and notes in its status what it still waits for.
    pub(super) async fn prepare(&mut self, bound: &BoundPod, container: &str) {
        let obstacle = match self.try_prepare(bound, container).await {
            Ok(Poll::Pending) => return,
            Ok(Poll::Ready(())) => StartError::awaits_predecessor(),
            Err(error) => error,
        };
        self.record_failed_start(bound, container, 0, obstacle);
    }

    /// Returns `Pending` after it has started a pull.
    async fn try_prepare(&mut self, bound: &BoundPod, name: &str) -> Result<Poll<()>, StartError> {
        let container =
            bound.container(name).ok_or_else(|| StartError::invalid_config("no such container"))?;
        let sandbox = self.node.runtime.sandbox(&self.uid);
        self.node.container_specs.check_inputs(bound, container, sandbox.as_ref()).await?;
        for volume in find_volumes(bound, container).map_err(StartError::invalid_config)? {
            let Some(image) = volume::image::REFERENCE.find(volume) else { continue };
            if self
                .ensure_image(bound, name, image, volume::image::PULL_POLICY.find(volume))
                .await?
                .is_pending()
            {
                return Ok(Poll::Pending);
            }
        }
        let policy = container::IMAGE_PULL_POLICY.find(container);
        self.ensure_image(bound, name, container::IMAGE.get(container), policy).await
    }

    /// Repeats [`Self::check_predecessors`] before the first container. A held pod gets its sandbox while its
    /// predecessor is still in the API.
    pub(super) async fn check_first_start(&self, bound: &BoundPod) -> Result<(), RuntimeError> {
        let is_first = || self.node.runtime.sandbox(&self.uid).is_some_and(|it| it.containers.is_empty());
        if has_external_volumes(bound) && is_first() { self.check_predecessors(bound).await } else { Ok(()) }
    }

    /// A pod that has left the API may still be stopping, and no controller waits for it. So the node holds back a
    /// pod that has its name, or may use its claims.
    pub(super) async fn check_predecessors(&self, bound: &BoundPod) -> Result<(), RuntimeError> {
        let has_left_api = |other: &Sandbox| {
            let stored = self.node.pods.get(&other.namespace, &other.name);
            !is_static_uid(&other.pod_uid) && stored.is_none_or(|stored| stored.uid() != other.pod_uid)
        };
        let may_share_claim =
            |other: &Sandbox| has_external_volumes(bound) && self.node.volumes.must_release(&other.pod_uid);
        let predecessor = self.node.runtime.list().await?.into_iter().find(|other| {
            other.namespace == bound.object.namespace()
                && has_running_containers(other)
                && has_left_api(other)
                && (other.name == bound.object.name() || may_share_claim(other))
        });
        predecessor.map_or(Ok(()), |other| {
            Err(RuntimeError::Invalid(format!("waiting for the removed pod {:?} to stop", other.name)))
        })
    }
}
