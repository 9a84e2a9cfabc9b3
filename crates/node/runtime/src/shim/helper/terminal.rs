//! Terminals: receives a new one from libcontainer, and sets its size.

use std::os::fd::{OwnedFd, RawFd};
use std::os::unix::net::UnixListener;
use std::path::PathBuf;

use super::io_failure;
use crate::TerminalSize;
use crate::shim::fdpass;
use crate::shim::protocol::ShimFailure;

/// Sets the size of a terminal. Has no effect on other files.
pub(in crate::shim) fn set_size(terminal: RawFd, size: TerminalSize) {
    let size = libc::winsize { ws_row: size.rows, ws_col: size.columns, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: the struct outlives the call; the kernel rejects descriptors other than terminals.
    unsafe { libc::ioctl(terminal, libc::TIOCSWINSZ, &size) };
}

/// The console socket on which libcontainer sends the terminal.
pub(super) struct ConsoleSocket {
    listener: UnixListener,
    pub(super) path: PathBuf,
}

impl ConsoleSocket {
    pub(super) fn listen(path: PathBuf) -> Result<ConsoleSocket, ShimFailure> {
        let listener = UnixListener::bind(&path).map_err(io_failure("creating the console socket"))?;
        Ok(ConsoleSocket { listener, path })
    }

    pub(super) fn terminal(self) -> Result<OwnedFd, ShimFailure> {
        let received = self.listener.accept().and_then(|(socket, _)| fdpass::receive(&socket));
        // A leftover socket is removed with its directory.
        let _ = std::fs::remove_file(&self.path);
        let (_, terminal) = received.map_err(io_failure("receiving the terminal"))?;
        terminal.ok_or_else(|| ShimFailure::Other("libcontainer sent no terminal".into()))
    }
}
