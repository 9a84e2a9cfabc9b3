//! Finds objects of every kind by their kind, namespace, name and labels.

use anyhow::Result;
use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_client::ListParams;
use xebec_ctl_core::Session;
use xebec_model::object::metadata::LABELS;

use super::list::{ROWS_PER_PAGE, page_of, pager};
use super::widgets::{label_text, link_to, passes_filter};
use crate::cluster_data::Loaded;
use crate::frame::{Kind, PageFrame, STABLE};

pub(super) fn view(frame: &PageFrame<'_>) -> Loaded<Markup> {
    let namespace = frame.namespace()?;
    let wanted = frame.route.get("q").trim();
    let is_searched = |kind: &Kind| kind.built_in_kind() != Some("Event") && frame.may_list(kind, namespace);
    let load = |kind: Kind| {
        let key = format!("{} {namespace}", kind.qualified_name());
        Some((
            kind,
            frame.poll(&key, STABLE, |session, _| list_names(session.in_namespace(namespace), kind)).ok()?,
        ))
    };
    let lists: Vec<_> = frame.all_kinds()?.into_iter().filter(is_searched).filter_map(load).collect();
    let mut found: Vec<_> =
        lists.iter().flat_map(|(kind, objects)| objects.iter().map(move |it| (*kind, it))).collect();
    found.retain(|(kind, it)| {
        passes_filter(frame, || format!("{} {}/{}{}", kind.kind(), it.namespace(), it.name(), label_text(it)))
    });
    found.sort_by_cached_key(|(_, object)| (!object.name().contains(wanted), object.name().len()));
    Ok(html! {
        div.heading { h1 { "Search" } span.badge { (found.len()) } }
        @if found.is_empty() { p.empty { @if frame.is_loading.get() { "Loading…" } @else { "No name or label has these words." } } }
        @else { div.card.table { table {
            thead { tr { th { "NAME" } th { "KIND" } th { "NAMESPACE" } } }
            tbody { @for (kind, object) in page_of(frame, &found, ROWS_PER_PAGE) { tr data-key=(object.uid()) {
                td { a href=(link_to(kind, object)) { (object.name()) } } td { (kind.kind()) } td { (object.namespace()) }
            } } }
        } } }
        (pager(frame, found.len(), ROWS_PER_PAGE))
    })
}

async fn list_names(session: Session, kind: Kind) -> Result<Vec<Object>> {
    let params = ListParams { fields: vec![LABELS.to_string()], ..ListParams::default() };
    Ok(session.client.list(kind, session.namespace_for(kind), &params).await?.items)
}
