//! The map of a namespace: entry or caller → Service → workload → pods on their nodes.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_model::sleep_names::is_asleep;
use xebec_model::{node, pod, service, service_port};

use super::calls::{self, NamespaceCalls};
use super::lanes::{KindObject, Lane, NamespaceObjects, entry_details, pod_spec};
use super::list::{page_of, pager};
use super::overview::is_ready;
use super::widgets::{Tone, count, filter_box, link_to, passes_filter, pod_squares};
use crate::cluster_data::{Loaded, Objects};
use crate::frame::{PageFrame, built_in};
use crate::problems::{self, Problem};
use crate::route::Route;
use crate::traffic;

const LANES_PER_PAGE: usize = 40;
/// In a cluster up to this size, each node has its column in every lane.
const MAX_NODE_COLUMNS: usize = 4;
const MAX_NODES_OF_LANE: usize = 8;
const MAX_PODS_OF_NODE: usize = 12;

struct NamespaceMap<'a> {
    frame: &'a PageFrame<'a>,
    objects: &'a NamespaceObjects,
    nodes: Objects,
    calls: NamespaceCalls<'a>,
    problems: &'a [Problem],
    /// The list of problems is complete, so an object that is not in it is healthy.
    knows_all_problems: bool,
}

pub(super) fn view(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let namespace = frame.chosen_or_home_namespace();
    let problems = problems::find(frame, namespace);
    let knows_all_problems = problems.as_ref().is_ok_and(|all| all.len() < problems::MAX_PROBLEMS);
    let problems = problems.unwrap_or_default();
    let objects = NamespaceObjects::load(frame, namespace)?;
    let nodes = frame.objects(built_in(node::KIND), "").unwrap_or_default();
    let traffic = traffic::recent(frame, namespace).unwrap_or_default();
    let calls = NamespaceCalls::new(frame, namespace, &traffic);
    let map =
        NamespaceMap { frame, objects: &objects, nodes, calls, problems: &problems, knows_all_problems };
    let mut lanes = objects.lanes();
    lanes.retain(|lane| passes_filter(frame, || format!("{} {}", lane.name(), lane.services.join(" "))));
    Ok(html! {
        div.heading { h1 { "Map of " (namespace) } (filter_box(frame, "Filter by name")) }
        div.map {
            div.lane.legend { @for title in ["Ingress, Gateway or caller", "Service", "Workload", "Pods on their nodes"] { small { (title) } } }
            @for lane in page_of(frame, &lanes, LANES_PER_PAGE) { (map.lane(lane)) }
            @if lanes.is_empty() { p.empty { "No workloads and no Services." } }
        }
        (pager(frame, lanes.len(), LANES_PER_PAGE))
        p.row.pager {
            small { "Rates are of new connections and requests in the last " (calls::WINDOW_SECONDS / 60) " minutes. Calls to a pod's own address are not seen." }
            @for gap in traffic.describe_gaps() { small { "Incomplete: " (gap) "." } }
        }
    })
}

