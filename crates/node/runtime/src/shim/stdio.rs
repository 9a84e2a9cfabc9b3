//! The shim's ends of the standard streams of a container or a command. They are pipes or one terminal, and
//! never block.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::fcntl::{FcntlArg, OFlag, fcntl};

use super::helper::ContainerStdio;
use super::stdin::StdinWriter;

/// The maximum number of reads of an output after its process has exited. Other processes may write to it forever.
pub(super) const MAX_READS_AFTER_EXIT: usize = 64;

/// The streams of a process. The default has none.
#[derive(Default)]
pub(super) struct ProcessStreams {
    pub(super) stdin: StdinWriter,
    /// stdout and stderr, until they end. With a terminal, only the first is used.
    pub(super) outputs: [Option<File>; 2],
}

impl ProcessStreams {
    /// Creates pipes, and also returns the process's ends. A process with a terminal gets none.
    pub(super) fn create(has_stdin: bool, tty: bool) -> io::Result<(ProcessStreams, ContainerStdio)> {
        let mut streams = ProcessStreams::default();
        let mut ends = ContainerStdio::default();
        if tty {
            return Ok((streams, ends));
        }
        if has_stdin {
            let (read, write) = io::pipe()?;
            streams.stdin = StdinWriter::new(nonblocking(write.into())?);
            ends.stdin = Some(read.into());
        } else {
            ends.stdin = Some(File::open("/dev/null")?.into());
        }
        for (output, end) in streams.outputs.iter_mut().zip([&mut ends.stdout, &mut ends.stderr]) {
            let (read, write) = io::pipe()?;
            *output = Some(nonblocking(read.into())?);
            *end = Some(write.into());
        }
        Ok((streams, ends))
    }

    /// Uses the master end of a terminal. If that cannot be made non-blocking, the process runs without streams.
    pub(super) fn from_terminal(terminal: OwnedFd, has_stdin: bool) -> ProcessStreams {
        let input = if has_stdin { terminal.try_clone().and_then(nonblocking).ok() } else { None };
        let stdin = input.map(StdinWriter::new).unwrap_or_default();
        ProcessStreams { stdin, outputs: [nonblocking(terminal).ok(), None] }
    }

    /// The outputs that have not ended, with their index.
    pub(super) fn open_outputs(&self) -> impl Iterator<Item = (usize, BorrowedFd<'_>)> {
        self.outputs.iter().enumerate().filter_map(|(stream, file)| Some((stream, file.as_ref()?.as_fd())))
    }

    /// Reads available output, and returns the number of bytes. Closes the stream at its end.
    pub(super) fn read(&mut self, stream: usize, buffer: &mut [u8]) -> usize {
        let Some(file) = &mut self.outputs[stream] else { return 0 };
        match file.read(buffer) {
            Ok(read @ 1..) => return read,
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {}
            // A terminal returns an error when its last user has closed it.
            Ok(_) | Err(_) => self.outputs[stream] = None,
        }
        0
    }
}

fn nonblocking(fd: OwnedFd) -> io::Result<File> {
    fcntl(&fd, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    Ok(File::from(fd))
}
