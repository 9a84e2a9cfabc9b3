//! curl reads what the ingress compresses.

use tokio::process::Command;

use super::test_endpoint::TestEndpoint;
use super::test_ingress::{TestIngress, table};

#[tokio::test]
async fn text_is_compressed_for_clients_that_accept_it() {
    let text = "many words ".repeat(30_000);
    let sized = format!("Content-Length: {}\r\n\r\n{text}", text.len());
    let chunked = format!("Transfer-Encoding: chunked\r\n\r\n{:x}\r\n{text}\r\n0\r\n\r\n", text.len());
    for (kind, rest, accepted, expected) in [
        ("text/html; charset=utf-8", &sized, "br, GZIP;q=0.5", true),
        ("application/json", &chunked, "gzip", true),
        ("text/html", &sized, "gzip;q=0.0", false),
        ("image/png", &sized, "gzip", false),
        ("text/html\r\nCache-Control: no-transform", &sized, "gzip", false),
    ] {
        let endpoint =
            TestEndpoint::Responds(format!("HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\n{rest}").leak())
                .run()
                .await;
        let mut table = table(&[("", &[endpoint.address])]);
        table.compresses = true;
        let ingress = TestIngress::start(table);
        for version in ["--http1.1", "--http2-prior-knowledge"] {
            let field = format!("Accept-Encoding: {accepted}");
            let url = ingress.http.to_string();
            let output = Command::new("curl")
                .args(["-si", "--noproxy", "*", "--compressed", version, "-H", &field, &url])
                .output()
                .await
                .expect("curl runs");
            let (head, body) =
                str::from_utf8(&output.stdout).expect("text").split_once("\r\n\r\n").expect("a head");
            assert!(output.status.success() && body == text, "{head}");
            assert_eq!(head.to_ascii_lowercase().contains("content-encoding: gzip"), expected, "{head}");
        }
    }
}
