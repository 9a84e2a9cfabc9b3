//! Streams a container's log.

use std::path::PathBuf;
use std::sync::Arc;

use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use xebec_rpc::v1;
use xebec_runtime::Runtime;

use super::{NodeService, PodRef, ResponseStream, STREAM_BUFFER, invalid_argument, resolve_container};
use crate::container_run::{is_running, newest_run, run_id};
use crate::logs;

impl NodeService {
    pub(super) async fn send_logs(
        &self,
        request: v1::LogsRequest,
    ) -> Result<ResponseStream<v1::LogsResponse>, Status> {
        let pod = PodRef { namespace: &request.namespace, name: &request.pod, uid: &request.pod_uid };
        let sandbox = self.sandbox(pod).await?;
        let container = resolve_container(&sandbox, &request.container)?;
        let folder = self.data_dir.container_logs(&sandbox.pod_uid, &container);
        if let Some((attempt, _)) = newest_run(Some(&sandbox), &container)
            && let Err(error) =
                logs::create_if_deleted(&self.data_dir.run_log(&sandbox.pod_uid, &container, attempt))
        {
            tracing::debug!(%error, "cannot create a deleted log again");
        }
        let path = logs::find_run_log(&folder, request.previous).ok_or_else(|| {
            let subject = if request.previous { "previous terminated container" } else { "log of container" };
            invalid_argument(format!("{subject} {container:?} in pod {:?} not found", request.pod))
        })?;
        let options = logs::LogOptions {
            follow: request.follow && !request.previous,
            tail: request.tail_lines.map(|lines| lines as usize),
            since: self.since(&request)?,
            timestamps: request.timestamps,
            limit_bytes: request.limit_bytes,
        };
        let permit = self.quota.acquire(pod.namespace)?;
        let (sender, receiver) = mpsc::channel(STREAM_BUFFER);
        let stop = self.stop.clone();
        let has_ended = run_has_ended(self.runtime.clone(), sandbox.pod_uid, container, path.clone());
        // Ends with the log, its reader or the agent.
        tokio::spawn(async move {
            stop.run_until_cancelled(logs::stream_log(path, options, sender, has_ended)).await
        });
        let parts = ReceiverStream::new(receiver).map(|data| Ok(v1::LogsResponse { data: data.into() }));
        Ok(permit.attach_to(parts.boxed()))
    }

    fn since(&self, request: &v1::LogsRequest) -> Result<Option<Timestamp>, Status> {
        if let Some(seconds) = request.since_seconds {
            return Ok(self.clock.now().checked_sub(SignedDuration::from_secs(seconds.into())).ok());
        }
        if request.since_time.is_empty() {
            return Ok(None);
        }
        let parsed = request.since_time.parse();
        parsed.map(Some).map_err(|_| {
            invalid_argument(format!("sinceTime: {:?} is not an RFC 3339 timestamp", request.since_time))
        })
    }
}

/// Returns a check whether the run of this log has ended, or its pod is gone. A run that is still starting
/// already has a log, but is not known to the runtime yet.
fn run_has_ended(
    runtime: Arc<dyn Runtime>,
    pod_uid: String,
    container: String,
    path: PathBuf,
) -> impl FnMut() -> bool {
    let run = run_id(&container, logs::parse_attempt(&path).unwrap_or_default());
    let mut was_seen = false;
    move || {
        let replaced =
            path.parent().and_then(|folder| logs::find_run_log(folder, false)).as_ref() != Some(&path);
        let Some(sandbox) = runtime.sandbox(&pod_uid).filter(|sandbox| sandbox.alive) else { return true };
        match sandbox.containers.iter().find(|state| state.id == run) {
            Some(state) => {
                was_seen = true;
                !is_running(state)
            }
            None => replaced || was_seen,
        }
    }
}
