//! Bounds the open streams of each namespace on this node. A stream whose reader stalls holds its buffer and
//! its files, so without a bound one user could take all of the agent's.

use futures::StreamExt;
use tonic::Status;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use super::{ResponseStream, invalid_argument};

/// The limit for `logs`, `exec` and `attach`.
const MAX_STREAMS: usize = 1024;
/// The limit for port-forward, which also carries the masters' calls to webhooks.
const MAX_CONNECTIONS: usize = 4096;

/// The open streams of this node. Clones share them.
#[derive(Clone)]
pub(crate) struct StreamQuota {
    streams: SharedLimit,
    connections: SharedLimit,
}

/// The right to one stream.
pub(super) struct StreamPermit(SharePermit);

impl Default for StreamQuota {
    fn default() -> Self {
        Self {
            streams: SharedLimit::new(
                "logs, exec and attach streams of this node",
                MAX_STREAMS,
                TenantShare::Quarter,
            ),
            connections: SharedLimit::new(
                "forwarded connections of this node",
                MAX_CONNECTIONS,
                TenantShare::Quarter,
            ),
        }
    }
}

impl StreamQuota {
    pub(super) fn acquire(&self, namespace: &str) -> Result<StreamPermit, Status> {
        take_one(&self.streams, namespace)
    }

    pub(super) fn acquire_connection(&self, namespace: &str) -> Result<StreamPermit, Status> {
        take_one(&self.connections, namespace)
    }
}

/// The refusal is a bad request, which no master repeats.
fn take_one(limit: &SharedLimit, namespace: &str) -> Result<StreamPermit, Status> {
    let permit = limit.try_take(namespace, 1);
    permit.map(StreamPermit).map_err(|refusal| invalid_argument(format!("namespace {refusal}: close some")))
}

impl StreamPermit {
    /// Holds the permit until the stream is dropped.
    pub(super) fn attach_to<T: 'static>(self, stream: ResponseStream<T>) -> ResponseStream<T> {
        let permit = self.0;
        stream
            .inspect(move |_| {
                let _held = &permit;
            })
            .boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_streams_count_for_their_own_namespace() {
        let quota = StreamQuota::default();
        let open = |namespace| {
            Some(quota.acquire(namespace).ok()?.attach_to::<()>(futures::stream::pending().boxed()))
        };
        let mut streams: Vec<_> = (0..1000).map_while(|_| open("shop")).collect();
        assert_eq!((streams.len(), open("other").is_some()), (256, true));
        let connections: Vec<_> = (0..2000).map_while(|_| quota.acquire_connection("shop").ok()).collect();
        assert_eq!(connections.len(), 1024);
        streams.pop();
        assert!(open("shop").is_some());
    }
}
