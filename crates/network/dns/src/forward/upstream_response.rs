//! A response of an upstream resolver, stored as the bytes that clients get, with the positions of
//! its TTLs, so that it is served by copying.

use std::time::Duration;

use hickory_proto::ProtoError;
use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::rdata::CNAME;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};
use tokio::time::Instant;
use xebec_service_routes::dns;

use crate::query::{HEADER_BYTES, MessageReader, Query, Rcode};
use crate::response::{ResponseWriter, TTL_SECONDS};

/// The longest time in the cache, whatever the TTL.
const MAX_CACHE_SECONDS: u32 = 300;
/// The longest time in the cache for a negative response.
const MAX_NEGATIVE_SECONDS: u32 = 30;

/// A response of an upstream resolver.
#[derive(Debug)]
pub(crate) struct UpstreamResponse {
    /// The message without its EDNS record.
    message: Box<[u8]>,
    question_bytes: usize,
    /// The positions of the records' TTLs.
    ttls: Box<[usize]>,
    rcode: ResponseCode,
    /// It is truncated, and therefore not cached.
    truncated: bool,
    /// The resolver has validated it by DNSSEC.
    is_authentic: bool,
    received_at: Instant,
    cache_seconds: u32,
}

impl UpstreamResponse {
    /// Stores a response that arrived at `now`.
    ///
    /// # Errors
    /// The message cannot be encoded again.
    pub(super) fn new(mut message: Message, now: Instant) -> Result<Self, ProtoError> {
        let truncated = message.metadata.truncation;
        let is_authentic = message.metadata.authentic_data;
        let cache_seconds = if truncated { 0 } else { cache_seconds(&message) };
        message.edns = None;
        message.signature = None;
        message.metadata.authoritative = false;
        message.metadata.truncation = false;
        message.metadata.recursion_available = true;
        let rcode = message.metadata.response_code;
        let message = message.to_vec()?;
        let (question_bytes, ttls) = find_ttls(&message).unwrap_or_default();
        let ttls = ttls.into();
        Ok(Self {
            message: message.into(),
            question_bytes,
            ttls,
            rcode,
            truncated,
            is_authentic,
            received_at: now,
            cache_seconds,
        })
    }

    /// Whether another resolver would respond the same.
    pub(super) fn is_final(&self) -> bool {
        matches!(self.rcode, ResponseCode::NoError | ResponseCode::NXDomain) && !self.truncated
    }

    /// Whether the response is truncated.
    pub(super) fn is_truncated(&self) -> bool {
        self.truncated
    }

    pub(super) fn received_at(&self) -> Instant {
        self.received_at
    }

    pub(super) fn expires_at(&self) -> Instant {
        self.received_at + Duration::from_secs(self.cache_seconds.into())
    }

    pub(super) fn bytes(&self) -> usize {
        self.message.len()
    }

    /// Writes the response to a client's query, with reduced TTLs.
    pub(crate) fn write(&self, out: &mut Vec<u8>, query: &Query<'_>, limit: usize) {
        let mut response = ResponseWriter::start(out, query, limit);
        let records = self.message.get(HEADER_BYTES + self.question_bytes..).unwrap_or_default();
        let same_length = self.question_bytes == query.question.len();
        let has_records = same_length && response.copy_records(records, &self.message);
        if has_records {
            response.reduce_ttls(&self.ttls, self.age_seconds());
        }
        if self.is_authentic {
            response.set_authentic(query);
        }
        self.finish(response, has_records);
    }

    /// Writes the response to a client's query whose name is an alias in the cluster.
    pub(crate) fn write_with_aliases(
        &self,
        out: &mut Vec<u8>,
        query: &Query<'_>,
        aliases: &[dns::Name],
        limit: usize,
    ) {
        let mut response = ResponseWriter::start(out, query, limit);
        let Some(message) = self.with_aliases(query, aliases, self.age_seconds()) else {
            return response.finish(Rcode::ServFail);
        };
        let records = message.get(HEADER_BYTES + query.question.len()..).unwrap_or_default();
        let has_records = response.copy_records(records, &message);
        self.finish(response, has_records);
    }

    /// Completes a client's response. If the records could not be copied, it is marked as truncated.
    fn finish(&self, mut response: ResponseWriter<'_>, has_records: bool) {
        if self.truncated || !has_records {
            response.set_truncated();
        }
        response.finish(if has_records { rcode(self.rcode) } else { Rcode::NoError });
    }

    fn age_seconds(&self) -> u32 {
        u32::try_from(self.received_at.elapsed().as_secs()).unwrap_or(u32::MAX)
    }

    /// The message with the aliases in front of its own records.
    fn with_aliases(&self, query: &Query<'_>, aliases: &[dns::Name], age: u32) -> Option<Vec<u8>> {
        let mut message = Message::from_vec(&self.message).ok()?;
        let name = |wire: &[u8]| Name::read(&mut BinDecoder::new(wire)).ok();
        for record in message.answers.iter_mut().chain(&mut message.authorities) {
            record.ttl = record.ttl.saturating_sub(age);
        }
        let mut owner = name(query.name())?;
        for question in &mut message.queries {
            question.set_name(owner.clone());
        }
        let mut chain = Vec::new();
        for alias in aliases {
            let target = name(alias.wire())?;
            let data = RData::CNAME(CNAME(target.clone()));
            chain.push(Record::from_rdata(std::mem::replace(&mut owner, target), TTL_SECONDS, data));
        }
        chain.append(&mut message.answers);
        message.answers = chain;
        message.to_vec().ok()
    }

