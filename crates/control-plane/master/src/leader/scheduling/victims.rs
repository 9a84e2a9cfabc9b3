//! Deletes the victims of a preemption. Each first gets the condition `DisruptionTarget`, so that its
//! controller can tell the deletion from a failure.

use futures::future::join_all;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_apiserver::{DeleteOptions, Patch};
use xebec_controllers::{EventRecord, EventType};
use xebec_json::json;
use xebec_messages::preemption::preempted_by;
use xebec_model::{ConditionStatus, condition};
use xebec_scheduler::{Nomination, PodReference};
use xebec_state::Key;

use super::decision_writer::{DecisionWriter, pod_target};
use super::{COMPONENT, read};

const REASON: &str = "PreemptionByScheduler";
/// The number of one pod's victims that are deleted concurrently.
const MAX_CONCURRENT_DELETES: usize = 16;

impl DecisionWriter {
    /// Returns false if this has to be tried again.
    pub(super) async fn delete_victims(&self, preemptor: &Object, nomination: &Nomination) -> bool {
        let message = preempted_by(preemptor.uid(), &nomination.node);
        for chunk in nomination.victims.chunks(MAX_CONCURRENT_DELETES) {
            let results = join_all(chunk.iter().map(|victim| self.delete_victim(victim, &message))).await;
            let error =
                results.into_iter().filter_map(Result::err).find(|error| error.reason != Reason::NotFound);
            if let Some(error) = error {
                self.record_failure(preemptor, format!("preemption: {error}")).await;
                return false;
            }
        }
        true
    }

    async fn delete_victim(&self, victim: &PodReference, message: &str) -> Result<(), ApiError> {
        let api = &self.term.context.api;
        let key = Key::new("pods", &victim.namespace, &victim.name);
        let pod = read(&api.state(), &key);
        let Some(pod) = pod.filter(|pod| pod.uid() == victim.uid && !pod.is_terminating()) else {
            return Ok(());
        };
        Box::pin(self.mark_victim(&pod)).await?;
        let options = DeleteOptions { uid: Some(victim.uid.clone()), ..DeleteOptions::default() };
        api.delete(&self.context, &pod_target(&pod), &options).await?;
        let preempted = EventRecord::new(&pod, COMPONENT, EventType::Normal, "Preempted", message.to_owned());
        self.term.events.record(&self.context, &preempted).await;
        Ok(())
    }

    async fn mark_victim(&self, pod: &Object) -> Result<(), ApiError> {
        let marked = condition::find_with(pod, "DisruptionTarget", ConditionStatus::True);
        if marked.is_some_and(|marked| condition::REASON.get(marked) == REASON) {
            return Ok(());
        }
        let condition = json!({
            "type": "DisruptionTarget", "status": "True", "reason": REASON,
            "message": format!("{COMPONENT}: preempting to accommodate a higher priority pod"),
            "observedGeneration": pod.generation(), "lastTransitionTime": rfc3339(self.term.context.clock.now()),
        });
        let patch =
            Patch::Strategic(json!({"metadata": {"uid": pod.uid()}, "status": {"conditions": [condition]}}));
        self.term
            .context
            .api
            .patch(&self.context, &pod_target(pod).subresource("status"), &patch)
            .await
            .map(drop)
    }
}
