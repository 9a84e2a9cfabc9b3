//! Whose `X-Forwarded-*` fields and PROXY headers the ingress believes.

use std::net::SocketAddr;

use ppp::v2::{Builder, Command, Protocol, Type, Version};
use tokio::io::AsyncWriteExt as _;
use xebec_ingress_routes::IngressTable;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

const TRUSTED: &str = "127.0.0.1, 10.1.0.0/16";
const TEXT_HEADER: &[u8] = b"PROXY TCP4 192.0.2.7 10.0.0.1 1234 80\r\n";

fn trusting(networks: &str, endpoint: SocketAddr) -> IngressTable {
    let mut table = table(&[("a.com", &[endpoint])]);
    table.trusted_proxies = networks.parse().expect("networks");
    table
}

fn request(forwarded_for: &str) -> String {
    format!(
        "GET / HTTP/1.1\r\nHost: a.com\r\nX-Forwarded-For: {forwarded_for}\r\nX-Forwarded-Proto: https\r\n\r\n"
    )
}

fn binary_header(command: Command) -> Vec<u8> {
    let addresses = (SocketAddr::from(([192, 0, 2, 8], 1234)), SocketAddr::from(([10, 0, 0, 1], 80)));
    let builder = Builder::with_addresses(Version::Two | command, Protocol::Stream, addresses);
    builder.write_tlv(Type::NoOp, &[0; 300]).and_then(Builder::build).expect("a header")
}

/// The client and the scheme in an echoed request.
fn client_and_scheme(echo: &str) -> String {
    let values = |name| echo.lines().filter_map(|line| line.strip_prefix(name)).collect::<String>();
    assert_eq!(values("x-real-ip: "), values("x-forwarded-for: "));
    format!("{} {}", values("x-real-ip: "), values("x-forwarded-proto: "))
}

#[tokio::test]
async fn the_client_is_the_last_hop_that_is_not_trusted() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(trusting(TRUSTED, endpoint.address));
    let cases: [(&[u8], &str, &str); 10] = [
        (b"", "192.0.2.1", "192.0.2.1 https"),
        (b"", "192.0.2.9, 192.0.2.1:55, 10.1.0.1", "192.0.2.1 https"),
        (b"", "192.0.2.9\r\nX-Forwarded-For: 2001:db8::1", "2001:db8::1 https"),
        (b"", "192.0.2.9, unknown", "127.0.0.1 https"),
        (TEXT_HEADER, "192.0.2.9", "192.0.2.7 http"),
        (b"PROXY TCP6 2001:db8::7 ::1 1234 80\r\n", "192.0.2.9", "2001:db8::7 http"),
        (b"PROXY TCP4 10.1.0.1 10.0.0.1 1234 80\r\n", "192.0.2.1", "192.0.2.1 https"),
        (b"PROXY UNKNOWN\r\n", "192.0.2.9", "127.0.0.1 http"),
        (&binary_header(Command::Proxy), "192.0.2.9", "192.0.2.8 http"),
        (&binary_header(Command::Local), "192.0.2.9", "127.0.0.1 http"),
    ];
    for (header, forwarded_for, expected) in cases {
        let mut client = ingress.connect().await;
        client.0.write_all(&[header, request(forwarded_for).as_bytes()].concat()).await.expect("sent");
        assert_eq!(client_and_scheme(&client.response().await.body), expected, "{header:?} {forwarded_for}");
    }
}

#[tokio::test]
async fn a_peer_that_is_no_longer_trusted_names_no_client() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let mut ingress = TestIngress::start(trusting(TRUSTED, endpoint.address));
    let mut client = ingress.connect().await;
    for (networks, expected) in [(TRUSTED, "192.0.2.1 https"), ("10.1.0.0/16", "127.0.0.1 http")] {
        ingress.server.set_table(trusting(networks, endpoint.address), |_| None);
        client.send(&request("192.0.2.1")).await;
        assert_eq!(client_and_scheme(&client.response().await.body), expected);
    }
    for header in [TEXT_HEADER, &binary_header(Command::Proxy)] {
        let mut client = ingress.connect().await;
        client.0.write_all(&[header, request("192.0.2.1").as_bytes()].concat()).await.expect("sent");
        assert_eq!(client.response().await.status, 400);
    }
}

#[tokio::test]
async fn a_malformed_header_closes_the_connection() {
    let endpoint = TestEndpoint::Echo("a").run().await;
    let ingress = TestIngress::start(trusting(TRUSTED, endpoint.address));
    let too_long = format!("PROXY UNKNOWN {}\r\n", "a".repeat(200));
    for header in ["PROXY TCP4 a b 1 2\r\n", &too_long, "\r\n\r\n\0\r\nQUIT\n\x21\x11\0\0"] {
        assert_eq!(ingress.raw(&format!("{header}{}", request("192.0.2.1"))).await, "", "{header:?}");
    }
}
