//! The form that creates objects from a manifest.

use maud::{Markup, html};

use crate::frame::PageFrame;

pub(super) fn view(frame: &PageFrame<'_>) -> Markup {
    html! {
        div.heading { h1 { "Create in " (frame.chosen_or_home_namespace()) } }
        form.editor data-action="create" {
            textarea name="text" spellcheck="false" aria-label="A manifest" placeholder="Paste a manifest in YAML or JSON. It may have several objects." {}
            button.primary { "Review" }
        }
    }
}
