//! A container of this shim: its state, its streams and its log.

use std::fs::File;

use jiff::Timestamp;

use super::log::CriLog;
use super::stdio::ProcessStreams;
use crate::{ContainerPhase, ContainerState};

pub(super) struct ShimContainer {
    /// Identifies the container in this shim, since ids can be reused after a removal.
    pub(super) serial: u64,
    pub(super) state: ContainerState,
    log: CriLog,
    /// The master end of the terminal while the container runs.
    pub(super) terminal: Option<File>,
    /// Open until the container exits. With `stdin_once`, stdin closes when the first client detaches.
    pub(super) streams: ProcessStreams,
    /// Whether the container has a stdin.
    pub(super) takes_stdin: bool,
    /// Whether stdin is closed after the first client.
    pub(super) stdin_once: bool,
    /// The attached connections.
    pub(super) attached: Vec<u64>,
    /// The replacement for SIGTERM.
    pub(super) stop_signal: Option<i32>,
    /// Whether the main process is the first of its PID namespace.
    pub(super) owns_pid_namespace: bool,
    /// The connections that wait for the removal.
    pub(super) removing: Vec<u64>,
}

impl ShimContainer {
    pub(super) fn new(serial: u64, state: ContainerState, log: CriLog) -> ShimContainer {
        ShimContainer {
            serial,
            state,
            log,
            terminal: None,
            streams: ProcessStreams::default(),
            takes_stdin: false,
            stdin_once: false,
            attached: Vec::new(),
            stop_signal: None,
            owns_pid_namespace: false,
            removing: Vec::new(),
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.state.phase == ContainerPhase::Running
    }

    /// Signals the main process if it runs. The stop signal replaces SIGTERM.
    #[allow(unsafe_code, reason = "nix cannot send real-time signals")]
    pub(super) fn signal(&self, signal: i32) {
        let signal = if signal == libc::SIGTERM { self.stop_signal.unwrap_or(signal) } else { signal };
        if self.is_running() {
            // SAFETY: a call without pointers. The process is a child that was not reaped, so its id cannot
            // have been reused. It may have exited already.
            unsafe { libc::kill(self.state.pid as i32, signal) };
        }
    }

    /// Reads available output into the log and the buffer. Returns the number of bytes. Closes the
    /// stream at its end.
    pub(super) fn pump(&mut self, stream: usize, buffer: &mut [u8]) -> usize {
        let read = self.streams.read(stream, buffer);
        if read > 0 {
            // Output is dropped if the log cannot be written, since the container must not stop.
            let _ = self.log.push(stream, &buffer[..read], Timestamp::now());
        }
        read
    }

    /// Marks the container as exited and closes its streams, even if other processes still hold
    /// them.
    pub(super) fn end(&mut self, code: i32, signal: Option<i32>, oom_killed: bool) {
        self.streams = ProcessStreams::default();
        // The log may be unwritable, as above.
        let _ = self.log.finish(Timestamp::now());
        self.terminal = None;
        self.state.pid = 0;
        self.state.phase = ContainerPhase::Exited { code, signal, finished_at: Timestamp::now(), oom_killed };
    }
}
