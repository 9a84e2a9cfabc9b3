//! Tests of valid and refused heads, and that the result does not depend on how the bytes arrive.

use proptest::prelude::*;

use super::*;

fn scan(text: &str) -> ScanResult {
    HeadScanner::default().scan(text.as_bytes())
}

fn expect_rejection(text: &str) -> (u16, &'static str) {
    match scan(text) {
        ScanResult::Refused(RequestRejection { status, reason }) => (status, reason),
        other => panic!("{text:?} is not refused: {other:?}"),
    }
}

fn body(fields: &str) -> BodyFraming {
    match scan(&format!("POST /a HTTP/1.1\r\nHost: a\r\n{fields}\r\n")) {
        ScanResult::Request(head) => head.body,
        other => panic!("{fields:?}: {other:?}"),
    }
}

/// The result for a request without a body and with a head of this length.
fn request(len: usize, upgrade: bool) -> ScanResult {
    ScanResult::Request(RequestHead { len, body: BodyFraming::Length(0), upgrade, later_version: None })
}

#[test]
fn heads_determine_the_framing() {
    let get = "GET /?a=1 HTTP/1.1\r\nHost: a\r\nAccept: */*\r\n\r\n";
    assert_eq!([scan(get), scan(&format!("{get}GET / HT"))], [request(get.len(), false); 2]);
    assert_eq!(body("content-length:  12 \r\n"), BodyFraming::Length(12));
    assert_eq!(body("Transfer-encoding:\tChunked\r\n"), BodyFraming::Chunked);
    let upgrade = "GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\n\r\n";
    assert_eq!(scan(upgrade), request(upgrade.len(), true));
    assert_eq!(scan("GET / HTTP/1.0\r\n\r\n"), request(18, false));
    assert_eq!(scan("PRI * HTTP/2.0\r\n"), ScanResult::Http2);
    assert_eq!(scan("GET / HTTP/1.1\r\nHost: a\r\n\r"), ScanResult::Partial);
    assert_eq!(scan(""), ScanResult::Partial);
}

#[test]
fn an_empty_line_is_not_a_head() {
    assert_eq!(scan("\r"), ScanResult::Partial);
    assert_eq!([scan("\r\n"), scan("\r\nGET / HTTP/1.1\r\n")], [ScanResult::EmptyLine; 2]);
}

/// The endpoint's parser may only know the existing versions.
#[test]
fn later_http_1_versions_are_handled_as_http_1_1() {
    for (version, later_version) in [("1.1", None), ("1.2", Some(13)), ("1.9", Some(13))] {
        let text = format!("GET / HTTP/{version}\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n");
        let head = RequestHead { len: text.len(), body: BodyFraming::Chunked, upgrade: false, later_version };
        assert_eq!(scan(&text), ScanResult::Request(head));
    }
}

#[test]
fn ambiguous_heads_are_refused() {
    let with = |fields: &str| expect_rejection(&format!("POST / HTTP/1.1\r\nHost: a\r\n{fields}\r\n\r\n"));
    for fields in [
        "Content-Length: 5\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked\r\nContent-Length: 0",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked",
        "Transfer-Encoding: chunked, identity",
        "Transfer-Encoding: xchunked",
        "Transfer-Encoding: \u{b}chunked",
        "Transfer-Encoding : chunked",
        "Transfer-Encoding\t: chunked",
        " Transfer-Encoding: chunked",
        "X: y\r\n folded",
        "X: y\r\n\tfolded",
        "Content-Length: 5\r\nContent-Length: 6",
        "Content-Length: 5\r\nContent-Length: 5",
        "Content-Length: 5, 5",
        "Content-Length: +5",
        "Content-Length: -1",
        "Content-Length: 0x5",
        "Content-Length: ",
        "Content-Length: 99999999999999999999",
        "Host: b",
        "X-A: b\0",
        "X-A: b\rContent-Length: 1",
        "X-A: b\nContent-Length: 1",
        "no colon",
        ": no name",
        "a(b): c",
    ] {
        assert_eq!(with(fields).0, 400, "{fields:?}");
    }
    for line in [
        "GET / HTTP/1.1\nHost: a\r\n",
        "GET  / HTTP/1.1\r\n",
        "GET / HTTP/1.1 \r\n",
        "GET /\x7f HTTP/1.1\r\n",
        "GET / HTTP/1.10\r\n",
        "GET / HTTP/1.\r\n",
        "GET / HTTP/0.9\r\n",
        "GET / HTTP/2.0\r\n",
        "GET /\r\n",
        "\nGET / HTTP/1.1\r\n",
        " \r\nGET / HTTP/1.1\r\n",
        "G(T / HTTP/1.1\r\n",
        "GET / HTTP/1.1\r\n\r\n",
        "GET / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n",
    ] {
        assert_eq!(expect_rejection(line).0, 400, "{line:?}");
    }
}

#[test]
fn heads_have_limits() {
    let long = "a".repeat(MAX_LINE_BYTES);
    assert_eq!(expect_rejection(&format!("GET /{long} HTTP/1.1\r\n")).0, 414);
    assert_eq!(expect_rejection(&format!("GET /{long}")).0, 414, "before the line is complete");
    let fields = "X: y\r\n".repeat(MAX_FIELDS + 1);
    assert_eq!(expect_rejection(&format!("GET / HTTP/1.1\r\nHost: a\r\n{fields}\r\n")).0, 431);
    let long = "a".repeat(MAX_HEAD_BYTES);
    assert_eq!(expect_rejection(&format!("GET / HTTP/1.1\r\nX: {long}\r\n\r\n")).0, 431);
    assert_eq!(
        expect_rejection(&format!("GET / HTTP/1.1\r\nX: {long}")).0,
        431,
        "before the line is complete"
    );
}

/// Pieces that form heads and near misses.
fn pieces() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop::sample::select(vec![
        "GET / HTTP/1.1\r\n",
        "POST /a HTTP/1.0\r\n",
        "GET / HTTP/1.0\n",
        "X: y\n",
        "PRI * HTTP/2.0\r\n",
        "Host: a\r\n",
        "Content-Length: 3\r\n",
        "Transfer-Encoding: chunked\r\n",
        "X: y\r\n",
        "\r\n",
        "\n",
        " ",
        ":",
        "a",
        "\r",
        "\0",
    ]);
    prop::collection::vec(piece, 0..10).prop_map(|pieces| pieces.concat().into_bytes())
}

proptest! {
    #[test]
    fn the_result_does_not_depend_on_packet_boundaries(bytes in pieces(), cuts in prop::collection::vec(0_usize..80, 0..6)) {
        let whole = HeadScanner::default().scan(&bytes);
        let mut cuts: Vec<usize> = cuts.into_iter().map(|cut| cut.min(bytes.len())).collect();
        cuts.push(bytes.len());
        cuts.sort_unstable();
        let mut scanner = HeadScanner::default();
        let first = cuts.iter().map(|cut| scanner.scan(&bytes[..*cut])).find(|scan| *scan != ScanResult::Partial);
        prop_assert_eq!(first.unwrap_or(ScanResult::Partial), whole);
    }

    #[test]
    fn httparse_accepts_every_accepted_head(bytes in pieces()) {
        if let ScanResult::Request(head) = HeadScanner::default().scan(&bytes) {
            let mut fields = [httparse::EMPTY_HEADER; MAX_FIELDS];
            let parsed = httparse::Request::new(&mut fields).parse(&bytes).expect("no error");
            prop_assert_eq!(parsed, httparse::Status::Complete(head.len), "both parsers find the same end");
        }
    }
}
