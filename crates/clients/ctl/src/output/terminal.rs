//! The local terminal: its size and its raw mode.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::io::{self, IsTerminal as _};

use terminal_size::{Height, Width, terminal_size_of};
use xebec_rpc::v1::TerminalSize;

#[cfg(unix)]
pub(crate) use self::unix::{RawMode, SizeChanges};
#[cfg(windows)]
pub(crate) use self::windows::{RawMode, SizeChanges};

/// Returns whether standard input is a terminal.
pub(crate) fn stdin_is_terminal() -> bool {
    io::stdin().is_terminal()
}

/// The size of the terminal, or `None` without one.
pub(crate) fn size() -> Option<TerminalSize> {
    let (Width(columns), Height(rows)) =
        terminal_size_of(io::stdout()).or_else(|| terminal_size_of(io::stdin()))?;
    Some(TerminalSize { columns: columns.into(), rows: rows.into() })
}

/// The width of the terminal, or `None` if stdout is not a terminal.
pub(crate) fn columns() -> Option<usize> {
    terminal_size_of(io::stdout()).map(|(Width(columns), _)| columns.into())
}
