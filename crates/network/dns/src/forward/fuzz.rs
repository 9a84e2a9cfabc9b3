//! The fuzz check of DNS messages, from clients and from upstream resolvers.

use hickory_proto::op::Message;
use tokio::time::Instant;

use super::UpstreamResponse;
use crate::query::{PLAIN_UDP_BYTES, Query, Rcode};
use crate::response::ResponseWriter;

/// Takes the input for a query, and for the upstream response to its own question. Each response to the
/// client fits a datagram and has the query's ID.
///
/// # Panics
/// If not.
pub fn check_dns(input: &[u8]) {
    let mut responses = [Vec::new(), Vec::new()];
    let [local, forwarded] = &mut responses;
    match Query::read(input) {
        Ok(query) => ResponseWriter::start(local, &query, PLAIN_UDP_BYTES).finish(Rcode::NoError),
        Err(rejection) => ResponseWriter::write_rejection(local, rejection),
    }
    write_forwarded(forwarded, input);
    for response in responses.iter().filter(|response| !response.is_empty()) {
        assert!(response.len() <= PLAIN_UDP_BYTES);
        assert_eq!(response[..2], input[..2]);
    }
}

fn write_forwarded(out: &mut Vec<u8>, upstream: &[u8]) -> Option<()> {
    let message = Message::from_vec(upstream).ok()?;
    let mut question = Message::query();
    question.metadata.id = message.metadata.id;
    question.queries.clone_from(&message.queries);
    let question = question.to_vec().ok()?;
    let response = UpstreamResponse::new(message, Instant::now()).ok()?;
    response.write(out, &Query::read(&question).ok()?, PLAIN_UDP_BYTES);
    Some(())
}
