//! Treats several masters as one: connects to them, classifies failed attempts, and retries a
//! request on the next master if that is safe.

pub(crate) mod call;
pub(crate) mod connector;
mod http2_connection;
pub(crate) mod known_epoch;
pub(crate) mod master_link;
pub(crate) mod master_pool;
mod ping_pace;
pub(crate) mod request_failure;
mod silence;
