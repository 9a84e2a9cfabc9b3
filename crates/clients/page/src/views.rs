//! The views, one file each, and the header, menu and notices that all of them share.

mod calls;
mod create;
mod dialog;
mod lanes;
mod list;
mod map;
mod object;
mod overview;
mod plot;
mod plots;
mod pod_tabs;
mod search;
mod summary;
mod timeline;
mod usage;
mod volume_copies;
mod widgets;
mod workload_log;

use maud::{Markup, html};
use xebec_model::namespace;

use self::widgets::{current, or_reason, post_button};
use super::cluster_data::Unavailable;
use super::frame::{PageFrame, built_in};
use super::live_page::{ActionOutcome, PageState};
use super::route::Route;

/// An entry at the top of the menu.
struct MainView {
    view: &'static str,
    label: &'static str,
    shortcut: &'static str,
}

/// A heading of the menu, and the kinds that are listed under it.
struct MenuGroup {
    title: &'static str,
    words: &'static [&'static str],
}

const MAIN_VIEWS: [MainView; 4] = [
    MainView { view: "", label: "Overview", shortcut: "o" },
    MainView { view: "map", label: "Map", shortcut: "m" },
    MainView { view: "timeline", label: "Timeline", shortcut: "t" },
    MainView { view: "kinds", label: "All kinds", shortcut: "a" },
];
const MENU: [MenuGroup; 4] = [
    MenuGroup {
        title: "Workloads",
        words: &["Pods", "Deployments", "StatefulSets", "DaemonSets", "Jobs", "CronJobs"],
    },
    MenuGroup { title: "Network", words: &["Services", "Ingresses"] },
    MenuGroup { title: "Data", words: &["ConfigMaps", "Secrets", "PersistentVolumeClaims"] },
    MenuGroup { title: "Cluster", words: &["Nodes", "Namespaces", "Events"] },
];

pub(super) fn page(frame: &PageFrame<'_>, state: &PageState) -> Markup {
    let route = frame.route;
    let content = match route.view.as_str() {
        "" => overview::view(frame),
        "map" => map::view(frame),
        "create" => Ok(create::view(frame)),
        "timeline" => timeline::view(frame),
        "list" => list::view(frame),
        "kinds" => list::kinds(frame),
        "search" => search::view(frame),
        "object" => object::view(frame, state),
        _ => Err(Unavailable::Failed("There is no such page.".to_owned())),
    };
    html! {
        (header(frame))
        (menu(frame))
        main tabindex="-1" aria-busy=(frame.is_loading.get()) data-key=(route.with("q", "").with("page", "")) {
            div { @if let Err(Unavailable::Failed(why)) = frame.user() {
                p.banner.bad role="alert" { strong { "This picture is out of date: " } (why) }
            } }
            (or_reason(content))
        }
        div.notices role="status" { @match &state.notice {
            Some(ActionOutcome::Done(text)) => div.good { span { (text) } (post_button("dismiss", "Close", "")) },
            Some(ActionOutcome::Failed(text)) => div.bad { span { (text) } (post_button("dismiss", "Close", "")) },
            None => {}
        } }
        @if let Some(write) = &state.pending { (dialog::view(frame, write, state)) }
    }
}

fn header(frame: &PageFrame<'_>) -> Markup {
    let route = frame.route;
    let needs_namespace = matches!(route.view.as_str(), "map" | "create");
    let chosen = if needs_namespace {
        frame.chosen_or_home_namespace()
    } else {
        frame.namespace().unwrap_or_default()
    };
    let target = Route::parse(if route.view == "object" { "list" } else { &route.view })
        .with("kind", route.get("kind"));
    html! {
        header {
            a.brand href="/" { img src="/icon.svg" alt=""; span { "Xebec" } }
            form data-url=(target) data-key={"namespace " (chosen)} {
                @if let Ok(namespaces) = frame.objects(built_in(namespace::KIND), "") {
                    select name="ns" aria-label="Namespace" data-shortcut="n" {
                        @if !needs_namespace { option value="" { "All namespaces" } }
                        @if !chosen.is_empty() && namespaces.iter().all(|it| it.name() != chosen) { option selected { (chosen) } }
                        @for it in &namespaces { option selected[it.name() == chosen] data-key=(it.name()) { (it.name()) } }
                    }
                } @else {
                    input name="ns" value=(chosen) aria-label="Namespace" placeholder="Namespace" data-shortcut="n";
                }
            }
            form.find role="search" data-url=(Route::new("search", route.get("ns"))) {
                input type="search" name="q" placeholder="Search  /" aria-label="Search everything" data-shortcut="/"
                    autocomplete="off" value=[(route.view == "search").then(|| route.get("q"))];
            }
            span.user { (frame.user().unwrap_or_default()) }
            button.theme type="button" aria-label="Switch between light and dark" { "◐" }
        }
    }
}

fn menu(frame: &PageFrame<'_>) -> Markup {
    let route = frame.route;
    let chosen = frame.route.get("ns");
    let listable = |word: &'static str| {
        let kind = frame.kind(word).ok()?;
        let namespace = frame.namespace().ok()?;
        frame.may_list(kind, namespace).then_some((word, kind))
    };
    html! {
        nav aria-label="Views" {
            @for MainView { view, label, shortcut } in MAIN_VIEWS {
                a href=(Route::new(view, chosen)) aria-current=[current(route.view == view)] data-shortcut=(shortcut) { (label) kbd { (shortcut) } }
            }
            @for MenuGroup { title, words } in MENU {
                @let kinds: Vec<_> = words.iter().copied().filter_map(listable).collect();
                @if !kinds.is_empty() { p { (title) } }
                @for (word, kind) in kinds {
                    a href=(Route::list(kind, chosen)) aria-current=[current(route.get("kind") == kind.qualified_name())] { (word) }
                }
            }
        }
    }
}