    #[cfg(test)]
    pub(super) fn for_test(received_at: Instant, cache_seconds: u32, bytes: usize) -> Self {
        let rcode = ResponseCode::NoError;
        Self {
            message: vec![0; bytes].into(),
            question_bytes: 0,
            ttls: Box::default(),
            rcode,
            truncated: false,
            is_authentic: false,
            received_at,
            cache_seconds,
        }
    }
}

/// How long to cache a response: the shortest TTL of its records, or for a negative response the
/// zone's value (RFC 2308, 5). If aliases lead to no record of the queried type, the response is
/// negative too, and the shorter time counts.
fn cache_seconds(message: &Message) -> u32 {
    let shortest_ttl = match message.metadata.response_code {
        ResponseCode::NoError => message.answers.iter().map(|record| record.ttl).min(),
        _ => None,
    };
    let negative_ttl = message.authorities.iter().find_map(|record| match &record.data {
        RData::SOA(soa) => Some(record.ttl.min(soa.minimum)),
        _ => None,
    });
    match shortest_ttl {
        Some(seconds) if has_queried_type(message) => seconds.min(MAX_CACHE_SECONDS),
        Some(seconds) => seconds.min(negative_ttl.unwrap_or(MAX_NEGATIVE_SECONDS)).min(MAX_NEGATIVE_SECONDS),
        None => negative_ttl.unwrap_or(0).min(MAX_NEGATIVE_SECONDS),
    }
}

/// Whether there is a record of the queried type.
fn has_queried_type(message: &Message) -> bool {
    message.queries.iter().any(|query| {
        let queried_type = query.query_type();
        queried_type == RecordType::ANY
            || message.answers.iter().any(|record| record.record_type() == queried_type)
    })
}

/// The length of the question, and the positions of the records' TTLs.
fn find_ttls(message: &[u8]) -> Option<(usize, Vec<usize>)> {
    let mut reader = MessageReader { message, offset: 4 };
    let questions = reader.read_u16()?;
    let mut records = 0;
    for _ in 0..3 {
        records += usize::from(reader.read_u16()?);
    }
    for _ in 0..questions {
        reader.skip_name()?;
        reader.take(4)?;
    }
    let question_bytes = reader.offset - HEADER_BYTES;
    let mut ttls = Vec::new();
    for _ in 0..records {
        reader.skip_name()?;
        reader.take(4)?;
        ttls.push(reader.offset);
        reader.take(4)?;
        let length = reader.read_u16()?;
        reader.take(usize::from(length))?;
    }
    Some((question_bytes, ttls))
}

/// The code for the client. Codes that need EDNS become `ServFail`.
fn rcode(code: ResponseCode) -> Rcode {
    match code {
        ResponseCode::NoError => Rcode::NoError,
        ResponseCode::NXDomain => Rcode::NxDomain,
        ResponseCode::FormErr => Rcode::FormErr,
        ResponseCode::NotImp => Rcode::NotImp,
        ResponseCode::Refused => Rcode::Refused,
        _ => Rcode::ServFail,
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use hickory_proto::op::Query;
    use hickory_proto::rr::rdata::{A, SOA};

    use super::*;

    /// The cache time of a response to an A query that consists of these records.
    fn cache_seconds_for(alias: Option<u32>, address: Option<u32>, soa_ttls: Option<(u32, u32)>) -> u32 {
        let name = |text| Name::from_ascii(text).expect("a name");
        let queried = name("www.test.");
        let other = name("other.test.");
        let mut message = Message::query();
        message.add_query(Query::query(queried.clone(), RecordType::A));
        if let Some(ttl) = alias {
            message.add_answer(Record::from_rdata(queried, ttl, RData::CNAME(CNAME(other.clone()))));
        }
        if let Some(ttl) = address {
            message.add_answer(Record::from_rdata(other.clone(), ttl, RData::A(A(Ipv4Addr::LOCALHOST))));
        }
        if let Some((ttl, minimum)) = soa_ttls {
            let soa = SOA::new(other.clone(), other, 1, 2, 3, 4, minimum);
            message.add_authority(Record::from_rdata(name("test."), ttl, RData::SOA(soa)));
        }
        cache_seconds(&message)
    }

    #[test]
    fn aliases_without_records_are_cached_like_negative_responses() {
        assert_eq!(cache_seconds_for(Some(600), Some(60), None), 60);
        assert_eq!(cache_seconds_for(Some(600), Some(900), None), MAX_CACHE_SECONDS);
        assert_eq!(cache_seconds_for(None, None, Some((600, 20))), 20);
        assert_eq!(cache_seconds_for(None, None, None), 0);
        assert_eq!(cache_seconds_for(Some(600), None, Some((600, 20))), 20);
        assert_eq!(cache_seconds_for(Some(5), None, Some((600, 20))), 5);
        assert_eq!(cache_seconds_for(Some(600), None, None), MAX_NEGATIVE_SECONDS);
    }
}
