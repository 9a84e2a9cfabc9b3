//! Why the leader has not got a certificate from its ACME CA. It repeats the event for as long as that holds.

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::acme::{ISSUED, ORDER_FAILED, asks_for_certificates};
use xebec_model::event;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::event_time::last_observed_at;
use crate::explanation::Explanation;

pub(crate) fn explain_failure(facts: &ClusterFacts, object: &Object) -> Option<Explanation> {
    if !asks_for_certificates(object) {
        return None;
    }
    let failure = facts.latest_event(object, ORDER_FAILED)?;
    let is_over = facts
        .latest_event(object, ISSUED)
        .is_some_and(|issued| last_observed_at(issued) > last_observed_at(failure));
    let message = Vec::from_iter(event::MESSAGE.get(failure).split(char::is_control)).join(" ");
    (!is_over).then(|| Explanation::unhealthy(object, format!("got no certificate: {message}.")))
}
