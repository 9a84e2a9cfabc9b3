//! The dialog that shows what a write will do, and asks for confirmation.

use maud::{Markup, html};
use similar::{ChangeTag, TextDiff};
use xebec_apimachinery::object::Object;
use xebec_history::answers::{UndoPlan, WriteAction};

use super::timeline::tone;
use super::widgets::{Tone, count, field_diff, post_button};
use crate::actions::{PendingWrite, content};
use crate::frame::{Kind, PageFrame};
use crate::live_page::PageState;

const CONTEXT_LINES: usize = 3;
/// How long to search for the smallest diff. After that, the diff is correct but longer.
const DIFF_TIME: std::time::Duration = std::time::Duration::from_millis(200);

pub(super) fn view(frame: &PageFrame<'_>, write: &PendingWrite, state: &PageState) -> Markup {
    let name = frame.route.get("name");
    match write {
        PendingWrite::Scale(replicas) => {
            let details = html! { @if *replicas == 0 { p { "All its pods end." } } };
            dialog(&format!("Scale {name} to {replicas}?"), details, Some("Scale"))
        }
        PendingWrite::Restart => {
            let details = html! { p { "A rollout replaces all its pods." } };
            dialog(&format!("Restart {name}?"), details, Some("Restart"))
        }
        PendingWrite::Edit { result, .. } => {
            let before = state.edited.as_deref().map(content).unwrap_or_default();
            let after = content(result);
            if before == after {
                return dialog("This changes nothing", html! {}, None);
            }
            dialog(&format!("Save {name}?"), line_diff(&before, &after), Some("Save"))
        }
        PendingWrite::Create(creation) => {
            let details = html! {
                @for new in &creation.objects { (object_row(WriteAction::Create.verb(), Tone::Good, new.object.kind(), &new.object)) }
                @for warning in &creation.warnings { p.banner.waiting { (warning) } }
            };
            dialog(&format!("Create {}?", count(creation.objects.len(), "object")), details, Some("Create"))
        }
        PendingWrite::Delete { kind, .. } => {
            dialog(&format!("Delete {} {name}?", kind.kind()), deletion_effect(kind), Some("Delete"))
        }
        PendingWrite::SetUnschedulable(true) => dialog(
            &format!("Cordon {name}?"),
            html! { p { "It keeps its pods, and gets no new ones." } },
            Some("Cordon"),
        ),
        PendingWrite::SetUnschedulable(false) => {
            dialog(&format!("Uncordon {name}?"), html! { p { "It gets new pods again." } }, Some("Uncordon"))
        }
        PendingWrite::Drain(drain) => {
            let details = html! {
                p { "It is cordoned, and these pods are evicted. One whose volume is on this node waits until it is uncordoned." }
                @for warning in &drain.warnings { p.banner.waiting { "Warning: " (warning) } }
                @for pod in &drain.pods { (object_row("evict", Tone::Bad, "Pod", pod)) }
            };
            dialog(&format!("Drain {name}?"), details, Some("Drain"))
        }
        PendingWrite::Undo { plan, .. } if plan.steps.is_empty() => {
            dialog("There is nothing to take back", steps(plan), None)
        }
        PendingWrite::Undo { plan, .. } => {
            dialog("Go back to before this change?", steps(plan), Some("Take back"))
        }
    }
}

/// `verb` is the label of the button that confirms. Without one, the user can only cancel.
fn dialog(title: &str, details: Markup, verb: Option<&str>) -> Markup {
    html! {
        dialog aria-label=(title) {
            h2 { (title) }
            div { (details) }
            div.row { (post_button("dismiss", "Cancel", "")) @if let Some(verb) = verb { (post_button("confirm", verb, "primary")) } }
        }
    }
}

fn object_row(verb: &str, tone: Tone, kind: &str, object: &Object) -> Markup {
    html! { p.row.step { span.badge.(tone) { (verb) } b { (kind) " " (object.name()) } small { (object.namespace()) } } }
}

/// What is lost with an object, and whether the timeline can bring it back.
fn deletion_effect(kind: Kind) -> Markup {
    let loss = match kind.built_in_kind().unwrap_or_default() {
        "Namespace" => "Everything in it is deleted too, with its Secrets and its claims.",
        "CustomResourceDefinition" => "All objects of this kind are deleted too, in every namespace.",
        "PersistentVolumeClaim" | "PersistentVolume" => {
            "Its data may be deleted too, as the volume's reclaim policy says."
        }
        "Secret" => "The timeline can bring it back only for a limited time, by default a day.",
        "Node" => "Its pods are deleted too, and it cannot reach the masters until it joins again.",
        "Pod" => {
            return html! { p { "Its containers end. If it has a controller, that starts another pod." } };
        }
        _ => return html! { p { "What it owns is deleted too. The timeline can bring it back." } },
    };
    html! { p.banner.bad { (loss) } }
}

fn steps(plan: &UndoPlan) -> Markup {
    html! {
        @if let Some(summary) = plan.security_summary() { p.banner.bad { (summary) } }
        @for step in &plan.steps { div.step {
            p.row { span.badge.(tone(step.action)) { (step.action.verb()) } b { (step.target.kind) " " (step.target.name) } small { (step.target.namespace) } }
            (field_diff(&step.diff))
            @if let Some(warning) = &step.security_warning { p.banner.bad { "Security: " (warning) } }
            @for warning in &step.warnings { p.banner.waiting { (warning) } }
        } }
        @for note in &plan.notes { p.banner.waiting { (note) } }
    }
}

fn line_diff(before: &str, after: &str) -> Markup {
    let diff = TextDiff::configure().timeout(DIFF_TIME).diff_lines(before, after);
    html! { @for group in diff.grouped_ops(CONTEXT_LINES) { pre.diff {
        @for line in group.iter().flat_map(|operation| diff.iter_changes(operation)) { @match line.tag() {
            ChangeTag::Equal => span { "  " (line.value()) },
            ChangeTag::Delete => del { "- " (line.value()) },
            ChangeTag::Insert => ins { "+ " (line.value()) },
        } }
    } } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_that_loosens_a_protection_is_marked() {
        let plan = r#"{"notes": [], "steps": [{"action": "delete", "object": {}, "diff": {"fields": [], "moreFields": 0},
            "target": {"group": "", "resource": "resourcequotas", "kind": "ResourceQuota", "namespace": "a", "name": "b"},
            "warnings": [], "securityWarning": "it lifts these limits"}]}"#;
        let page = steps(&serde_json::from_str(plan).expect("a plan")).into_string();
        assert!(page.contains(r#"<p class="banner bad">Security: it lifts these limits</p>"#), "{page}");
    }
}
