//! The signals that end this program. On Windows, events of the console stand for them.
//!
//! A signal's function returns a listener with the method `recv`. From then on, the caller must end the program itself.

use anyhow::{Result, bail};

#[cfg(windows)]
pub(crate) use tokio::signal::windows::{ctrl_break as terminate, ctrl_c as interrupt, ctrl_close as hangup};

#[cfg(unix)]
pub(crate) use self::unix::{hangup, interrupt, terminate};

/// Drops the work on a signal, so that it removes its temporary file.
pub(crate) async fn until_interrupted<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let mut interrupt = interrupt()?;
    let mut terminate = terminate()?;
    tokio::select! {
        outcome = work => outcome,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}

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
