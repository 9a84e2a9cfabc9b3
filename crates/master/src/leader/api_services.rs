//! Keeps the APIServices current. This is no controller, because it probes servers.

use xebec_apiserver::RequestContext;

use crate::leader::LeaderTerm;

/// Runs until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let context = RequestContext::system("aggregator", term.number);
    term.cancellation.run_until_cancelled(term.context.api.maintain_api_services(&context)).await;
}
