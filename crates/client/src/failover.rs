//! Treats several masters as one: connects to them, classifies failed attempts, and retries a
//! request on the next master if that is safe.

pub(crate) mod call;
pub(crate) mod connector;
pub(crate) mod known_epoch;
pub(crate) mod master_pool;
pub(crate) mod request_failure;
mod silence;
