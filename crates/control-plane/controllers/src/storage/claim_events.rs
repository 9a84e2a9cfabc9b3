//! Events that say what a claim waits for. Every reconcile finds the same cause again, so each is recorded
//! only while the claim lacks it.

use xebec_apimachinery::object::Object;
use xebec_model::event;

use crate::plan::Plan;
use crate::storage::storage_link::StorageLink;
use crate::view::ClusterView;

pub(super) const COMPONENT: &str = "persistentvolume-controller";

pub(super) fn inform(view: &dyn ClusterView, claim: &Object, reason: &str, message: String, plan: &mut Plan) {
    if recorded(view, claim, reason).next().is_none() {
        plan.record(COMPONENT, claim, reason, message);
    }
}

pub(super) fn warn(view: &dyn ClusterView, claim: &Object, reason: &str, message: String, plan: &mut Plan) {
    if !recorded(view, claim, reason).any(|event| event::MESSAGE.get(&event).ends_with(&message)) {
        plan.warn(COMPONENT, claim, reason, message);
    }
}

fn recorded(view: &dyn ClusterView, claim: &Object, reason: &str) -> impl Iterator<Item = Object> {
    let events = view.linked(&StorageLink::EventsOfClaim(claim.uid().into()));
    events.into_iter().filter(move |event| event::REASON.get(event) == reason)
}
