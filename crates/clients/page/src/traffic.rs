//! The nodes' counts of traffic, as the views poll them.

use std::sync::Arc;
use std::time::Duration;

use xebec_ctl_core::why::recent_traffic;
use xebec_rpc::v1::TrafficRequest;
use xebec_traffic::TrafficReport;

use super::cluster_data::Loaded;
use super::frame::{PageFrame, RECENT};

/// The last minutes of a namespace, or of all for `""`, as `why` reads them.
pub(super) fn recent(frame: &PageFrame<'_>, namespace: &str) -> Loaded<Arc<TrafficReport>> {
    frame.poll(&format!("recent {namespace}"), RECENT, |session, _| {
        let namespace = namespace.to_owned();
        async move { Ok(recent_traffic(&session, &namespace).await) }
    })
}

/// A longer past, which is fetched again after `interval`.
pub(super) fn past(
    frame: &PageFrame<'_>,
    request: TrafficRequest,
    interval: Duration,
) -> Loaded<Arc<TrafficReport>> {
    frame.poll(
        &format!("{request:?}"),
        interval,
        |session, _| async move { session.fetch_traffic(request).await },
    )
}
