//! Keeps one view in a browser current: renders it after each change, and sends it if it looks different.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{Message, WebSocket};
use tokio::time::{Instant, sleep_until};
use xebec_apimachinery::object::Object;
use xebec_ctl_core::error_hints::format_error;
use xebec_ctl_core::printable::printable;

use super::actions::{self, PendingWrite};
use super::cluster_data::ClusterData;
use super::frame::{LIVE, PageFrame, ViewSubject};
use super::pod_streams::PodStream;
use super::route::Route;
use super::views;

/// How long a new view waits for its data before it is sent incomplete. Meanwhile the browser shows the previous view.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_millis(400);
const MIN_FRAME_INTERVAL: Duration = Duration::from_millis(30);

/// The state of a view that is not in its URL. It ends with the connection.
#[derive(Default)]
pub(super) struct PageState {
    /// The outcome of the last action.
    pub(super) notice: Option<ActionOutcome>,
    /// A write that waits for the user's consent.
    pub(super) pending: Option<PendingWrite>,
    /// The object as it was when the editor opened.
    pub(super) edited: Option<Arc<Object>>,
    pub(super) stream: PodStream,
}

pub(super) enum ActionOutcome {
    Done(String),
    Failed(String),
}

struct RenderedView {
    html: String,
    /// A part of the view has not arrived yet.
    is_loading: bool,
}

pub(super) async fn serve(
    data: &Arc<ClusterData>,
    route: Route,
    mut socket: WebSocket,
) -> Result<(), axum::Error> {
    let mut state = PageState::default();
    let mut changed = data.changed.subscribe();
    let opened_at = Instant::now();
    if route.get("tab") == "logs" {
        state.stream = PodStream::follow_log(&data.session, &route);
    }
    let mut shown = String::new();
    let mut earliest = opened_at;
    let mut due = opened_at;
    loop {
        tokio::select! {
            () = sleep_until(due) => {
                if route.get("tab") == "edit" && state.edited.is_none() {
                    state.edited = read_afresh(data, &route).await;
                }
                let started = Instant::now();
                let RenderedView { html, is_loading } = render(data, &route, &state);
                // Pause after a slow rendering, so that a view takes at most a quarter of a core.
                earliest = started + MIN_FRAME_INTERVAL.max(started.elapsed() * 4);
                due = started + LIVE;
                if is_loading && shown.is_empty() && opened_at.elapsed() < FIRST_FRAME_TIMEOUT {
                    due = opened_at + FIRST_FRAME_TIMEOUT;
                } else if html != shown {
                    socket.send(Message::text(html.clone())).await?;
                    shown = html;
                }
                continue;
            }
            _ = changed.changed(), if due > earliest => {}
            () = state.stream.advance() => {}
            message = socket.recv() => match message.transpose()? {
                Some(Message::Text(form)) => {
                    if let Err(error) = Box::pin(actions::run(data, &route, &form, &mut state)).await {
                        state.notice = Some(ActionOutcome::Failed(format_error(&error)));
                    }
                }
                Some(_) => {}
                None => return Ok(()),
            },
        }
        due = earliest;
    }
}

/// Reads the object for the editor. The polled copy may be old, and saving an edit of it would conflict.
async fn read_afresh(data: &Arc<ClusterData>, route: &Route) -> Option<Arc<Object>> {
    let ViewSubject { kind, object: polled } = PageFrame::new(data, route).subject().ok()?;
    Some(data.session.client.get(kind, polled.namespace(), polled.name()).await.map_or(polled, Arc::new))
}

fn render(data: &Arc<ClusterData>, route: &Route, state: &PageState) -> RenderedView {
    let frame = PageFrame::new(data, route);
    // Escape invisible characters: one that reverses the text misleads in a browser as it does in a terminal.
    let html = printable(&views::page(&frame, state).into_string()).into_owned();
    RenderedView { html, is_loading: frame.is_loading.get() }
}
