//! The first screen. It answers "is everything well?", and says why not.

use std::collections::BTreeMap;

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_ctl_core::diagnosis::{diagnose, fetch_status, problem};
use xebec_model::{condition, node, pod};
use xebec_rpc::v1::ClusterStatusResponse;

use super::widgets::{Tone, count, link_to, or_reason, pod_squares, sentence};
use super::{timeline, usage};
use crate::cluster_data::{Loaded, Objects, Unavailable};
use crate::frame::{LIVE, PageFrame, built_in};
use crate::problems::{self, MAX_PROBLEMS, Problem};
use crate::route::Route;

const MAX_NODES: usize = 24;
const MAX_PODS_OF_NODE: usize = 56;
const RECENT_CHANGES: u64 = 5;

/// The headline of the page.
struct HealthVerdict {
    tone: Tone,
    text: String,
}

impl HealthVerdict {
    fn new(tone: Tone, text: impl Into<String>) -> Self {
        Self { tone, text: text.into() }
    }
}

pub(super) fn view(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let namespace = frame.namespace()?;
    let masters = frame.poll("", LIVE, |session, _| async move { fetch_status(&session).await });
    let trouble =
        masters.as_ref().ok().map(|status| diagnose(status).explanation).filter(|it| !it.is_healthy());
    let problems = problems::find(frame, namespace);
    let groups = group_by_cause(problems.as_deref().map_or(&[], Vec::as_slice));
    let pods = frame.objects(built_in(pod::KIND), namespace).unwrap_or_default();
    let nodes = frame.objects(built_in(node::KIND), "");
    let number = groups.len() + usize::from(trouble.is_some());
    let verdict = if matches!(frame.user(), Err(Unavailable::Failed(_))) {
        HealthVerdict::new(Tone::Bad, "The cluster does not answer")
    } else if problems.as_ref().is_ok_and(|all| all.len() == MAX_PROBLEMS) {
        HealthVerdict::new(Tone::Bad, format!("At least {}", count(number, "problem")))
    } else if number > 0 {
        HealthVerdict::new(Tone::Bad, count(number, "problem"))
    } else {
        match &problems {
            Err(Unavailable::Loading) => HealthVerdict::new(Tone::Idle, "Looking…"),
            Err(Unavailable::Absent(why) | Unavailable::Failed(why)) => HealthVerdict::new(Tone::Idle, why),
            Ok(_) if masters.is_err() => HealthVerdict::new(Tone::Idle, "Asking the masters…"),
            Ok(_) => HealthVerdict::new(Tone::Good, "Everything is well"),
        }
    };
    let active = pods.iter().filter(|pod| pod::is_active(pod));
    Ok(html! {
        div.verdict.(verdict.tone) {
            h1 { (verdict.text) @if !namespace.is_empty() && verdict.tone != Tone::Idle { " in " (namespace) } }
            p {
                (active.clone().filter(|pod| pod::is_ready(pod)).count()) " of " (count(active.count(), "pod")) " ready"
                @if let Ok(nodes) = &nodes { " · " (nodes.iter().filter(|it| is_ready(it)).count()) " of " (count(nodes.len(), "node")) " ready" }
            }
        }
        div.problems {
            @if let Some(trouble) = trouble { article.card.bad { h3 { "Masters" } p { (sentence(&trouble.paragraph())) } } }
            @for group in &groups { (problem_card(frame, group)) }
        }
        section { (or_reason(masters.map(|status| master_cards(&status)))) }
        section { @if let Ok(nodes) = nodes { (node_cards(frame, nodes, &pods)) } }
        section {
            h2 { "Latest changes" a href=(Route::new("timeline", frame.route.get("ns"))) { "Timeline" } }
            (or_reason(timeline::changes(frame, None, namespace, RECENT_CHANGES)))
        }
    })
}

pub(super) fn is_ready(node: &Object) -> bool {
    condition::is_true(node, "Ready")
}

/// Groups the problems that have the same root cause, which is the first reason of an explanation.
fn group_by_cause(problems: &[Problem]) -> Vec<Vec<&Problem>> {
    let mut groups: Vec<Vec<&Problem>> = Vec::new();
    for problem in problems {
        let is_same = |first: &Problem| {
            ["", problem.object.namespace()].contains(&first.object.namespace())
                && first.explanation.reasons[0] == problem.explanation.reasons[0]
        };
        match groups.iter_mut().find(|group| is_same(group[0])) {
            Some(group) => group.push(problem),
            None => groups.push(vec![problem]),
        }
    }
    groups
}

fn problem_card(frame: &PageFrame<'_>, group: &[&Problem]) -> Markup {
    let link = |it: &Problem| html! { a href=(link_to(it.kind, &it.object)) { (it.kind.kind()) " " (it.object.name()) } };
    html! {
        article.card.bad data-key=(group[0].object.uid()) {
            h3 { (link(group[0])) small { (group[0].object.namespace()) } }
            p { (sentence(&group[0].explanation.paragraph())) }
            @if group.len() > 1 { p.row { small { "It also affects" } @for other in &group[1..] { (link(other)) } } }
            @if let Some(change) = group.iter().find_map(|it| it.suspect_change.as_ref()) { ol.changes { (timeline::entry(frame, change)) } }
        }
    }
}

fn master_cards(status: &ClusterStatusResponse) -> Markup {
    html! {
        h2 { "Masters" }
        div.cards { @for master in &status.masters {
            article.card {
                h3 {
                    i.dot.(Tone::good_if(problem(master).is_none())) {} (master.name)
                    @if master.name == status.leader { span.badge { "leader" } } @else if !master.voter { span.badge { "learner" } }
                }
                small { (master.client_address) " · " (problem(master).unwrap_or(&master.version)) }
            }
        } }
    }
}

fn node_cards(frame: &PageFrame<'_>, mut nodes: Objects, pods: &Objects) -> Markup {
    let kind = built_in(node::KIND);
    let mut by_node = BTreeMap::<_, Vec<&Object>>::new();
    for pod in pods.iter().filter(|pod| !pod::is_terminal(pod)) {
        by_node.entry(pod::node_name(pod)).or_default().push(pod);
    }
    nodes.sort_by_key(|node| is_ready(node));
    let load = usage::of_nodes(frame).unwrap_or_default();
    html! {
        h2 { "Nodes" @if nodes.len() > MAX_NODES { a href=(Route::list(kind, "")) { "All " (nodes.len()) } } }
        div.cards { @for node in nodes.iter().take(MAX_NODES) {
            @let pods = by_node.get(&Some(node.name())).map_or(&[][..], Vec::as_slice);
            article.card data-key=(node.name()) {
                h3 {
                    i.dot.(Tone::good_if(is_ready(node))) {} a href=(link_to(kind, node)) { (node.name()) }
                    @if !is_ready(node) { span.badge.bad { "not ready" } }
                    @if node::spec::UNSCHEDULABLE.get(node) { span.badge.waiting { "cordoned" } }
                    small { (count(pods.len(), "pod")) }
                }
                (load.meters(node))
                (pod_squares(pods, MAX_PODS_OF_NODE))
            }
        } }
    }
}
