//! One object: its tabs, and what the user may do with it.

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_ctl_core::printable::printable_yaml;
use xebec_model::event::{self, involved_object};
use xebec_model::{deployment, node, pod, workload};

use super::lanes::{KindObject, pod_spec};
use super::timeline::{self, CHANGES_PER_PAGE};
use super::widgets::{current, link_to, or_reason, post_button, sentence};
use super::{list, pod_tabs, summary, workload_log};
use crate::actions::editable_text;
use crate::cluster_data::{Loaded, Unavailable};
use crate::frame::{AccessScope, Kind, PageFrame, built_in};
use crate::live_page::PageState;
use crate::route::Route;

pub(super) fn view(frame: &PageFrame<'_>, state: &PageState) -> Loaded<Markup> {
    let route = frame.route;
    let kind = frame.kind(frame.route.get("kind"))?;
    let namespace = route.get("ns");
    let name = route.get("name");
    let tab = route.get("tab");
    let subject = frame.subject();
    let history = || timeline::changes(frame, Some(kind), namespace, CHANGES_PER_PAGE);
    // The editor stays open if the object is deleted or no master answers, so that the user's text is not lost.
    let object = subject.as_ref().ok().map(|subject| &subject.object).or(state.edited.as_ref());
    let content = match (tab, object) {
        (_, None) if matches!(subject, Err(Unavailable::Loading)) => Err(Unavailable::Loading),
        ("history", _) | (_, None) => history(),
        ("yaml" | "edit", _) if kind.built_in_kind() == Some("Secret") && route.get("reveal").is_empty() => {
            Ok(
                html! { p.empty { "This shows the values of a Secret. " a href=(route.with("reveal", 1)) { "Show them" } } },
            )
        }
        ("yaml", Some(object)) => Ok(yaml(object)),
        ("edit", Some(object)) => Ok(editor(state.edited.as_ref().unwrap_or(object))),
        ("events", Some(object)) => events(frame, object),
        ("logs", Some(pod)) => Ok(pod_tabs::log(frame, pod, &state.stream)),
        ("alllogs", Some(workload)) => workload_log::view(frame, workload),
        ("terminal", Some(pod)) => Ok(pod_tabs::terminal(frame, pod, &state.stream)),
        (_, Some(object)) => Ok(summary::view(frame, kind, object)),
    };
    Ok(html! {
        p.row { a href=(Route::list(kind, namespace)) { (kind.kind()) } @if kind.namespaced { small { "in " (namespace) } } }
        div.heading { h1 { (name) } @if let Some(object) = object { (buttons(frame, kind, object)) } }
        div { @if let Err(Unavailable::Failed(why)) = &subject { p.banner.bad { (sentence(why)) } } }
        @if let Some(object) = object { (tabs(frame, kind, object)) }
        div data-key="content" { (or_reason(content)) }
    })
}

struct ObjectTab {
    name: &'static str,
    label: &'static str,
    is_offered: bool,
}

fn tabs(frame: &PageFrame<'_>, kind: Kind, object: &Object) -> Markup {
    let may = |verb, part| frame.may(verb, kind, AccessScope::from_object(object, part));
    let is_pod = kind.built_in_kind() == Some("Pod");
    let has_pods = !is_pod && pod_spec(KindObject { kind, object }).is_some();
    let all_logs = AccessScope { subresource: "log", ..AccessScope::all_in(object.namespace()) };
    let tabs = [
        ObjectTab { name: "", label: "Summary", is_offered: true },
        ObjectTab { name: "logs", label: "Logs", is_offered: is_pod && may("get", "log") },
        ObjectTab {
            name: "alllogs",
            label: "Logs",
            is_offered: has_pods && frame.may("get", built_in(pod::KIND), all_logs),
        },
        ObjectTab { name: "terminal", label: "Terminal", is_offered: is_pod && may("create", "exec") },
        ObjectTab {
            name: "events",
            label: "Events",
            is_offered: frame.may_list(built_in(event::KIND), object.namespace()),
        },
        ObjectTab { name: "history", label: "History", is_offered: true },
        ObjectTab { name: "yaml", label: "YAML", is_offered: true },
        ObjectTab { name: "edit", label: "Edit", is_offered: may("update", "") },
    ];
    html! { div.tabs { @for (key, tab) in (1..).zip(tabs.into_iter().filter(|tab| tab.is_offered)) {
        a href=(link_to(kind, object).with("tab", tab.name)) aria-current=[current(frame.route.get("tab") == tab.name)] data-shortcut=(key) { (tab.label) }
    } } }
}

fn buttons(frame: &PageFrame<'_>, kind: Kind, object: &Object) -> Markup {
    let may_patch = |part| frame.may("patch", kind, AccessScope::from_object(object, part));
    let rolls_out = matches!(kind.built_in_kind(), Some("Deployment" | "StatefulSet" | "DaemonSet"))
        && !deployment::spec::PAUSED.get(object);
    let replicas = workload::spec::REPLICAS.find(object);
    html! { div.row {
        @if kind.has_subresource("scale") && may_patch("scale") {
            form.row data-action="scale" {
                input type="number" name="replicas" min="0" required value=[replicas] data-key=[replicas] aria-label="Replicas";
                button { "Scale" }
            }
        }
        @if rolls_out && may_patch("") { (post_button("restart", "Restart", "")) }
        @if kind.built_in_kind() == Some("Node") && may_patch("") {
            @if node::spec::UNSCHEDULABLE.get(object) { (post_button("uncordon", "Uncordon", "")) }
            @else { (post_button("cordon", "Cordon", "")) }
            @if frame.may("create", built_in(pod::KIND), AccessScope { subresource: "eviction", ..AccessScope::all_in("") }) {
                (post_button("drain", "Drain", ""))
            }
        }
        @if !object.is_terminating() && frame.may("delete", kind, AccessScope::from_object(object, "")) {
            (post_button("delete", "Delete", ""))
        }
    } }
}

fn yaml(object: &Object) -> Markup {
    let text = printable_yaml(&object.clone().into_value());
    html! { pre.card.yaml tabindex="0" { @for line in text.split_inclusive('\n') {
        @let key_end = line.find(": ").or_else(|| line.find(":\n")).unwrap_or(0);
        b { (line[..key_end]) } (line[key_end..])
    } } }
}

fn editor(object: &Object) -> Markup {
    html! { form.editor data-action="edit" {
        textarea name="text" spellcheck="false" aria-label="The object in YAML" { (editable_text(object)) }
        button.primary { "Review changes" }
    } }
}

fn events(frame: &PageFrame<'_>, object: &Object) -> Loaded<Markup> {
    let all = frame.objects(built_in(event::KIND), object.namespace())?;
    let is_about = |it: &&Object| {
        involved_object::KIND.get(it) == object.kind() && involved_object::NAME.get(it) == object.name()
    };
    Ok(list::table(
        frame,
        built_in(event::KIND),
        all.iter().map(AsRef::as_ref).filter(is_about).collect(),
        false,
    ))
}
