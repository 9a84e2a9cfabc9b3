//! Provides the images of a container that is due to start. A pull runs in a task of its own, so the worker
//! stays free for probes, status and deletion. When it ends, the state machine plans the same start again.

use std::collections::BTreeMap;
use std::task::Poll;

use tokio::task::{AbortHandle, JoinSet};
use tracing::Instrument as _;
use xebec_model::{PullPolicy, container, volume};
use xebec_runtime::image::ImageName;
use xebec_runtime::{ContainerSpec, MountSource};

use super::PodWorker;
use crate::pod::images::pull_policy::{self, ImageDecision};
use crate::pod::images::pull_task::PullTask;
use crate::pod::model::{BoundPod, find_image_volume};
use crate::pod::runtime_spec::start_error::StartError;

/// The running pulls of a pod, at most one for each container.
#[derive(Default)]
pub(super) struct RunningPulls {
    tasks: JoinSet<Result<(), String>>,
    by_container: BTreeMap<String, AbortHandle>,
}

impl RunningPulls {
    fn spawn(&mut self, task: PullTask) {
        let previous =
            self.by_container.insert(task.container.clone(), self.tasks.spawn(task.run().in_current_span()));
        debug_assert!(previous.is_none(), "no start is planned during a pull");
    }

    /// Cancels the pulls of all other containers.
    pub(super) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        for (_, task) in self.by_container.extract_if(.., |container, _| !keep(container)) {
            task.abort();
        }
    }

    /// Waits for a pull that was not canceled, and returns its container and outcome. Cancel safe.
    pub(super) async fn next_outcome(&mut self) -> Option<(String, Result<(), String>)> {
        loop {
            let ended = self.tasks.join_next_with_id().await?;
            let (id, outcome) = ended.unwrap_or_else(|error| (error.id(), Err(error.to_string())));
            if let Some((container, _)) = self.by_container.extract_if(.., |_, task| task.id() == id).next() {
                return Some((container, outcome));
            }
        }
    }

    pub(super) async fn stop(&mut self) {
        self.tasks.shutdown().await;
    }
}

impl PodWorker {
    /// Provides the images of a run's volumes, then its own. Returns `Pending` after it has started a pull.
    pub(super) async fn ensure_images(
        &mut self,
        bound: &BoundPod,
        container: &str,
        spec: &ContainerSpec,
    ) -> Result<Poll<()>, StartError> {
        for mount in &spec.mounts {
            let MountSource::Image { image, .. } = &mount.source else { continue };
            let policy = find_image_volume(&bound.object, image)
                .and_then(|volume| volume::image::PULL_POLICY.find(volume));
            if self.ensure_image(bound, container, image, policy).await?.is_pending() {
                return Ok(Poll::Pending);
            }
        }
        let policy =
            bound.container(container).and_then(|container| container::IMAGE_PULL_POLICY.find(container));
        self.ensure_image(bound, container, &spec.image, policy).await
    }

    pub(super) async fn ensure_image(
        &mut self,
        bound: &BoundPod,
        container: &str,
        image: &str,
        policy: Option<PullPolicy>,
    ) -> Result<Poll<()>, StartError> {
        let name =
            image.parse::<ImageName>().map_err(|error| StartError::invalid_image_name(image, &error))?;
        let present = self.node.runtime.image_status(image).await;
        let present = present.map_err(|error| StartError::from_runtime_error(&error, bound, container))?;
        // For another namespace, a private image is as good as missing until its registry has accepted that one's login.
        let is_withheld =
            present.as_ref().is_some_and(|image| !image.audience.includes(bound.object.namespace()));
        let present = if is_withheld { None } else { present };
        let last_pull = self.history.last_pull(container, image).map(|pull| &pull.state);
        let now = self.node.clock.now();
        match pull_policy::decide(self.effective_pull_policy(image, policy), present.as_ref(), last_pull, now)
        {
            ImageDecision::UsePresent => {
                let message = format!("Container image {image:?} already present on machine");
                self.node.events.normal(&bound.object, container, "Pulled", message);
                Ok(Poll::Ready(()))
            }
            ImageDecision::UsePulled => Ok(Poll::Ready(())),
            ImageDecision::Pull => {
                self.start_pull(bound, container, image, name);
                Ok(Poll::Pending)
            }
            ImageDecision::RefusePull if is_withheld => Err(StartError::withheld_image(image)),
            ImageDecision::RefusePull => Err(StartError::never_pulled(image)),
            ImageDecision::ReportFailure { cause } => {
                self.history.record_pull_backoff(container, image, cause.clone(), now);
                Err(StartError::pull_failed(image, cause))
            }
            ImageDecision::BackOff { cause } => Err(StartError::pull_backoff(image, &cause)),
        }
    }

    fn start_pull(&mut self, bound: &BoundPod, container: &str, image: &str, normalized_name: ImageName) {
        self.history.record_pull_start(container, image);
        self.tasks.pulls.spawn(PullTask {
            runtime: self.node.runtime.clone(),
            slots: self.node.pull_slots.clone(),
            providers: self.node.credential_providers.clone(),
            sources: self.node.sources.clone(),
            events: self.node.events.clone(),
            bound: bound.clone(),
            container: container.to_owned(),
            image: image.to_owned(),
            normalized_name,
        });
    }
}
