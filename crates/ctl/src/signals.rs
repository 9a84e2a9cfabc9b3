//! The signals that end this program. On Windows, events of the console stand for them.
//!
//! Each function returns a listener with the method `recv`. From then on, the caller must end the program itself.

#[cfg(windows)]
pub(crate) use tokio::signal::windows::{ctrl_break as terminate, ctrl_c as interrupt, ctrl_close as hangup};

#[cfg(unix)]
pub(crate) use self::unix::{hangup, interrupt, terminate};

#[cfg(unix)]
mod unix {
    use std::io;

    use tokio::signal::unix::{Signal, SignalKind, signal};

    pub(crate) fn interrupt() -> io::Result<Signal> {
        signal(SignalKind::interrupt())
    }

    pub(crate) fn terminate() -> io::Result<Signal> {
        signal(SignalKind::terminate())
    }

    pub(crate) fn hangup() -> io::Result<Signal> {
        signal(SignalKind::hangup())
    }
}
