//! Fuzz tests of upstream responses: random bytes and corrupted valid responses. Nothing may panic,
//! and forwarded responses must respect the size limit.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RData;
use hickory_proto::rr::rdata::{A, CNAME, SOA, TXT};
use proptest::prelude::*;
use xebec_service_routes::dns;

use super::*;
use crate::query;
use crate::query::HEADER_BYTES;

/// `www.example.com`, its type and its class.
const QUESTION: &[u8] = b"\x03www\x07example\x03com\0\0\x01\0\x01";
const ID: u16 = 4660;
/// The number of responses that [`valid_response`] makes.
const RESPONSE_KINDS: usize = 5;

/// The query, always with the same id.
fn query_message() -> Message {
    let name: Box<[u8]> = Box::from(&QUESTION[..QUESTION.len() - 4]);
    let question = UpstreamQuery { name, kind: 1, dnssec_ok: false, checking_disabled: false };
    let mut message = encode_query(&question).expect("a question");
    message.metadata.id = ID;
    message
}

/// One of several valid responses to it.
fn valid_response(kind: usize) -> Vec<u8> {
    let mut answer = query_message();
    answer.metadata.message_type = MessageType::Response;
    let queried = answer.queries[0].name().clone();
    let other = Name::from_ascii("a.b.example.com.").expect("a name");
    let address = |name: &Name, last: u8| {
        Record::from_rdata(name.clone(), 60, RData::A(A(Ipv4Addr::new(192, 0, 2, last))))
    };
    match kind {
        0 => {
            for last in 1..4 {
                answer.add_answer(address(&queried, last));
            }
        }
        1 => {
            answer.add_answer(Record::from_rdata(queried, 30, RData::CNAME(CNAME(other.clone()))));
            answer.add_answer(address(&other, 1));
        }
        2 => {
            answer.metadata.response_code = ResponseCode::NXDomain;
            let soa = SOA::new(other.clone(), queried, 1, 2, 3, 4, 20);
            answer.add_authority(Record::from_rdata(other, 600, RData::SOA(soa)));
        }
        3 => {
            let texts = TXT::try_new([vec![b'x'; 255], Vec::new()].into_iter()).expect("they fit");
            answer.add_answer(Record::from_rdata(queried, 0, RData::TXT(texts)));
        }
        _ => answer.metadata.truncation = true,
    }
    answer.to_vec().expect("the message encodes")
}

/// Parses bytes as a response and forwards it. Returns whether it was valid.
fn parse_and_forward(bytes: &[u8]) -> bool {
    let query_message = query_message();
    let Some(answer) = parse_datagram(bytes, &query_message) else { return false };
    let Ok(response) = UpstreamResponse::new(answer, Instant::now()) else { return false };
    let client = query_message.to_vec().expect("the message encodes");
    let query = query::Query::read(&client).expect("a query");
    let aliases = ["b.test", "www.example.com"].map(|name| dns::Name::parse(name).expect("a name"));
    assert!(response.expires_at() >= response.received_at());
    let mut out = Vec::new();
    for limit in [512, MAX_UDP_BYTES, usize::from(u16::MAX)] {
        response.write(&mut out, &query, limit);
        assert!(out.len() <= limit && out[..2] == ID.to_be_bytes(), "{}", out.escape_ascii());
        response.write_with_aliases(&mut out, &query, &aliases, limit);
        assert!(out.len() <= limit && out[..2] == ID.to_be_bytes(), "{}", out.escape_ascii());
    }
    true
}

#[test]
fn valid_responses_are_accepted() {
    assert!((0..RESPONSE_KINDS).all(|kind| parse_and_forward(&valid_response(kind))));
}

#[test]
fn a_datagram_that_ends_inside_a_record_keeps_its_whole_records() {
    let whole = valid_response(0);
    let first_record = HEADER_BYTES + QUESTION.len();
    for flags in [0x81, 0x83] {
        for length in first_record..whole.len() {
            let mut cut = whole[..length].to_vec();
            cut[2] = flags;
            let response = parse_datagram(&cut, &query_message()).expect("the response is recognized");
            assert!(response.metadata.truncation);
            assert_eq!(response.answers.len(), ((length - first_record) / 16).min(3), "{length}");
            for forged_byte in [0, HEADER_BYTES + 1] {
                let mut forged = cut.clone();
                forged[forged_byte] ^= 1;
                assert_eq!(parse_datagram(&forged, &query_message()), None, "another id or name");
            }
        }
    }
}

#[test]
fn a_datagram_that_ends_inside_the_question_needs_the_truncation_flag() {
    for length in HEADER_BYTES..HEADER_BYTES + QUESTION.len() {
        let mut cut = valid_response(0)[..length].to_vec();
        for (flags, is_recognized) in [(0x81, false), (0x83, true)] {
            cut[2] = flags;
            assert_eq!(parse_datagram(&cut, &query_message()).is_some(), is_recognized, "{length}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn random_bytes(bytes in prop::collection::vec(any::<u8>(), 0..600)) {
        parse_and_forward(&bytes);
    }

    #[test]
    fn random_bytes_behind_a_valid_question(
        tail in prop::collection::vec(any::<u8>(), 0..600),
        flags in any::<u8>(),
        counts in prop::array::uniform3(0_u8..4),
    ) {
        let [high, low] = ID.to_be_bytes();
        let head = [high, low, 0x81, flags, 0, 1, 0, counts[0], 0, counts[1], 0, counts[2]];
        parse_and_forward(&[&head, QUESTION, &*tail].concat());
    }

    #[test]
    fn corrupted_responses(
        kind in 0..RESPONSE_KINDS,
        records_only in any::<bool>(),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in prop::option::of(any::<prop::sample::Index>()),
    ) {
        let mut bytes = valid_response(kind);
        // Corruption behind the question leaves the response recognizable, so that it reaches more
        // code.
        let first = if records_only { HEADER_BYTES + QUESTION.len() } else { 0 };
        for (at, value) in changes {
            let at = first + at.index(bytes.len() - first);
            bytes[at] = value;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        parse_and_forward(&bytes);
    }

    /// Records of unusual types, each with its own parser.
    #[test]
    fn records_of_any_type(
        records in prop::collection::vec(
            (any::<u16>(), prop::collection::vec(any::<u8>(), 0..40), any::<u32>()),
            0..4,
        ),
        low_types in any::<bool>(),
    ) {
        let [high, low] = ID.to_be_bytes();
        let count = u8::try_from(records.len()).expect("the count fits");
        let mut bytes = vec![high, low, 0x81, 0x80, 0, 1, 0, count, 0, 0, 0, 0];
        bytes.extend_from_slice(QUESTION);
        for (kind, data, ttl) in &records {
            // A pointer to the question's name. Nearly all record types are below 70.
            bytes.extend_from_slice(&[0xC0, 12]);
            let kind = if low_types { kind % 70 } else { *kind };
            bytes.extend_from_slice(&kind.to_be_bytes());
            bytes.extend_from_slice(&[0, 1]);
            bytes.extend_from_slice(&ttl.to_be_bytes());
            bytes.extend_from_slice(&u16::try_from(data.len()).expect("the value fits").to_be_bytes());
            bytes.extend_from_slice(data);
        }
        parse_and_forward(&bytes);
    }
}
