//! The delays before a container starts again.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::object::Object;
use xebec_model::proxy_pod::is_proxy_pod;

/// The pauses before a restart or another pull, which are the kubelet's.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(300));
/// How many short runs of the proxy make a crash loop.
const PROXY_RESTARTS: u32 = 10;
/// A run of this length resets the back-off.
pub(super) const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(600);
/// The pause before a start is retried that lacked an input: an image, a ConfigMap, a volume.
pub(crate) const MISSING_INPUT_DELAY: Duration = Duration::from_secs(5);

/// The `n`th pause in a row: 10 s, doubling up to 5 min.
pub(crate) fn backoff(n: u32) -> Duration {
    BACKOFF.wait_after(n)
}

/// The pause before a container's restart. The proxy carries all Services of the node, so it waits only in a crash loop.
pub(super) fn restart_pause(pod: &Object, n: u32) -> Duration {
    backoff(if is_proxy_pod(pod) { (n >= PROXY_RESTARTS).into() } else { n })
}

/// Adds a delay to a time. Returns the time unchanged on overflow.
pub(super) fn time_after(time: Timestamp, pause: Duration) -> Timestamp {
    time.checked_add(pause).unwrap_or(time)
}
