//! The first tab of an object: its health and the reason for it, what it uses, and its pods.

use std::collections::BTreeSet;

use maud::{Markup, html};
use xebec_apimachinery::excerpt::shorten;
use xebec_apimachinery::object::Object;
use xebec_kinds::table_view;
use xebec_model::object::metadata::OWNER_REFERENCES;
use xebec_model::{config_map, owner_reference, pod};

use super::lanes::{KindObject, NamespaceObjects, pod_spec};
use super::plots::{self, PlotSubject};
use super::widgets::{Tone, or_reason, sentence};
use super::{list, map, volume_copies};
use crate::cluster_data::Loaded;
use crate::frame::{Kind, PageFrame, built_in};
use crate::problems;
use crate::route::Route;

const MAX_VALUE_BYTES: usize = 8 << 10;

pub(super) fn view(frame: &PageFrame<'_>, kind: Kind, object: &Object) -> Markup {
    let why = problems::explain(frame, kind, object);
    let columns = table_view::headers(kind, true, false).into_iter().zip(table_view::cells(
        kind,
        object,
        true,
        false,
        frame.seconds(),
    ));
    html! {
        (or_reason(why.map(|why| html! { p.banner.(Tone::of_health(why.health)) { (sentence(&why.paragraph())) } })))
        div.card.facts {
            dl { @for (header, cell) in columns.filter(|(header, cell)| *header != "NAME" && !["", "<none>"].contains(&cell.as_str())) {
                div { dt { (header) } dd { (cell) } }
            } }
            div.chips {
                @for owner in OWNER_REFERENCES.get(object) {
                    @let word = owner_reference::KIND.get(owner);
                    @let name = owner_reference::NAME.get(owner);
                    @let link = |it: Kind| Route::object(it, if it.namespaced { object.namespace() } else { "" }, name);
                    a href=[frame.kind(word).ok().map(link)] { small { "Owner " } (word) " " (name) }
                }
                @for (key, value) in object.labels() {
                    a href=(Route::new("search", object.namespace()).with("q", format!("{key}={value}"))) { small { (key) "=" } (value) }
                }
            }
            (map::configuration(frame, KindObject { kind, object }, &[]))
        }
        (or_reason(details(frame, kind, object)))
    }
}

fn details(frame: &PageFrame<'_>, kind: Kind, object: &Object) -> Loaded<Markup> {
    let plots = |pods, services| html! { div { (or_reason(plots::view(frame, &PlotSubject { object, pods, services }))) } };
    let table = |pods: Vec<&Object>| html! { h2 { "Pods" } (list::table(frame, built_in(pod::KIND), pods, !kind.namespaced)) };
    Ok(match kind.built_in_kind().unwrap_or_default() {
        "Pod" => plots(vec![object], BTreeSet::new()),
        "Node" => {
            let pods = frame.objects(built_in(pod::KIND), frame.namespace()?)?;
            let own = pods.iter().map(AsRef::as_ref).filter(|pod| pod::node_name(pod) == Some(object.name()));
            html! { (plots(Vec::new(), BTreeSet::new())) (table(own.collect())) }
        }
        "PersistentVolume" => volume_copies::of_volume(object),
        "PersistentVolumeClaim" => volume_copies::of_claim(frame, object),
        "ConfigMap" => html! { @for (key, value) in config_map::DATA.get(object) {
            h2 { (key) } pre.card { (shorten(value.to_owned(), MAX_VALUE_BYTES)) }
        } },
        other if other == "Service" || pod_spec(KindObject { kind, object }).is_some() => {
            let objects = NamespaceObjects::load(frame, object.namespace())?;
            let pods = objects.pods_of(object);
            let services = match pods.first() {
                _ if other == "Service" => [object.name()].into(),
                Some(pod) => objects.services_of(pod),
                None => objects.services_of(&pod::from_workload(object)),
            };
            let subject = PlotSubject { object, pods: pods.clone(), services };
            html! { div { (or_reason(plots::view(frame, &subject))) } (table(pods)) }
        }
        other if other == "Ingress" || xebec_why::counts_requests(kind.kind()) => {
            let objects = NamespaceObjects::load(frame, object.namespace())?;
            // Its pods only bring the marks of their workloads.
            let subject =
                PlotSubject { object, pods: objects.pods_behind(object), services: BTreeSet::new() };
            html! { div { (or_reason(plots::view(frame, &subject))) } }
        }
        _ => html! {},
    })
}
