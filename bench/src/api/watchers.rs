//! Watchers that count their events. Like informers, they resume when the server ends a watch, as
//! kube-apiserver does with a watcher that falls behind.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use tokio::task::JoinSet;
use xebec_json::Value;

use super::connection::{ApiConnection, ApiRequest};
use crate::masters::POLL_INTERVAL;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Open watches of one collection. Dropping this ends them.
#[derive(Default)]
pub(super) struct WatcherGroup {
    tasks: JoinSet<Result<Infallible>>,
    delivered: Arc<AtomicUsize>,
}

impl WatcherGroup {
    /// Opens one watch on each connection, after the existing objects.
    pub(super) async fn open(mut connections: Vec<ApiConnection>, collection: &str) -> Result<Self> {
        let list = connections[0].open(ApiRequest::get(collection.into())).await?.collect().await?;
        let start = resource_version(&serde_json::from_slice(&list.to_bytes())?)?;
        let mut group = Self::default();
        for mut connection in connections {
            let path = format!("{collection}?watch=1&resourceVersion=");
            let watch = move |version: &str| ApiRequest::get(format!("{path}{version}"));
            let mut body = connection.open(watch(&start)).await?;
            let delivered = group.delivered.clone();
            group.tasks.spawn(async move {
                loop {
                    let version = count_events(body, &delivered).await?;
                    body = connection.open(watch(&version)).await?;
                }
            });
        }
        Ok(group)
    }

    /// Waits until every watcher has this many events, and returns their sum.
    pub(super) async fn wait_for(mut self, events: usize) -> Result<usize> {
        let expected = events * self.tasks.len();
        let deadline = Instant::now() + TIMEOUT;
        loop {
            self.tasks.try_join_next().transpose()?.transpose()?;
            let delivered = self.delivered.load(Ordering::Relaxed);
            if delivered == expected {
                return Ok(delivered);
            }
            ensure!(Instant::now() < deadline, "the watchers got {delivered} events instead of {expected}");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Reads a watch to its end, and returns the `resourceVersion` of the last event.
async fn count_events(mut body: Incoming, delivered: &AtomicUsize) -> Result<String> {
    let mut tail = Vec::new();
    while let Some(frame) = body.frame().await {
        let data = frame?.into_data().unwrap_or_default();
        delivered.fetch_add(memchr::memchr_iter(b'\n', &data).count(), Ordering::Relaxed);
        tail.extend_from_slice(&data);
        let before_last_line = memchr::memrchr_iter(b'\n', &tail).nth(1);
        tail.drain(..before_last_line.unwrap_or(0));
    }
    let last: Value = serde_json::from_slice(&tail).context("a watch ended without an event")?;
    resource_version(&last["object"])
}

fn resource_version(object: &Value) -> Result<String> {
    let version = object["metadata"]["resourceVersion"].as_str();
    version.map(str::to_owned).with_context(|| format!("no resourceVersion in {object}"))
}
