//! Reads the header of the PROXY protocol, versions 1 and 2, and not one byte behind it.
//!
//! The header is optional. As the specification allows, its signature must arrive in one piece;
//! otherwise the bytes count as HTTP or TLS, which refuse them.

use std::io;
use std::net::IpAddr;

use ppp::{v1, v2};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

const TEXT_SIGNATURE: &[u8] = b"PROXY ";
/// The longest header of version 1.
const MAX_TEXT_BYTES: usize = 107;
/// The fixed part of version 2. It ends with the length of the rest, in two bytes.
const FIXED_BINARY_BYTES: usize = 16;

/// What a load balancer says about a connection.
pub(super) struct ProxyHeader {
    /// `None` for a health check, or a client without an IP address.
    pub(super) client: Option<IpAddr>,
}

/// Reads the header, if the connection starts with one. The caller bounds the time.
pub(super) async fn read_header(stream: &mut TcpStream) -> io::Result<Option<ProxyHeader>> {
    let mut start = [0; FIXED_BINARY_BYTES];
    let length = stream.peek(&mut start).await?;
    let client = match &start[..length] {
        start if start.starts_with(TEXT_SIGNATURE) => read_text(stream).await?,
        start if start.starts_with(v2::PROTOCOL_PREFIX) => read_binary(stream).await?,
        _ => return Ok(None),
    };
    Ok(Some(ProxyHeader { client }))
}

async fn read_text(stream: &mut TcpStream) -> io::Result<Option<IpAddr>> {
    let mut line = [0; MAX_TEXT_BYTES];
    let mut length = 0;
    while length < MAX_TEXT_BYTES && !line[..length].ends_with(b"\n") {
        let rest = &mut line[length..];
        let available = stream.peek(rest).await?;
        let part = rest[..available].split_inclusive(|byte| *byte == b'\n').next();
        let part_length = part.ok_or(io::ErrorKind::UnexpectedEof)?.len();
        length += stream.read_exact(&mut rest[..part_length]).await?;
    }
    Ok(match v1::Header::try_from(&line[..length]).map_err(io::Error::other)?.addresses {
        v1::Addresses::Tcp4(addresses) => Some(addresses.source_address.into()),
        v1::Addresses::Tcp6(addresses) => Some(addresses.source_address.into()),
        v1::Addresses::Unknown => None,
    })
}

async fn read_binary(stream: &mut TcpStream) -> io::Result<Option<IpAddr>> {
    let mut fixed = [0; FIXED_BINARY_BYTES];
    stream.read_exact(&mut fixed).await?;
    let [.., high, low] = fixed;
    let mut bytes = fixed.to_vec();
    stream.take(u16::from_be_bytes([high, low]).into()).read_to_end(&mut bytes).await?;
    let header = v2::Header::try_from(&bytes[..]).map_err(io::Error::other)?;
    Ok(match (header.command, header.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(addresses)) => Some(addresses.source_address.into()),
        (v2::Command::Proxy, v2::Addresses::IPv6(addresses)) => Some(addresses.source_address.into()),
        _ => None,
    })
}
