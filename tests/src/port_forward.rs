//! A `port-forward` of `xctl` or `kubectl` that runs in the background.

use std::io::{BufRead as _, BufReader, Read as _};
use std::process::{ChildStdout, Command, Stdio};

use anyhow::{Context as _, Result};

use crate::child_process::KillOnDrop;

/// A running `port-forward` process. Dropping it kills the process.
pub struct PortForward {
    child: KillOnDrop,
    stdout: BufReader<ChildStdout>,
    port: u16,
}

impl PortForward {
    /// Runs a command that ends in `:REMOTE`, and waits until it listens.
    ///
    /// # Errors
    /// If the process exits before it listens.
    pub fn open(mut command: Command) -> Result<Self> {
        let mut child = command.stdout(Stdio::piped()).spawn().context("cannot start port-forward")?;
        // The process prints one more line per connection, which fits into the pipe's buffer.
        let stdout = BufReader::new(child.stdout.take().context("stdout is not piped")?);
        let mut forward = Self { child: KillOnDrop(child), stdout, port: 0 };
        forward.port = forward.next_port()?;
        Ok(forward)
    }

    /// The local port of the first `:REMOTE` argument.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Waits for the local port of the next `:REMOTE` argument.
    ///
    /// # Errors
    /// If the process announces no further port.
    pub fn next_port(&mut self) -> Result<u16> {
        loop {
            let mut line = String::new();
            self.stdout.read_line(&mut line)?;
            // The line is `Forwarding from 127.0.0.1:40000 -> 80`. kubectl repeats it for [::1].
            if line.contains("[::1]") {
                continue;
            }
            let port = line.split(" -> ").next().and_then(|from| from.rsplit(':').next());
            let port = port.and_then(|port| port.parse().ok());
            return port.with_context(|| format!("unexpected output of port-forward: {line:?}"));
        }
    }

    /// Waits for the process to exit. Returns its stderr, if piped, and whether it succeeded.
    ///
    /// # Errors
    /// If reading or waiting fails.
    pub fn wait_for_exit(&mut self) -> Result<(String, bool)> {
        let mut stderr = String::new();
        if let Some(pipe) = &mut self.child.0.stderr {
            pipe.read_to_string(&mut stderr)?;
        }
        Ok((stderr, self.child.0.wait()?.success()))
    }
}
