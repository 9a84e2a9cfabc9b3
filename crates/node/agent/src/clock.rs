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

    /// The time since the host's boot, with the time for which it was suspended. Nobody can set it.
    pub(crate) fn since_boot() -> Self {
        Self::new(boot_time)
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

#[allow(unsafe_code, reason = "the standard library does not offer this clock")]
fn boot_time() -> Timestamp {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call writes one timespec.
    let result = unsafe { libc::clock_gettime(libc::CLOCK_BOOTTIME, &raw mut time) };
    assert_eq!(result, 0, "every supported kernel has CLOCK_BOOTTIME");
    Timestamp::new(time.tv_sec, time.tv_nsec as i32).expect("the uptime is within range")
}
