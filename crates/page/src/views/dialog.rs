//! The dialog that shows what a write will do, and asks for confirmation.

use maud::{Markup, html};
use similar::{ChangeTag, TextDiff};
use xebec_history::answers::UndoPlan;

use super::timeline::tone;
use super::widgets::{field_diff, post_button};
use crate::actions::{PendingWrite, content};
use crate::frame::PageFrame;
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
