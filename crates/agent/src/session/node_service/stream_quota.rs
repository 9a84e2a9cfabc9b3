//! Bounds the open streams of each namespace on this node. A stream whose reader stalls holds its buffer and
//! its files, so without a bound one user could take all of the agent's.

use futures::StreamExt;
use tokio::sync::OwnedSemaphorePermit;
use tonic::Status;

use super::{ResponseStream, invalid_argument};
use crate::keyed_slots::KeyedSlots;

/// The limit for `logs`, `exec` and `attach`.
const MAX_STREAMS_PER_NAMESPACE: usize = 256;
/// The limit for port-forward, which also carries the masters' calls to webhooks.
const MAX_CONNECTIONS_PER_NAMESPACE: usize = 1024;

/// The free streams of each namespace that has any open. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct StreamQuota {
    streams: KeyedSlots<MAX_STREAMS_PER_NAMESPACE>,
    connections: KeyedSlots<MAX_CONNECTIONS_PER_NAMESPACE>,
}

/// The right to one stream.
pub(super) struct StreamPermit(OwnedSemaphorePermit);

impl StreamQuota {
    pub(super) fn acquire(&self, namespace: &str) -> Result<StreamPermit, Status> {
        take_slot(&self.streams, namespace, "logs, exec and attach streams")
    }

    pub(super) fn acquire_connection(&self, namespace: &str) -> Result<StreamPermit, Status> {
        take_slot(&self.connections, namespace, "forwarded connections")
    }
}

/// The refusal is a bad request, which no master repeats.
fn take_slot<const COUNT: usize>(
    slots: &KeyedSlots<COUNT>,
    namespace: &str,
    noun: &str,
) -> Result<StreamPermit, Status> {
    slots.semaphore(namespace).try_acquire_owned().map(StreamPermit).map_err(|_| {
        invalid_argument(format!("namespace {namespace:?} has {COUNT} open {noun} on this node: close some"))
    })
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
        assert_eq!((streams.len(), open("other").is_some()), (MAX_STREAMS_PER_NAMESPACE, true));
        let connections: Vec<_> = (0..2000).map_while(|_| quota.acquire_connection("shop").ok()).collect();
        assert_eq!(connections.len(), MAX_CONNECTIONS_PER_NAMESPACE);
        streams.pop();
        assert!(open("shop").is_some());
    }
}
