//! The calls on the map: who has really called a Service in the last minutes, how often, and what fails.

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_model::service;
use xebec_traffic::{Caller, ConnectionSummary, RecentRate, RequestSummary, TrafficReport, format_latency};

use crate::frame::{PageFrame, built_in};
use crate::route::Route;

/// The time over which the rates are taken.
pub(super) const WINDOW_SECONDS: u32 = 300;
/// The most calls at one box. Those that fail come first, then the busiest.
const MAX_CALLS: usize = 8;

/// The calls that concern one namespace.
pub(super) struct NamespaceCalls<'a> {
    frame: &'a PageFrame<'a>,
    namespace: &'a str,
    connections: Vec<ConnectionSummary<'a>>,
    requests: Vec<RequestSummary<'a>>,
}

impl<'a> NamespaceCalls<'a> {
    pub(super) fn new(frame: &'a PageFrame<'a>, namespace: &'a str, traffic: &'a TrafficReport) -> Self {
        let mut connections = Vec::from_iter(traffic.connection_summaries(WINDOW_SECONDS));
        connections.sort_by_key(|call| (call.failure.is_none(), std::cmp::Reverse(call.rate.count)));
        Self { frame, namespace, connections, requests: traffic.request_summaries(WINDOW_SECONDS).collect() }
    }

    /// The requests of an Ingress or a route to these Services.
    pub(super) fn of_entry(&self, entry: &Object, services: &[&str]) -> Markup {
        let own = self.requests.iter().filter(|call| {
            call.key.route_kind_and_name() == (entry.kind(), entry.name())
                && services.contains(&call.key.service.as_str())
        });
        html! { @for call in own {
            (line(html! { "Requests · " (format_latency(call.tally.mean_seconds())) }, call.rate, call.failure.as_deref()))
        } }
    }

    /// Who connects to these Services.
    pub(super) fn callers_of(&self, services: &[&str]) -> Markup {
        let calls = self.connections.iter().filter(|call| {
            call.key.namespace == self.namespace && services.contains(&call.key.service.as_str())
        });
        list(calls, |call| self.caller(&call.key.caller))
    }

    /// The Services to which a workload connects. Every pod asks DNS, so that shows only if it fails.
    pub(super) fn callees_of(&self, workload: &Object) -> Markup {
        let calls = self.connections.iter().filter(|call| {
            let is_dns = call.key.namespace == "kube-system" && call.key.service == "kube-dns";
            call.key.caller.workload().is_some_and(|caller| caller.is(workload))
                && (!is_dns || call.failure.is_some())
        });
        list(calls, |call| {
            let key = call.key;
            html! {
                "→ " a href=(Route::object(built_in(service::KIND), &key.namespace, &key.service)) {
                    (key.service) @if key.namespace != self.namespace { "." (key.namespace) }
                } ":" (key.port)
            }
        })
    }

    fn caller(&self, caller: &Caller) -> Markup {
        let Some(workload) = caller.workload() else { return html! { (caller) } };
        let link = self
            .frame
            .kind(&workload.kind)
            .ok()
            .map(|kind| Route::object(kind, &workload.namespace, &workload.name));
        html! { a href=[link] title=(workload.kind) { (workload.name) } @if workload.namespace != self.namespace { " in " (workload.namespace) } }
    }
}

fn list<'a>(
    calls: impl Iterator<Item = &'a ConnectionSummary<'a>>,
    label: impl Fn(&ConnectionSummary<'_>) -> Markup,
) -> Markup {
    let calls = Vec::from_iter(calls);
    html! {
        @for call in calls.iter().take(MAX_CALLS) { (line(label(call), call.rate, call.failure)) }
        @if calls.len() > MAX_CALLS { small { "and " (calls.len() - MAX_CALLS) " more" } }
    }
}

fn line(label: Markup, rate: RecentRate, failure: Option<&str>) -> Markup {
    html! { div.call.bad[failure.is_some()] { span { (label) } small { @if let Some(failure) = failure { b { (failure) } " · " } (rate) } } }
}
