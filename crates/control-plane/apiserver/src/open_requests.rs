//! Bounds what clients hold by keeping requests open, or by not reading the answers. Both APIs pass every
//! authenticated request through here.
//!
//! | answer | counts | beyond the tenant's share |
//! |---|---|---|
//! | short | only as an open request | |
//! | long | at once, until all of it is sent | refused |
//! | a stream | frame by frame, until each is sent | a new one is refused; an open one pauses, and later ends |

mod counted_body;

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use futures::FutureExt as _;
use http_body_util::BodyExt as _;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_shares::{ShareExceeded, SharePermit, SharedLimit, TenantShare};

use self::counted_body::{CountedBody, StreamMeter};
use crate::pipeline::too_many_requests;
use crate::{ApiServerSettings, User};

/// This much of an answer is part of the cost of an open request. So most answers are never refused.
const FREE_BYTES: usize = 16 << 10;

/// The extension of a response whose body is made while it is sent.
#[derive(Clone, Copy)]
pub(crate) enum LazyAnswer {
    /// It has any length, and holds little while it is not polled.
    Stream,
    /// It holds up to this much at a time.
    Bounded { bytes: usize },
}

/// The totals of a master.
pub(crate) struct OpenRequests {
    requests: SharedLimit,
    unread_bytes: SharedLimit,
    /// While all tenants together hold less than this, none is beyond its share.
    uncontended_bytes: usize,
}

/// A request that has no answer yet.
pub(crate) struct OpenRequest<'a> {
    totals: &'a OpenRequests,
    /// `None` for a component of the cluster.
    tenant: Option<String>,
    slot: Option<SharePermit>,
    is_read: bool,
}

impl OpenRequests {
    pub(crate) fn new(settings: &ApiServerSettings) -> Self {
        let bytes = settings.max_unread_bytes;
        Self {
            requests: SharedLimit::new(
                "open requests and watches",
                settings.max_open_requests,
                TenantShare::Half,
            ),
            unread_bytes: SharedLimit::new("bytes of unread answers", bytes, TenantShare::Quarter),
            uncontended_bytes: bytes / 4,
        }
    }

    /// Counts a request. An administrator's always passes, but its answer counts like any other.
    pub(crate) fn open(&self, user: &User, is_read: bool) -> Result<OpenRequest<'_>, ApiError> {
        let slot = user.is_ordinary().then(|| self.requests.try_take(user.tenant(), 1));
        let slot = slot.transpose().map_err(too_many_requests)?;
        let tenant = (!user.is_cluster_component()).then(|| user.tenant().to_owned());
        Ok(OpenRequest { totals: self, tenant, slot, is_read })
    }

    /// An empty permit for an answer that is collected before it is sent.
    pub(crate) fn begin_buffer(&self, user: &User) -> SharePermit {
        self.unread_bytes.adopt(user.tenant(), 0)
    }
}

impl OpenRequest<'_> {
    /// Makes the answer count until it is sent.
    pub(crate) fn count_answer(self, mut response: Response) -> Result<Response, ApiError> {
        let Self { totals, tenant: Some(tenant), slot, is_read } = self else { return Ok(response) };
        let take =
            |bytes| totals.unread_bytes.try_take(&tenant, bytes).map_err(|cause| refusal(cause, is_read));
        let mut first = None;
        let bytes = match (response.extensions().get::<LazyAnswer>().copied(), response.size_hint().exact()) {
            (Some(LazyAnswer::Stream), _) => None,
            // A list of any size must be able to pass.
            (Some(LazyAnswer::Bounded { bytes }), _) => Some(bytes.min(totals.uncontended_bytes / 2)),
            (None, Some(bytes)) => usize::try_from(bytes).ok(),
            // gRPC tells no length, and has its message in the first frame.
            (None, None) => {
                first = response.body_mut().frame().now_or_never();
                first.as_ref().and_then(|frame| Some(frame.as_ref()?.as_ref().ok()?.data_ref()?.len()))
            }
        };
        let mut permits = Vec::from_iter(slot);
        let mut meter = None;
        match bytes {
            Some(..=FREE_BYTES) if permits.is_empty() && first.is_none() => return Ok(response),
            Some(..=FREE_BYTES) => {}
            Some(bytes) => permits.push(take(bytes)?),
            None => {
                if is_read {
                    totals.unread_bytes.check_room(&tenant, 1).map_err(too_many_requests)?;
                }
                meter = Some(StreamMeter::new(totals, tenant));
            }
        }
        Ok(response.map(|body| Body::new(CountedBody::new(first, body, permits, meter))))
    }
}

/// Clients repeat a request after `TooManyRequests`, so a write that has run must not get that.
fn refusal(exceeded: ShareExceeded, is_read: bool) -> ApiError {
    if is_read {
        return too_many_requests(exceeded);
    }
    let hint = "the write may have happened: read again before you repeat it";
    ApiError::new(Reason::Timeout, format!("the answer was dropped because {exceeded}; {hint}"))
}
