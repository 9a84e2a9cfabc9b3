//! Explains requests that are redirected to their own URL.

use xebec_apimachinery::object::Object;
use xebec_traffic::{FailingRequests, IngressFault, RequestKey, TrafficReport};

use super::describe_span;
use super::turned_away::{FlatRewrite, find_flat_rewrite};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;

/// Finds a rule that loops, in an Ingress or in a route as `KIND/NAME`. Such a rule may have no Service.
pub(crate) fn find_rule(facts: &ClusterFacts, subject: &Object, route: &str) -> Option<Explanation> {
    let traffic = facts.traffic.as_deref()?;
    // With all its Services, so that the loop is past once a corrected rule serves requests.
    let mut routes =
        traffic.requests_in(subject.namespace()).chunk_by(|one, next| one.key.route == next.key.route);
    let requests = routes.find(|requests| requests[0].key.route == route)?;
    let failing = FailingRequests::find(requests, 0)?;
    let is_loop = failing.key.outcome.fault == Some(IngressFault::RuleRedirectLoop);
    is_loop.then(|| explain_rule(traffic, subject, &failing))
}

pub(super) fn explain_rule(
    traffic: &TrafficReport,
    subject: &Object,
    failing: &FailingRequests<'_>,
) -> Explanation {
    let (kind, name) = failing.key.route_kind_and_name();
    let fix = if kind == "Ingress" {
        "Let its annotation for redirects name another host or path."
    } else {
        "If its RequestRedirect leads to HTTPS, attach it only to the listener for HTTP, by sectionName; otherwise let it name another host or path."
    };
    let cause = format!("{kind} {name} redirects requests to their own URL, so browsers go in circles.");
    Explanation::from_sentence(subject, cause)
        .reason(describe_span(traffic, &failing.span, "request"))
        .fix(fix)
}

/// Adds what makes a program redirect in circles.
pub(super) fn add_endpoint_causes(
    facts: &ClusterFacts,
    key: &RequestKey,
    looping: Explanation,
) -> Explanation {
    match facts.find("Ingress", &key.namespace, &key.route).and_then(find_flat_rewrite) {
        Some(FlatRewrite { cause, fix }) => looping.append_clause(&format!("the {cause}")).fix(fix),
        None => looping
            .fix("If the program insists on HTTPS, make it trust X-Forwarded-Proto, or switch its redirect off.")
            .fix("Otherwise check that it gets the host and the path of its configured URL, which a rewrite changes."),
    }
}
