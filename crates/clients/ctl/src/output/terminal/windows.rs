//! Raw mode and changes of size in a Windows console.

use std::io;
use std::time::Duration;

use winapi_util::{HandleRef, console};
use xebec_rpc::v1::TerminalSize;

// Flags of `SetConsoleMode`.
const ENABLE_PROCESSED_INPUT: u32 = 0x1;
const ENABLE_LINE_INPUT: u32 = 0x2;
const ENABLE_ECHO_INPUT: u32 = 0x4;
const ENABLE_VIRTUAL_TERMINAL_INPUT: u32 = 0x200;
const ENABLE_VIRTUAL_TERMINAL_PROCESSING: u32 = 0x4;
const DISABLE_NEWLINE_AUTO_RETURN: u32 = 0x8;

const SIZE_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Raw mode: every key is passed on, and the console speaks the escape sequences of a Unix terminal. Dropping the
/// value restores the previous modes.
pub(crate) struct RawMode {
    input_before: u32,
    /// `None` if standard output is not a console.
    output_before: Option<u32>,
}

impl RawMode {
    /// Enters raw mode. Returns `None` if standard input is not a console.
    pub(crate) fn enter() -> Option<Self> {
        let input_before = console::mode(HandleRef::stdin()).ok()?;
        let raw = input_before & !(ENABLE_PROCESSED_INPUT | ENABLE_LINE_INPUT | ENABLE_ECHO_INPUT);
        console::set_mode(HandleRef::stdin(), raw | ENABLE_VIRTUAL_TERMINAL_INPUT).ok()?;
        let output_before = console::mode(HandleRef::stdout()).ok();
        if let Some(before) = output_before {
            let raw = before | ENABLE_VIRTUAL_TERMINAL_PROCESSING | DISABLE_NEWLINE_AUTO_RETURN;
            // A console that refuses this still shows plain text.
            let _ = console::set_mode(HandleRef::stdout(), raw);
        }
        Some(Self { input_before, output_before })
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // The console may already be closed.
        let _ = console::set_mode(HandleRef::stdin(), self.input_before);
        if let Some(before) = self.output_before {
            let _ = console::set_mode(HandleRef::stdout(), before);
        }
    }
}

/// Reports that the console has a new size. It polls, because Windows has no signal for that.
pub(crate) struct SizeChanges {
    last: Option<TerminalSize>,
}

impl SizeChanges {
    pub(crate) fn listen() -> io::Result<Self> {
        Ok(Self { last: super::size() })
    }

    pub(crate) async fn next(&mut self) {
        while super::size() == self.last {
            tokio::time::sleep(SIZE_POLL_INTERVAL).await;
        }
        self.last = super::size();
    }
}
