//! The local terminal: its size and its raw mode.

use rustix::stdio;
use rustix::termios::{self, OptionalActions, Termios};
use xebec_rpc::v1::TerminalSize;

/// Returns whether standard input is a terminal.
pub(crate) fn stdin_is_terminal() -> bool {
    termios::isatty(stdio::stdin())
}

/// The size of the terminal, or `None` without one.
pub(crate) fn size() -> Option<TerminalSize> {
    let size = termios::tcgetwinsize(stdio::stdout()).or_else(|_| termios::tcgetwinsize(stdio::stdin()));
    let size = size.ok().filter(|size| size.ws_col > 0 && size.ws_row > 0)?;
    Some(TerminalSize { columns: size.ws_col.into(), rows: size.ws_row.into() })
}

/// The width of the terminal, or `None` if stdout is not a terminal.
pub(crate) fn columns() -> Option<usize> {
    let size = termios::tcgetwinsize(stdio::stdout()).ok().filter(|size| size.ws_col > 0)?;
    Some(size.ws_col.into())
}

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
