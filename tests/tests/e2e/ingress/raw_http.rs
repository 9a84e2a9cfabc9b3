//! An HTTP client that sends raw bytes, including malformed requests that curl would correct.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

const TIMEOUT: Duration = Duration::from_secs(10);

/// A keep-alive connection.
pub(crate) struct RawConnection(TcpStream);

impl RawConnection {
    pub(crate) fn connect(node: &str, port: u16) -> Result<Self> {
        let address: SocketAddr = format!("{node}:{port}").parse()?;
        let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.set_write_timeout(Some(TIMEOUT))?;
        Ok(Self(stream))
    }

    /// Sends a request. Returns the head and the body of the response.
    pub(crate) fn exchange(&mut self, request: &str) -> Result<(String, String)> {
        self.0.write_all(request.as_bytes())?;
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            let mut byte = [0];
            ensure!(
                self.0.read(&mut byte)? == 1,
                "the connection ended after {:?}",
                String::from_utf8_lossy(&head)
            );
            head.push(byte[0]);
        }
        let head = String::from_utf8(head)?;
        let length =
            head.lines().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
        let mut body = vec![0; length.unwrap_or(0)];
        self.0.read_exact(&mut body)?;
        Ok((head, String::from_utf8(body)?))
    }

    /// Sends bytes and reads the same number back.
    pub(crate) fn echo(&mut self, bytes: &str) -> Result<String> {
        self.0.write_all(bytes.as_bytes())?;
        let mut echoed = vec![0; bytes.len()];
        self.0.read_exact(&mut echoed)?;
        Ok(String::from_utf8(echoed)?)
    }
}

/// Sends bytes on a new connection and returns everything received until the server closes it.
pub(crate) fn send_until_closed(node: &str, port: u16, bytes: &str) -> Result<String> {
    let mut connection = RawConnection::connect(node, port)?;
    // The server may respond and close before it has read the whole request.
    let _ = connection.0.write_all(bytes.as_bytes());
    let mut response = Vec::new();
    match connection.0.read_to_end(&mut response) {
        Err(error) if response.is_empty() => Err(error).context("no answer"),
        _ => Ok(String::from_utf8_lossy(&response).into_owned()),
    }
}
