//! The log and the terminal of a pod.

use maud::{Markup, html};
use vt100::{Cell, Color, Screen};
use xebec_apimachinery::object::Object;
use xebec_model::{container, pod};

use super::widgets::{current, filter_box, passes_filter};
use crate::frame::PageFrame;
use crate::pod_streams::{PodStream, chosen_container};

pub(super) fn log(frame: &PageFrame<'_>, pod: &Object, stream: &PodStream) -> Markup {
    let bytes: Vec<u8> = stream.log.iter().copied().collect();
    let text = String::from_utf8_lossy(&bytes);
    let is_previous = !frame.route.get("previous").is_empty();
    let lines = text.lines().map(|line| anstream::adapter::strip_str(line).to_string());
    html! {
        div.heading {
            div.chips {
                (containers(frame, pod))
                @if pod::restart_count(pod) > 0 {
                    a href=(frame.route.with("previous", if is_previous { "" } else { "1" })) aria-current=[current(is_previous)] { "Previous run" }
                }
            }
            (filter_box(frame, "Filter lines"))
        }
        div.console.log tabindex="0" role="log" { pre {
            @for line in lines.filter(|line| passes_filter(frame, || line.clone())) { (line) "\n" }
            i { (stream.end.as_deref().unwrap_or(if bytes.is_empty() { "Nothing was printed yet." } else { "" })) }
        } }
    }
}

/// The terminal tab. Only its button starts a process, not its URL, because any site can send the browser to a URL.
pub(super) fn terminal(frame: &PageFrame<'_>, pod: &Object, stream: &PodStream) -> Markup {
    let is_running = stream.terminal.is_some() && stream.end.is_none();
    html! {
        div.heading {
            div.chips { (containers(frame, pod)) }
            @if is_running { small { "Shift+Tab leaves the terminal." } } @else {
                form.row data-action="shell" { input name="command" value="sh" aria-label="Command"; button.primary { "Start" } }
            }
        }
        div.console.terminal {
            @if let Some(screen) = stream.terminal.as_ref().map(|terminal| terminal.screen()) {
                @let (rows, _) = screen.size();
                pre { @for row in 0..rows.get() { div { (screen_row(screen, row)) } } }
                @if is_running {
                    textarea aria-label="Terminal" autocapitalize="off" spellcheck="false"
                        data-application-cursor[screen.application_cursor()] data-bracketed-paste[screen.bracketed_paste()] {}
                }
            } @else { pre { i { "Start a command in this container." } } }
        }
        @if let Some(end) = &stream.end { p.empty { (end) } }
    }
}

fn containers(frame: &PageFrame<'_>, pod: &Object) -> Markup {
    let chosen = chosen_container(pod, frame.route.get("container"));
    html! { @for name in pod::all_containers(pod).map(|it| container::NAME.get(it)) {
        a href=(frame.route.with("container", name)) aria-current=[current(name == chosen)] { (name) }
    } }
}

struct StyledCell<'a> {
    classes: String,
    text: &'a str,
}

fn screen_row(screen: &Screen, row: u16) -> Markup {
    let cursor = (!screen.hide_cursor() && screen.scrollback() == 0).then(|| screen.cursor_position());
    let (_, columns) = screen.size();
    let cells = (0..columns.get()).filter_map(|column| {
        let cell = screen.cell(row, column).filter(|cell| !cell.is_wide_continuation())?;
        Some(StyledCell {
            classes: classes(cell, cursor == Some((row, column))),
            text: if cell.has_contents() { cell.contents() } else { " " },
        })
    });
    let cells: Vec<_> = cells.collect();
    let runs = cells.chunk_by(|one, next| one.classes == next.classes);
    html! { @for run in runs { span class=(run[0].classes) { @for cell in run { (cell.text) } } } }
}

/// The CSS classes of a cell. Only the eight basic colours have one; others would need inline styles, which the
/// content security policy forbids.
fn classes(cell: &Cell, is_cursor: bool) -> String {
    let colour = |prefix: &str, colour| {
        if let Color::Idx(index @ ..16) = colour { format!("{prefix}{} ", index % 8) } else { String::new() }
    };
    let flag = |is_set, name| if is_set { name } else { "" };
    let flags = [flag(cell.bold(), "bold "), flag(cell.inverse() != is_cursor, "inverse")].concat();
    colour("ink", cell.fgcolor()) + &colour("paper", cell.bgcolor()) + &flags
}
