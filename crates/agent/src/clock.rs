//! The agent's clock. Tests control it. Code that makes decisions takes the time as an argument.

use std::sync::Arc;

use jiff::Timestamp;

/// A clock. Clones show the same time.
#[derive(Clone)]
pub(crate) struct Clock(Arc<dyn Fn() -> Timestamp + Send + Sync>);

impl Clock {
    /// The clock of the host.
    pub(crate) fn wall() -> Self {
        Self::new(wall_time)
    }

    pub(crate) fn new(time: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Self(Arc::new(time))
    }

    pub(crate) fn now(&self) -> Timestamp {
        (self.0)()
    }
}

#[allow(clippy::disallowed_methods, reason = "reported timestamps use the wall clock")]
fn wall_time() -> Timestamp {
    Timestamp::now()
}
