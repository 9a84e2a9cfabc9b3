//! Sends one query to one upstream resolver: over UDP, and again over TCP if the response is
//! truncated.
//!
//! Each query has its own source port and random id. Only a response to this query from this
//! resolver is accepted.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use hickory_proto::ProtoError;
use hickory_proto::op::{Edns, Header, Message, MessageType, Query};
use hickory_proto::rr::{Name, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{Instant, timeout};

use super::{UpstreamQuery, UpstreamResponse};
use crate::response::MAX_UDP_BYTES;

/// How long to wait for a response over TCP.
const TCP_TIMEOUT: Duration = Duration::from_millis(1500);
/// The receive buffer, which is larger than the advertised size. A longer response is cut off, and
/// counts as truncated.
const RECEIVE_BYTES: usize = 4096;

/// Why an exchange failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExchangeError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("cannot encode the query: {0}")]
    Encode(#[from] ProtoError),
    #[error("the TCP response does not match the query")]
    Mismatch,
}

/// Sends a query and waits for the response, for as long as the caller does.
///
/// # Errors
/// The resolver is unreachable.
pub(super) async fn send_query(
    upstream: SocketAddr,
    question: &UpstreamQuery,
) -> Result<UpstreamResponse, ExchangeError> {
    let message = encode_query(question)?;
    let response = exchange_by_udp(upstream, &message).await?;
    let response = if response.metadata.truncation {
        retry_by_tcp(upstream, &message, response).await
    } else {
        response
    };
    Ok(UpstreamResponse::new(response, Instant::now())?)
}

/// Repeats a truncated exchange over TCP. Some resolvers and networks do not support TCP: then
/// returns the partial response, which is marked as truncated.
async fn retry_by_tcp(upstream: SocketAddr, message: &Message, truncated: Message) -> Message {
    match timeout(TCP_TIMEOUT, exchange_by_tcp(upstream, message)).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => {
            tracing::debug!(%upstream, %error, "the retry over TCP failed");
            truncated
        }
        Err(_) => truncated,
    }
}

fn encode_query(question: &UpstreamQuery) -> Result<Message, ExchangeError> {
    let name = Name::read(&mut BinDecoder::new(&question.name)).map_err(ProtoError::from)?;
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    // Clients that ask for the flag share the response with those that do not.
    message.metadata.authentic_data = true;
    message.metadata.checking_disabled = question.checking_disabled;
    message.add_query(Query::query(name, RecordType::from(question.kind)));
    let mut edns = Edns::new();
    edns.set_max_payload(MAX_UDP_BYTES as u16).set_dnssec_ok(question.dnssec_ok);
    message.set_edns(edns);
    Ok(message)
}

async fn exchange_by_udp(upstream: SocketAddr, message: &Message) -> Result<Message, ExchangeError> {
    let local_address: SocketAddr = match upstream {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = UdpSocket::bind(local_address).await?;
    // From now on the kernel drops datagrams from other senders.
    socket.connect(upstream).await?;
    socket.send(&message.to_vec()?).await?;
    let mut buffer = vec![0; RECEIVE_BYTES];
    loop {
        let bytes = socket.recv(&mut buffer).await?;
        // A datagram that does not match may be spoofed: keep waiting for the real response.
        if let Some(response) = parse_datagram(&buffer[..bytes], message) {
            return Ok(response);
        }
    }
}

async fn exchange_by_tcp(upstream: SocketAddr, message: &Message) -> Result<Message, ExchangeError> {
    let mut stream = TcpStream::connect(upstream).await?;
    let bytes = message.to_vec()?;
    let length = u16::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), &*bytes].concat()).await?;
    let mut buffer = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut buffer).await?;
    parse_response(&buffer, message).ok_or(ExchangeError::Mismatch)
}

/// Parses a response, if it matches this query.
fn parse_response(bytes: &[u8], query: &Message) -> Option<Message> {
    let response = Message::from_vec(bytes).ok()?;
    let header_matches =
        response.metadata.id == query.metadata.id && response.metadata.message_type == MessageType::Response;
    (header_matches && response.queries == query.queries).then_some(response)
}

/// Like [`parse_response`], but a datagram may end anywhere (RFC 1035, 4.2.1). What remains of it is a
/// truncated response, whether or not whoever cut it has set the flag.
fn parse_datagram(bytes: &[u8], query: &Message) -> Option<Message> {
    parse_response(bytes, query).or_else(|| {
        let mut decoder = BinDecoder::new(bytes);
        let Header { metadata, counts } = Header::read(&mut decoder).ok()?;
        let has_our_question = match Query::read(&mut decoder) {
            Ok(question) => counts.queries == 1 && query.queries == [question],
            // Some resolvers send only the header, or cut the question.
            Err(_) => metadata.truncation,
        };
        if !has_our_question
            || metadata.id != query.metadata.id
            || metadata.message_type != MessageType::Response
        {
            return None;
        }
        let mut response = Message::response(metadata.id, metadata.op_code);
        response.metadata = metadata;
        response.metadata.truncation = true;
        response.queries.clone_from(&query.queries);
        response.answers = (0..counts.answers).map_while(|_| Record::read(&mut decoder).ok()).collect();
        Some(response)
    })
}

#[cfg(test)]
mod tests;
