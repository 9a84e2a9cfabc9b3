//! What one direction of a relay has read, and its receiver has not taken yet.

use std::io::{self, ErrorKind};

use nix::fcntl::splice;
use tokio::io::Interest;
use tokio::net::TcpStream;

use super::SPLICE_FLAGS;
use crate::pipe_pool::Pipe;

/// At most one of the two has bytes.
#[derive(Default)]
pub(crate) struct UnsentBytes {
    copied: Vec<u8>,
    pub(super) pipe: Option<Pipe>,
}

impl From<Vec<u8>> for UnsentBytes {
    fn from(copied: Vec<u8>) -> Self {
        Self { copied, pipe: None }
    }
}

impl UnsentBytes {
    /// Cancel safe.
    pub(super) async fn flush(&mut self, to: &TcpStream) -> io::Result<()> {
        loop {
            let sent = match &mut self.pipe {
                Some(pipe) if pipe.pending > 0 => {
                    let drain = || Ok(splice(pipe.read_end(), None, to, None, pipe.pending, SPLICE_FLAGS)?);
                    to.try_io(Interest::WRITABLE, drain).map(|moved| pipe.pending -= moved)
                }
                _ if self.copied.is_empty() => return Ok(()),
                _ => to.try_write(&self.copied).map(|written| self.copied = self.copied.split_off(written)),
            };
            match sent {
                Err(error) if error.kind() == ErrorKind::WouldBlock => to.writable().await?,
                outcome => outcome?,
            }
        }
    }

    pub(crate) fn into_vec(self) -> io::Result<Vec<u8>> {
        let Some(pipe) = self.pipe else { return Ok(self.copied) };
        let mut bytes = vec![0; pipe.pending];
        let mut filled = 0;
        while filled < bytes.len() {
            filled += rustix::io::read(pipe.read_end(), &mut bytes[filled..])?;
        }
        Ok(bytes)
    }
}
