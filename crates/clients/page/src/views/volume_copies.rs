//! The two copies of a replicated volume, for the summary of it and of its claim.

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_model::persistent_volume::spec::claim_ref;
use xebec_model::persistent_volume_claim::spec::VOLUME_NAME;
use xebec_model::{node, persistent_volume};
use xebec_volume_records::replication::{CopyComparison, CopyState, ReplicatedVolume};

use super::widgets::Tone;
use crate::frame::{PageFrame, built_in};
use crate::route::Route;

/// Empty for a user who may not list volumes.
pub(super) fn of_claim(frame: &PageFrame<'_>, claim: &Object) -> Markup {
    let volumes = frame.objects(built_in(persistent_volume::KIND), "").unwrap_or_default();
    let is_bound = |volume: &Object| {
        volume.name() == VOLUME_NAME.get(claim) && claim_ref::UID.get(volume) == claim.uid()
    };
    html! { @if let Some(volume) = volumes.iter().find(|volume| is_bound(volume)) { (of_volume(volume)) } }
}

pub(super) fn of_volume(volume: &Object) -> Markup {
    let Some(stored) = ReplicatedVolume::from_volume(volume) else { return html! {} };
    let primary = stored.record.primary();
    html! {
        h2 { "Copies" }
        div.card.facts { dl {
            @for (role, side) in [("PRIMARY", primary), ("SECONDARY", primary.peer())] {
                @let member = stored.member(side);
                @let state = stored.state(side);
                div { dt { (role) } dd {
                    a href=(Route::object(built_in(node::KIND), "", &member.node)) { (member.node) }
                    " " span.badge.(choose_tone(state)) { (state) }
                    @if !member.report.error.is_empty() { " " small { (member.report.error) } }
                } }
            }
            div { dt { "LAST COMPARISON" } dd { (describe_comparison(&stored.comparison)) } }
        } }
    }
}

fn choose_tone(state: CopyState) -> Tone {
    match state {
        CopyState::Current => Tone::Good,
        CopyState::Resyncing(_) => Tone::Waiting,
        CopyState::Stale => Tone::Bad,
    }
}

fn describe_comparison(comparison: &CopyComparison) -> String {
    match (comparison.finished_at, comparison.differing_bytes >> 10) {
        (None, _) => "none yet".to_owned(),
        (Some(time), 0) => format!("equal at {time:.0}"),
        (Some(time), kibibytes) => format!("{kibibytes} KiB differed at {time:.0}"),
    }
}
