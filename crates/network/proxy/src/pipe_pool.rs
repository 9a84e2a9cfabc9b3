//! A pool of pipes for `splice(2)`. A connection holds a pipe only while data is pending in it.

use std::io;
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, PoisonError};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::pipe2;

/// The maximum number of idle pipes. They count against the pipe memory of root on the whole host,
/// 64 MiB by default (`fs.pipe-user-pages-soft`). Beyond that limit, processes without
/// `CAP_SYS_RESOURCE` get pipes of one page.
const MAX_IDLE_PIPES: usize = 16;
/// The size of a pipe, which bounds what one `splice` moves.
pub(crate) const PIPE_BYTES: usize = 1024 * 1024;

/// The pool.
#[derive(Clone)]
pub(crate) struct PipePool {
    idle: Arc<Mutex<Vec<PipeEnds>>>,
    max_in_use: usize,
}

struct PipeEnds {
    read: OwnedFd,
    write: OwnedFd,
}

/// A pipe from the pool. It returns there when it is dropped empty.
pub(crate) struct Pipe {
    ends: Option<PipeEnds>,
    /// Bytes in the pipe.
    pub(crate) pending: usize,
    pool: PipePool,
}

impl PipePool {
    pub(crate) fn new(max_in_use: usize) -> Self {
        Self { idle: Arc::default(), max_in_use }
    }

    /// Takes an idle pipe, or opens one. A connection that gets none copies its bytes.
    pub(crate) fn take(&self) -> io::Result<Pipe> {
        // The pool has one reference, and each pipe in use has another.
        if Arc::strong_count(&self.idle) > self.max_in_use {
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        let pooled = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let ends = match pooled {
            Some(ends) => ends,
            None => open()?,
        };
        Ok(Pipe { ends: Some(ends), pending: 0, pool: self.clone() })
    }
}

fn open() -> io::Result<PipeEnds> {
    let (read, write) = pipe2(OFlag::O_NONBLOCK | OFlag::O_CLOEXEC)?;
    // A smaller pipe works too, if a limit refuses this size.
    let size = i32::try_from(PIPE_BYTES).expect("the value fits");
    let _ = fcntl(&write, FcntlArg::F_SETPIPE_SZ(size));
    Ok(PipeEnds { read, write })
}

impl Pipe {
    /// The end to read from.
    pub(crate) fn read_end(&self) -> &OwnedFd {
        &self.ends.as_ref().expect("present until dropped").read
    }

    /// The end to write to.
    pub(crate) fn write_end(&self) -> &OwnedFd {
        &self.ends.as_ref().expect("present until dropped").write
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        if self.pending != 0 {
            return;
        }
        let Some(ends) = self.ends.take() else { return };
        let mut idle = self.pool.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < MAX_IDLE_PIPES {
            idle.push(ends);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pool_keeps_a_quarter_of_the_hosts_limit_at_most() {
        let pool = PipePool::new(MAX_IDLE_PIPES + 4);
        let taken: Vec<Pipe> = (0..MAX_IDLE_PIPES + 4).map(|_| pool.take().expect("a pipe")).collect();
        assert!(pool.take().is_err(), "all are in use");
        drop(taken);
        let idle = pool.idle.lock().unwrap_or_else(PoisonError::into_inner).len();
        assert_eq!((idle, idle * PIPE_BYTES), (MAX_IDLE_PIPES, 16 << 20));
    }
}