impl NamespaceMap<'_> {
    fn lane(&self, lane: &Lane<'_>) -> Markup {
        let ready = lane.pods.iter().filter(|pod| Tone::of_pod(pod) == Tone::Good).count();
        let active = lane.pods.iter().filter(|pod| pod::is_active(pod)).count();
        html! {
            div.lane data-key=(lane.workload.map_or(lane.name(), |it| it.object.uid())) data-name=(lane.name()) {
                div.stage {
                    @for entry in &lane.entries {
                        (self.station(*entry, &entry_details(entry.object, &lane.services).join(" · "), true))
                        (self.calls.of_entry(entry.object, &lane.services))
                    }
                    @let callers = self.calls.callers_of(&lane.services);
                    @if !callers.0.is_empty() { div.callers { (callers) } }
                }
                div.stage { @for name in &lane.services { (self.service(name)) } }
                div.stage { @if let Some(workload) = lane.workload {
                    @if is_asleep(workload.object) { (self.station(workload, "asleep", false)) }
                    @else if active == 0 { (self.station(workload, "no pods", false)) }
                    @else { (self.station(workload, &format!("{ready} of {active} ready"), ready == active)) }
                    (self.calls.callees_of(workload.object))
                    (configuration(self.frame, workload, &lane.pods))
                } }
                div.stage.hosts { @if lane.workload.is_some() { (self.hosts(&lane.pods)) } }
            }
        }
    }

    /// The box of one object in a lane.
    fn station(&self, KindObject { kind, object }: KindObject<'_>, detail: &str, looks_well: bool) -> Markup {
        let problem = self.problems.iter().find(|problem| problem.object.uid() == object.uid());
        let tone = if problem.is_some() {
            Tone::Bad
        } else if looks_well && self.knows_all_problems {
            Tone::Good
        } else {
            Tone::Idle
        };
        html! {
            a.station.(tone) href=(link_to(kind, object)) title=[problem.map(|it| &it.explanation.reasons[0])] {
                strong { i.dot {} (object.name()) }
                small { (kind.kind()) @if !detail.is_empty() { " · " (detail) } }
            }
        }
    }

    fn service(&self, name: &str) -> Markup {
        let kind = built_in(service::KIND);
        let known = self.objects.services.as_ref();
        let Some(found) = known.into_iter().flatten().find(|it| it.name() == name) else {
            return html! { a.station.missing.bad[known.is_some()] href=(Route::object(kind, self.frame.chosen_or_home_namespace(), name)) {
                strong { i.dot {} (name) } small { "Service" @if known.is_some() { " · does not exist" } }
            } };
        };
        let ports: Vec<_> =
            service::spec::PORTS.get(found).map(|port| service_port::PORT.get(port).to_string()).collect();
        self.station(KindObject { kind, object: found }, &ports.join(", "), true)
    }

    /// The pods of a lane, grouped by their nodes.
    fn hosts(&self, pods: &[&Object]) -> Markup {
        let mut by_node = BTreeMap::<_, Vec<&Object>>::new();
        if self.nodes.len() <= MAX_NODE_COLUMNS {
            by_node.extend(self.nodes.iter().map(|node| (Some(node.name()), Vec::new())));
        }
        for pod in pods {
            by_node.entry(pod::node_name(pod)).or_default().push(pod);
        }
        if by_node.len() > MAX_NODES_OF_LANE {
            return html! { div.host { small { (count(by_node.len(), "node")) } (pod_squares(pods, 3 * MAX_PODS_OF_NODE)) } };
        }
        html! { @for (name, pods) in by_node {
            @let is_down = self.nodes.iter().any(|node| Some(node.name()) == name && !is_ready(node));
            div.host.bad[is_down].vacant[pods.is_empty()] data-key=(name.unwrap_or_default()) {
                small { (name.unwrap_or("no node yet")) @if is_down { " · down" } }
                (pod_squares(&pods, MAX_PODS_OF_NODE))
            }
        } }
    }
}

/// The claims, ConfigMaps and Secrets of a pod or a workload.
pub(super) fn configuration(frame: &PageFrame<'_>, workload: KindObject<'_>, pods: &[&Object]) -> Markup {
    let mut specs = Vec::from_iter(pod_spec(workload));
    // The claims of a StatefulSet are named in its pods, not in its template.
    if workload.kind.kind() == "StatefulSet" {
        specs.extend(pods.iter().take(MAX_PODS_OF_NODE).map(|it| pod::SPEC.get(it)));
    }
    let references: Vec<_> = specs.into_iter().flat_map(xebec_why::spec_references).collect();
    let namespace = workload.object.namespace();
    let references = references.iter().map(|it| (it.kind, it.name, it.optional));
    html! { div.chips { @for (word, name, is_optional) in references.collect::<BTreeSet<_>>() { @if let Ok(kind) = frame.kind(word) {
        @let is_missing = !is_optional && frame.lacks(kind, namespace, name);
        a.bad[is_missing] href=(Route::object(kind, namespace, name)) {
            small { (word.trim_start_matches("PersistentVolume")) } " " (name) @if is_missing { " is missing" }
        }
    } } } }
}
