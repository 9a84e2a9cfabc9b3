//! Keeps a client with the newest cluster that it has seen.
//!
//! Every response may raise the known [epoch](xebec_transport::epoch), and every request carries it. So a master that a
//! restore has replaced refuses the request, and the client tries the next one.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use tokio::sync::watch;
use tonic::body::Body;
use tower::{BoxError, Service};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_transport::epoch::{EPOCH_HEADER, epoch_in};

use crate::failover::master_link::PooledConnection;

/// The newest epoch that a client has seen.
#[derive(Debug, Default)]
pub(crate) struct KnownEpoch {
    newest: watch::Sender<u64>,
    file: OnceLock<PathBuf>,
}

impl KnownEpoch {
    pub(crate) fn get(&self) -> u64 {
        *self.newest.borrow()
    }

    /// Continues with the epoch in a file, and saves later ones there.
    pub(crate) fn keep_in(&self, path: PathBuf) {
        let saved = std::fs::read_to_string(&path)
            .and_then(|text| text.trim().parse().map_err(std::io::Error::other));
        match xebec_files::if_found(saved) {
            Ok(epoch) => self.raise(epoch.unwrap_or(0)),
            Err(error) => tracing::warn!(path = %path.display(), %error, "cannot read the cluster's epoch"),
        }
        self.file.get_or_init(|| path);
    }

    /// Waits for a later epoch, and returns the error for a stream that may still come from the earlier cluster.
    pub(crate) async fn passes(&self, epoch: u64) -> ApiError {
        self.newest.subscribe().wait_for(|newest| *newest > epoch).await.map(drop).expect("this is a sender");
        ApiError::new(Reason::ServiceUnavailable, "the cluster was restored: connect again")
    }

    /// Writes the file before the client acts on anything from the new cluster. That blocks, once for each restore.
    fn raise(&self, epoch: u64) {
        self.newest.send_if_modified(|newest| {
            if epoch <= *newest {
                return false;
            }
            tracing::debug!(epoch, "following a restored cluster");
            *newest = epoch;
            // `xebec join` may write the file at the same time as the node's agent.
            if let Some(path) = self.file.get()
                && let Err(error) = xebec_files::write_shared_file(path, epoch.to_string().as_bytes())
            {
                tracing::warn!(path = %path.display(), %error, "cannot save the cluster's epoch: keep replaced masters off");
            }
            true
        });
    }
}

/// A connection that exchanges epochs with its master.
#[derive(Clone, Debug)]
pub struct EpochChannel {
    pub(super) connection: PooledConnection,
    pub(super) epoch: Arc<KnownEpoch>,
}

impl Service<http::Request<Body>> for EpochChannel {
    type Response = http::Response<Body>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        let epoch = self.epoch.clone();
        if epoch.get() > 0 {
            request.headers_mut().insert(EPOCH_HEADER, epoch.get().into());
        }
        let response = self.connection.clone().send(request);
        Box::pin(async move { response.await.inspect(|response| epoch.raise(epoch_in(response.headers()))) })
    }
}

#[cfg(test)]
mod tests {
    use crate::WatchParams;
    use crate::fake::{FakeMaster, client_for};

    use super::*;

    #[test]
    fn the_newest_epoch_outlives_a_restart_and_replaces_a_damaged_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("epoch");
        std::fs::write(&path, "damaged").expect("written");
        let at_starts = [7, 3, 0, 9, 0].map(|seen| {
            let known = KnownEpoch::default();
            known.keep_in(path.clone());
            let at_start = known.get();
            known.raise(seen);
            at_start
        });
        assert_eq!(at_starts, [0, 7, 7, 7, 9]);
    }

    #[test]
    fn saving_the_epoch_disturbs_no_other_writer() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("epoch");
        let known = KnownEpoch::default();
        known.keep_in(path.clone());
        let other_writer = xebec_files::AtomicFile::create(&path).expect("a temporary file");

        known.raise(7);

        assert_eq!(std::fs::read_to_string(&path).expect("it is saved"), "7");
        other_writer.commit().expect("its temporary file is still there");
    }

    #[tokio::test]
    async fn a_later_epoch_ends_open_watches_and_streams() {
        let master = FakeMaster::start().await;
        let client = client_for(&[&master]);
        let mut watch =
            client.watch(xebec_model::pod::KIND, "", &WatchParams::default()).await.expect("open");
        let held = client.hold_stream(|_| {
            client.pool.epoch.raise(7);
            std::future::pending()
        });
        let status = held.await.expect("connected");
        assert_eq!(status.message(), "the cluster was restored: connect again");
        assert_eq!(watch.next().await.expect_err("ended").message, status.message());
    }
}
