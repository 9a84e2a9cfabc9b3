//! Draws one plot: a line or bars over time, with marks for changes.

use std::collections::BTreeMap;

use maud::{Markup, html};
use xebec_apimachinery::time::human_duration;

/// The size of the drawing, which the browser stretches.
const WIDTH: f64 = 1000.0;
const HEIGHT: f64 = 100.0;
/// The highest value leaves some room above it.
const USED_HEIGHT: f64 = 85.0;
/// The share of its period's width that a bar fills.
const BAR_FILL: f64 = 0.8;

/// A value for each period that has one, by the period's number: its start divided by the step.
pub(super) type PeriodValues = BTreeMap<u32, f64>;

/// The time that the plots of a view share.
pub(super) struct TimeAxis {
    /// In Unix seconds, at the start of a period.
    pub(super) start: u32,
    pub(super) now: u32,
    pub(super) step_seconds: u32,
    pub(super) marks: Vec<ChangeMark>,
}

pub(super) struct ChangeMark {
    pub(super) at: u32,
    /// Such as `14:02 changed Deployment web`.
    pub(super) text: String,
}

impl TimeAxis {
    /// A line through the values. `floor` is the least value of the top, so that noise stays small.
    pub(super) fn line(
        &self,
        label: &str,
        values: &PeriodValues,
        floor: f64,
        format: fn(f64) -> String,
    ) -> Markup {
        let Some((last_period, last)) = values.last_key_value() else { return html! {} };
        let peak = values.values().copied().fold(0.0, f64::max);
        let y = |value: f64| HEIGHT - 2.0 - USED_HEIGHT * value / peak.max(floor);
        let periods = Vec::from_iter(values.iter().map(|(period, value)| (*period, *value)));
        let is_current = last_period + 1 >= self.now / self.step_seconds;
        let caption = html! { @if is_current { (format(*last)) " now · " } (format(peak)) " at most" };
        // The line breaks where periods have no value.
        let shapes = html! { @for run in periods.chunk_by(|(one, _), (next, _)| one + 1 == *next) {
            @let (first, first_value) = run[0];
            @let left = self.x(first * self.step_seconds);
            @let point = |(period, value): &(u32, f64)| format!(" {:.0},{:.0}", self.x((period + 1) * self.step_seconds), y(*value));
            @let line = format!("M{left:.0},{:.0}{}", y(first_value), String::from_iter(run.iter().map(point)));
            path.area d={(line) " V" (HEIGHT) " H" (format!("{left:.0}")) " Z"} {}
            path.line d=(line) {}
        } };
        self.figure(label, caption, shapes)
    }

    /// A bar for each period, of which the part of the failures is red.
    pub(super) fn bars(&self, label: &str, all: &PeriodValues, failed: &PeriodValues) -> Markup {
        if all.is_empty() {
            return html! {};
        }
        let peak = all.values().copied().fold(1.0, f64::max);
        let path = |values: &PeriodValues| {
            String::from_iter(values.iter().map(|(period, value)| {
                let left = self.x(period * self.step_seconds);
                let width = BAR_FILL * WIDTH * f64::from(self.step_seconds) / self.seconds();
                // A single failure among thousands must show.
                let height = (USED_HEIGHT * value / peak).max(2.0);
                format!("M{left:.1},{HEIGHT} v-{height:.0} h{width:.1} v{height:.0} Z")
            }))
        };
        let failures: f64 = failed.values().sum();
        let caption = html! {
            (all.values().sum::<f64>()) " in all"
            @if failures > 0.0 { " · " span.bad { (failures) " failed" } }
        };
        self.figure(label, caption, html! { path.bars d=(path(all)) {} path.bars.bad d=(path(failed)) {} })
    }

    fn figure(&self, label: &str, caption: Markup, shapes: Markup) -> Markup {
        html! { figure.card {
            h3 { (label) small { (caption) } }
            svg viewBox={"0 0 " (WIDTH) " " (HEIGHT)} preserveAspectRatio="none" role="img" aria-label={(label) " over time"} {
                (shapes)
                @for mark in &self.marks { path.mark d=(format!("M{:.0},0 V{HEIGHT}", self.x(mark.at))) { title { (mark.text) } } }
            }
            figcaption { small { (human_duration(self.now.saturating_sub(self.start).into())) " ago" } small { "now" } }
        } }
    }

    /// The axis ends with the period that has begun.
    fn seconds(&self) -> f64 {
        let end = (self.now / self.step_seconds + 1) * self.step_seconds;
        f64::from(end.saturating_sub(self.start).max(1))
    }

    fn x(&self, time: u32) -> f64 {
        (WIDTH * f64::from(time.saturating_sub(self.start)) / self.seconds()).min(WIDTH)
    }
}
