//! Keeps one view in a browser current: renders it after each change, and sends it if it looks different.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{Message, WebSocket};
use tokio::time::{Instant, sleep_until};
use xebec_api::object::Object;
use xebec_session::error_hints::format_error;
use xebec_session::printable::printable;

use super::actions::{self, PendingWrite};
use super::cluster_data::ClusterData;
use super::frame::{LIVE, PageFrame};
use super::pod_streams::PodStream;
use super::route::Route;
use super::views;

/// For this long the browser keeps the view before, rather than show half of this one.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_millis(400);
const MIN_FRAME_INTERVAL: Duration = Duration::from_millis(30);

/// What a view has beside its URL. It ends with the connection.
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
                let (html, is_loading) = render(data, &route, &state);
                // Rendering takes at most a quarter of the time.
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

/// An edit of a polled copy would end in a conflict.
async fn read_afresh(data: &Arc<ClusterData>, route: &Route) -> Option<Arc<Object>> {
    let (kind, polled) = PageFrame::new(data, route).subject().ok()?;
    Some(data.session.client.get(kind, polled.namespace(), polled.name()).await.map_or(polled, Arc::new))
}

fn render(data: &Arc<ClusterData>, route: &Route, state: &PageState) -> (String, bool) {
    let frame = PageFrame::new(data, route);
    // A character that turns the text around is as misleading here as in a terminal.
    (printable(&views::page(&frame, state).into_string()).into_owned(), frame.is_loading.get())
}
