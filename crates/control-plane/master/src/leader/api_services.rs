//! Keeps the APIServices current, and deletes the aggregated objects of terminating namespaces. This is no
//! controller, because it calls servers.

use xebec_apiserver::RequestContext;

use crate::leader::LeaderTerm;

/// Runs until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let context = RequestContext::system("aggregator", term.number);
    let api = &term.context.api;
    tokio::join!(xebec_apiserver::maintain_api_services(api, &context), api.aggregator().sweep_namespaces());
}
