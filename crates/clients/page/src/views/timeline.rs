//! Changes with their diffs, the newest first, and the buttons that take them back.

use maud::{Markup, html};
use xebec_history::answers::{ObjectChange, ObjectName, WriteAction};
use xebec_rpc::v1::HistoryRequest;

use super::widgets::{Tone, field_diff, or_reason};
use crate::cluster_data::Loaded;
use crate::frame::{AccessScope, Kind, LIVE, PageFrame};
use crate::route::Route;

pub(super) const CHANGES_PER_PAGE: u64 = 50;

pub(super) fn view(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let namespace = frame.namespace()?;
    Ok(html! {
        div.heading { h1 { "Timeline of " @if namespace.is_empty() { "the cluster" } @else { (namespace) } } }
        (or_reason(changes(frame, None, namespace, CHANGES_PER_PAGE)))
    })
}

/// Lists the changes of a namespace or, with a `kind`, those of the object that the route names.
pub(super) fn changes(
    frame: &PageFrame<'_>,
    kind: Option<Kind>,
    namespace: &str,
    limit: u64,
) -> Loaded<Markup> {
    let name = if kind.is_some() { frame.route.get("name") } else { "" };
    let before = frame.route.get("before").parse().unwrap_or(0);
    let key = format!("{:?}", (kind.map(|it| it.qualified_name()), namespace, name, limit, before));
    let list = frame.poll(&key, LIVE, |session, _| {
        let request = session.in_namespace(namespace).history_request(kind, name, None);
        async move { session.list_changes(&HistoryRequest { limit, r#continue: before, ..request? }).await }
    })?;
    Ok(html! {
        @if list.items.is_empty() { p.empty { "Nobody has changed anything. The routine of controllers is left out." } }
        @else { ol.card.changes { @for change in &list.items { (entry(frame, change)) } } }
        @if limit == CHANGES_PER_PAGE { p.row.pager {
            @for note in &list.notes { small { "Note: " (note) "." } }
            @if let Some(next) = list.next { a href=(frame.route.with("before", next)) data-shortcut="]" { "Earlier →" } }
        } }
    })
}

pub(super) fn tone(action: WriteAction) -> Tone {
    match action {
        WriteAction::Create => Tone::Good,
        WriteAction::Update => Tone::Waiting,
        WriteAction::Delete => Tone::Bad,
    }
}

/// What a button takes back: one object, or a whole namespace.
struct UndoTarget<'a> {
    kind: &'a str,
    namespace: &'a str,
    name: &'a str,
}

impl<'a> UndoTarget<'a> {
    fn all_in(namespace: &'a str) -> Self {
        Self { kind: "", namespace, name: "" }
    }
}

pub(super) fn entry(frame: &PageFrame<'_>, change: &ObjectChange) -> Markup {
    let ObjectName { group, resource, namespace, name, .. } = &change.target;
    let kind = frame.kind(format!("{resource}.{group}").trim_end_matches('.')).ok();
    let time = change.time.to_zoned_datetime(frame.now.time_zone().clone());
    // The permission that an undo needs. The page offers none for a creation.
    let verb = match change.action {
        WriteAction::Create => None,
        WriteAction::Update => Some("update"),
        WriteAction::Delete => Some("create"),
    };
    let can_undo = |kind: &Kind| {
        (kind.built_in_kind() != Some("Secret") || change.action == WriteAction::Delete)
            && verb
                .is_some_and(|verb| frame.may(verb, kind, AccessScope { namespace, name, subresource: "" }))
    };
    let undo = |label: &str, class: &str, UndoTarget { kind, namespace, name }: UndoTarget<'_>| {
        html! { form data-action="undo" {
            @for (field, value) in [("kind", kind), ("ns", namespace), ("name", name), ("to", &(change.revision - 1).to_string())] {
                input type="hidden" name=(field) value=(value);
            }
            button class=(class) { (label) }
        } }
    };
    html! {
        li data-key=(change.revision) {
            time title={"Revision " (change.revision)} { (time.strftime(if time.date() == frame.now.date() { "%T" } else { "%F %T" })) }
            div {
                p.row {
                    span.badge.(tone(change.action)) { (change.action.past_verb()) }
                    a href=[kind.map(|kind| Route::object(kind, namespace, name))] { (change.target.kind) " " (name) }
                    small {
                        @if !namespace.is_empty() && frame.route.get("ns").is_empty() { "in " (namespace) " " }
                        "by " b { @if !change.impersonator.is_empty() { (change.impersonator) " as " } (change.user) }
                        @if !change.client.is_empty() { " with " (change.client) }
                    }
                }
                (field_diff(&change.diff))
            }
            div.row { @if let Some(kind) = kind.filter(can_undo) {
                @if kind.built_in_kind() == Some("Namespace") && change.action == WriteAction::Delete {
                    (undo("Undo", "", UndoTarget::all_in(name)))
                } @else {
                    @if frame.route.view == "timeline" && kind.namespaced { (undo("Undo all from here", "quiet", UndoTarget::all_in(namespace))) }
                    (undo("Undo", "", UndoTarget { kind: &kind.qualified_name(), namespace, name }))
                }
            } }
        }
    }
}
