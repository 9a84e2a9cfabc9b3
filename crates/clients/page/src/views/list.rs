//! The objects of a kind, in the columns of `xctl get -o wide`, and the list of kinds.

use std::collections::BTreeMap;

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_kinds::table_view;
use xebec_why::event_time;

use super::overview::is_ready;
use super::widgets::{Tone, filter_box, label_text, link_to, passes_filter};
use crate::cluster_data::Loaded;
use crate::frame::{AccessScope, Kind, PageFrame};
use crate::route::Route;

pub(super) const ROWS_PER_PAGE: usize = 100;

pub(super) fn view(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let kind = frame.kind(frame.route.get("kind"))?;
    let namespace = frame.namespace()?;
    let all = frame.objects(kind, namespace)?;
    let text =
        |object| table_view::cells(kind, object, true, true, frame.seconds()).join(" ") + &label_text(object);
    let objects: Vec<&Object> =
        all.iter().map(AsRef::as_ref).filter(|object| passes_filter(frame, || text(object))).collect();
    // The title is the plural with the capitals of the kind: `NetworkPolicy` and `networkpolicies` give `NetworkPolicies`.
    let shared =
        kind.kind().bytes().zip(kind.plural().bytes()).take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let title: String = kind.kind().chars().take(shared).chain(kind.plural().chars().skip(shared)).collect();
    Ok(html! {
        div.heading {
            h1 { (title) } span.badge { (objects.len()) }
            div.row {
                @if frame.may("create", kind, AccessScope::all_in(frame.chosen_or_home_namespace())) {
                    a href=(Route::new("create", frame.route.get("ns"))) data-shortcut="c" { "Create…" }
                }
                (filter_box(frame, "Filter by any column or label"))
            }
        }
        (table(frame, kind, objects, kind.namespaced && namespace.is_empty()))
    })
}

/// One page of objects, without the columns that are empty on it.
pub(super) fn table(
    frame: &PageFrame<'_>,
    kind: Kind,
    mut objects: Vec<&Object>,
    with_namespace: bool,
) -> Markup {
    let is_event = kind.built_in_kind() == Some("Event");
    if is_event {
        objects.sort_by_cached_key(|event| std::cmp::Reverse(event_time::last_observed_at(event)));
    }
    let shown = page_of(frame, &objects, ROWS_PER_PAGE);
    let headers = table_view::headers(kind, !is_event, with_namespace);
    let rows: Vec<_> = shown
        .iter()
        .map(|it| table_view::cells(kind, it, !is_event, with_namespace, frame.seconds()))
        .collect();
    let is_used = |column: usize| {
        rows.iter().filter_map(|row| row.get(column)).any(|cell| !["", "<none>"].contains(&cell.as_str()))
    };
    let used: Vec<bool> = (0..headers.len()).map(is_used).collect();
    html! {
        @if objects.is_empty() { p.empty { "No " (kind.plural()) "." } } @else { div.card.table { table {
            thead { tr { @for (header, _) in headers.iter().zip(&used).filter(|(_, used)| **used) { th { (header) } } } }
            tbody { @for (object, row) in shown.iter().zip(&rows) { tr data-key=(object.uid()) {
                @for (column, (cell, _)) in row.iter().zip(&used).enumerate().filter(|(_, (_, used))| **used) {
                    @if column == usize::from(with_namespace) {
                        td { a href=(link_to(kind, object)) { @if let Some(tone) = tone(kind, object) { i.dot.(tone) {} } (cell) } }
                    } @else { td.long[cell.len() > 50] { (cell) } }
                }
            } } }
        } } }
        (pager(frame, objects.len(), ROWS_PER_PAGE))
    }
}

fn tone(kind: Kind, object: &Object) -> Option<Tone> {
    match kind.built_in_kind()? {
        "Pod" => Some(Tone::of_pod(object)),
        "Node" => Some(Tone::good_if(is_ready(object))),
        "Event" => {
            Some(if xebec_model::event::TYPE.get(object) == "Warning" { Tone::Waiting } else { Tone::Idle })
        }
        _ => None,
    }
}

fn page_number(frame: &PageFrame<'_>, total: usize, size: usize) -> usize {
    frame.route.get("page").parse().unwrap_or(1).min(total.div_ceil(size)).max(1)
}

pub(super) fn page_of<'a, T>(frame: &PageFrame<'_>, all: &'a [T], size: usize) -> &'a [T] {
    all.chunks(size).nth(page_number(frame, all.len(), size) - 1).unwrap_or_default()
}

pub(super) fn pager(frame: &PageFrame<'_>, total: usize, size: usize) -> Markup {
    let page = page_number(frame, total, size);
    let last = total.div_ceil(size);
    html! { @if last > 1 { p.row.pager {
        @if page > 1 { a href=(frame.route.with("page", page - 1)) data-shortcut="[" { "← Previous" } }
        small { "Page " (page) " of " (last) }
        @if page < last { a href=(frame.route.with("page", page + 1)) data-shortcut="]" { "Next →" } }
    } } }
}

pub(super) fn kinds(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let namespace = frame.namespace()?;
    let mut groups = BTreeMap::<_, BTreeMap<_, Kind>>::new();
    for kind in frame.all_kinds()?.into_iter().filter(|kind| frame.may_list(kind, namespace)) {
        if passes_filter(frame, || {
            format!("{} {} {}", kind.kind(), kind.qualified_name(), kind.short_names().join(" "))
        }) {
            groups.entry(kind.group()).or_default().insert(kind.kind(), kind);
        }
    }
    Ok(html! {
        div.heading { h1 { "All kinds" } (filter_box(frame, "Filter by name")) }
        div.kinds { @for (group, kinds) in groups { div.card {
            small { @if group.is_empty() { "core" } @else { (group) } }
            @for (name, kind) in kinds { a href=(Route::list(kind, frame.route.get("ns"))) { (name) } }
        } } }
    })
}
