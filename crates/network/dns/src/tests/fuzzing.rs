//! Fuzz tests with arbitrary bytes: no panic, and every response is readable, belongs to the query,
//! and respects the size limit.

use hickory_proto::op::Message;
use proptest::prelude::*;

use super::*;

const UDP_BYTES: usize = 1232;

fn assert_valid_response(message: &[u8], transport: Transport) {
    let Some(answer) = answer_to(message, transport) else { return };
    assert_eq!(answer[..2], message[..2], "the response has the ID of the query");
    assert_ne!(answer[2] & 0x80, 0, "the response flag is set");
    if transport == Transport::Udp {
        assert!(answer.len() <= UDP_BYTES, "{} bytes", answer.len());
    }
    let decoded = Message::from_vec(&answer);
    assert!(decoded.is_ok(), "{:?} to {}", decoded, message.escape_ascii());
}

const QUESTIONS: [&str; 8] = [
    "A web.default.svc.cluster.local.",
    "A big.default.svc.cluster.local.",
    "SRV _sql._tcp.db.default.svc.cluster.local.",
    "A near.default.svc.cluster.local.",
    "ANY cluster.local.",
    "PTR 1.1.42.10.in-addr.arpa.",
    "PTR 5.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa.",
    "TXT www.example.com.",
];

fn transport() -> impl Strategy<Value = Transport> {
    prop::sample::select(vec![Transport::Udp, Transport::Tcp])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn random_bytes(message in prop::collection::vec(any::<u8>(), 0..600), transport in transport()) {
        assert_valid_response(&message, transport);
    }

    #[test]
    fn random_bytes_behind_a_valid_header(
        tail in prop::collection::vec(any::<u8>(), 0..600),
        counts in prop::array::uniform3(0_u8..3),
        transport in transport(),
    ) {
        let head = [0x12, 0x34, 1, 0, 0, 1, 0, counts[0], 0, counts[1], 0, counts[2]];
        assert_valid_response(&[&head, &*tail].concat(), transport);
    }

    #[test]
    fn corrupted_queries(
        question in prop::sample::select(QUESTIONS.to_vec()),
        edns in prop::option::of((any::<u16>(), 0_u8..2)),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        cut in prop::option::of(any::<prop::sample::Index>()),
        transport in transport(),
    ) {
        let mut message = query(question);
        if let Some((udp_bytes, version)) = edns {
            message = with_edns(message, udp_bytes, version);
        }
        let mut message = bytes(&message);
        for (at, value) in changes {
            let at = at.index(message.len());
            message[at] = value;
        }
        if let Some(cut) = cut {
            message.truncate(cut.index(message.len()));
        }
        assert_valid_response(&message, transport);
    }

    /// Names whose labels look like length bytes.
    #[test]
    fn odd_names(labels in prop::collection::vec(prop::collection::vec(0_u8..12, 1..20), 0..20)) {
        let mut message = vec![0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        for label in &labels {
            message.push(u8::try_from(label.len()).expect("the value fits"));
            message.extend(label);
        }
        message.extend(b"\x03svc\x07cluster\x05local\0\0\x01\0\x01");
        assert_valid_response(&message, Transport::Udp);
    }
}
