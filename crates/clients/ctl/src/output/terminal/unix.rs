//! Raw mode and changes of size on Linux and macOS.

use std::io;

use rustix::stdio;
use rustix::termios::{self, OptionalActions, Termios};
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Raw mode: every key is passed on. Dropping the value restores the previous mode.
pub(crate) struct RawMode(Termios);

impl RawMode {
    /// Enters raw mode. Returns `None` if standard input is not a terminal.
    pub(crate) fn enter() -> Option<Self> {
        let before = termios::tcgetattr(stdio::stdin()).ok()?;
        let mut raw = before.clone();
        raw.make_raw();
        termios::tcsetattr(stdio::stdin(), OptionalActions::Now, &raw).ok()?;
        Some(Self(before))
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // The terminal may already be closed.
        let _ = termios::tcsetattr(stdio::stdin(), OptionalActions::Now, &self.0);
    }
}

/// Reports that the terminal has a new size.
pub(crate) struct SizeChanges(Signal);

impl SizeChanges {
    pub(crate) fn listen() -> io::Result<Self> {
        signal(SignalKind::window_change()).map(Self)
    }

    pub(crate) async fn next(&mut self) {
        self.0.recv().await;
    }
}
