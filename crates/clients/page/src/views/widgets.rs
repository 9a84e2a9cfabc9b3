//! The small parts that several views show.

use maud::{Markup, Render, html};
use xebec_apimachinery::object::Object;
use xebec_history::answers::ObjectDiff;
use xebec_model::{PodPhase, pod};
use xebec_why::ObjectHealth;

use crate::cluster_data::{Loaded, Unavailable};
use crate::frame::{Kind, PageFrame, built_in};
use crate::route::Route;

/// The colour of a state. The worst comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tone {
    Bad,
    Waiting,
    Good,
    Idle,
}

impl Tone {
    pub(super) fn good_if(is_good: bool) -> Self {
        if is_good { Self::Good } else { Self::Bad }
    }

    pub(super) fn of_health(health: ObjectHealth) -> Self {
        match health {
            ObjectHealth::Healthy => Self::Good,
            ObjectHealth::Doubtful => Self::Waiting,
            ObjectHealth::Unhealthy => Self::Bad,
        }
    }

    pub(super) fn of_pod(pod: &Object) -> Self {
        match pod::phase(pod) {
            _ if pod.is_terminating() => Self::Idle,
            PodPhase::Succeeded => Self::Idle,
            _ if pod::is_ready(pod) => Self::Good,
            PodPhase::Pending if pod::restart_count(pod) == 0 => Self::Waiting,
            _ => Self::Bad,
        }
    }

    pub(super) fn pod_state(self) -> &'static str {
        match self {
            Self::Bad => "not ready",
            Self::Waiting => "waiting",
            Self::Good => "ready",
            Self::Idle => "ended or ending",
        }
    }
}

impl Render for Tone {
    fn render_to(&self, html: &mut String) {
        html.push_str(match self {
            Self::Bad => "bad",
            Self::Waiting => "waiting",
            Self::Good => "good",
            Self::Idle => "idle",
        });
    }
}

/// The content, or the reason why there is none.
pub(super) fn or_reason(content: Loaded<Markup>) -> Markup {
    content.unwrap_or_else(|why| match why {
        Unavailable::Loading => html! { p.empty { "Loading…" } },
        Unavailable::Absent(why) | Unavailable::Failed(why) => html! { p.empty { (sentence(&why)) } },
    })
}

/// Renders text, with the parts between backticks as code.
pub(super) fn sentence(text: &str) -> Markup {
    html! { @for (index, part) in text.split('`').enumerate() { @if index % 2 == 1 { code { (part) } } @else { (part) } } }
}

pub(super) fn count(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// The value of `aria-current`.
pub(super) fn current(is_current: bool) -> Option<&'static str> {
    is_current.then_some("page")
}

pub(super) fn link_to(kind: Kind, object: &Object) -> Route {
    Route::object(kind, object.namespace(), object.name())
}

pub(super) fn post_button(action: &str, label: &str, class: &str) -> Markup {
    html! { form data-action=(action) { button class=(class) { (label) } } }
}

pub(super) fn filter_box(frame: &PageFrame<'_>, hint: &str) -> Markup {
    html! {
        form data-url=(frame.route.with("page", "")) {
            input type="search" name="q" value=(frame.route.get("q")) placeholder=(hint) aria-label=(hint) autocomplete="off" data-shortcut="f";
        }
    }
}

/// Whether a text has every word of the filter.
pub(super) fn passes_filter(frame: &PageFrame<'_>, text: impl FnOnce() -> String) -> bool {
    let filter = frame.route.get("q").to_lowercase();
    let text = if filter.is_empty() { String::new() } else { text().to_lowercase() };
    filter.split_whitespace().all(|word| text.contains(word))
}

pub(super) fn label_text(object: &Object) -> String {
    object.labels().flat_map(|(key, value)| [" ", key, "=", value]).collect()
}

/// A square for each pod, the troubled ones first. The Tab key skips them, because the lists have the same links.
pub(super) fn pod_squares(pods: &[&Object], most: usize) -> Markup {
    let mut pods: Vec<_> = pods.iter().map(|pod| (Tone::of_pod(pod), pod)).collect();
    pods.sort_by_key(|(tone, _)| *tone);
    html! {
        div.squares {
            @for (tone, pod) in pods.iter().take(most) {
                a class=(tone) href=(link_to(built_in(pod::KIND), pod)) data-key=(pod.uid()) tabindex="-1"
                    title={(pod.name()) ": " (tone.pod_state())} {}
            }
            @if pods.len() > most { small { "+" (pods.len() - most) } }
        }
    }
}

pub(super) fn field_diff(diff: &ObjectDiff) -> Markup {
    html! {
        @for field in &diff.fields {
            div.field {
                span { (field.path) }
                @if let Some(before) = &field.before { del { (before) } }
                @if let Some(after) = &field.after { ins { (after) } }
            }
        }
        @if diff.more_fields > 0 { small { "and " (diff.more_fields) " more" } }
    }
}
