//! The writing end of a process's stdin, with a buffer for pending data.
//!
//! It never blocks. Callers stop writing when [`MAX_PENDING_BYTES`] are pending. Data after the end is
//! dropped.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd};

/// The amount of pending data at which no more input is accepted.
pub(super) const MAX_PENDING_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct StdinWriter {
    file: Option<File>,
    buffer: Vec<u8>,
    ended: bool,
}

impl StdinWriter {
    /// Writes to this file, which must be non-blocking.
    pub(super) fn new(file: File) -> StdinWriter {
        StdinWriter { file: Some(file), ..StdinWriter::default() }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        if self.file.is_some() && !self.ended {
            self.buffer.extend_from_slice(bytes);
        }
        self.flush();
    }

    /// Closes the stream after all pending data is written.
    pub(super) fn end(&mut self) {
        self.ended = true;
        self.flush();
    }

    /// Closes the stream immediately, and drops pending data.
    pub(super) fn close(&mut self) {
        *self = StdinWriter::default();
    }

    pub(super) fn is_full(&self) -> bool {
        self.buffer.len() >= MAX_PENDING_BYTES
    }

    /// The descriptor to poll before the next [`StdinWriter::flush`]. `None` if no data is pending.
    pub(super) fn waiting(&self) -> Option<BorrowedFd<'_>> {
        if self.buffer.is_empty() { None } else { self.file.as_ref().map(AsFd::as_fd) }
    }

    /// Writes as much pending data as possible.
    pub(super) fn flush(&mut self) {
        let Some(file) = &mut self.file else { return };
        while !self.buffer.is_empty() {
            match file.write(&self.buffer) {
                Ok(written) => {
                    self.buffer.drain(..written);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(_) => {
                    self.buffer.clear();
                    self.ended = true;
                }
            }
        }
        if self.ended {
            self.file = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    use nix::fcntl::OFlag;

    fn pipe() -> (File, StdinWriter) {
        let (read, write) = nix::unistd::pipe2(OFlag::O_CLOEXEC | OFlag::O_NONBLOCK).expect("a pipe");
        (read.into(), StdinWriter::new(write.into()))
    }

    fn drain(from: &mut File) -> usize {
        let mut found = Vec::new();
        // Ends with an error if no data is left and the other end is open.
        let _ = from.read_to_end(&mut found);
        found.len()
    }

    #[test]
    fn pending_data_is_written_before_closing() {
        let (mut reader, mut stdin) = pipe();
        stdin.push(&vec![7; 200_000]);
        stdin.end();
        stdin.push(b"late");
        let mut found = 0;
        while stdin.waiting().is_some() {
            found += drain(&mut reader);
            stdin.flush();
        }
        assert_eq!(found + drain(&mut reader), 200_000);
        assert_eq!(reader.read(&mut [0; 1]).expect("its end"), 0);
    }

    #[test]
    fn data_for_a_closed_reader_is_dropped() {
        let (reader, mut stdin) = pipe();
        drop(reader);
        stdin.push(&vec![7; 2 * MAX_PENDING_BYTES]);
        assert!(!stdin.is_full() && stdin.waiting().is_none());
    }
}
