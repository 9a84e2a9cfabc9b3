//! Pod streams over SPDY and over the older WebSocket protocols. The test spells out the bytes itself.

use std::sync::atomic::Ordering;

use futures::SinkExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;

use super::streams::{EXEC, connect, open, rest};
use super::*;

const POD: &str = "/api/v1/namespaces/default/pods/web";
const EXIT_MESSAGE: &str = "command terminated with non-zero exit code: exit status 3";

/// Sends messages, and returns all that arrive before the close frame.
async fn exchange(path: &str, protocol: &str, input: Vec<Message>) -> Vec<Message> {
    let mut socket = open(&rest().await, path, protocol).await;
    for message in input {
        socket.send(message).await.expect("sent");
    }
    let messages = socket.map(|message| message.expect("a message"));
    messages.take_while(|message| std::future::ready(!message.is_close())).collect().await
}

/// The port of a server that answers one `ping` with `pong`.
async fn pong_server() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a connection");
        assert_eq!(&stream.read_u32().await.expect("data").to_be_bytes(), b"ping");
        stream.write_all(b"pong").await.expect("sent");
    });
    port
}

#[tokio::test]
async fn early_websocket_protocols_report_failures_as_text() {
    // The test's agent ends the command at a resize.
    let input = vec![Message::binary("\0text"), Message::binary("\x04{\"Width\":1,\"Height\":1}")];
    let expected = ["\x01".to_owned(), "\x01text".to_owned(), format!("\x03{EXIT_MESSAGE}")];
    assert_eq!(exchange(EXEC, "channel.k8s.io", input).await, expected.map(Message::binary));
    for (protocol, outcome) in [("base64.channel.k8s.io", "3Y29tbWFu"), ("v4.base64.channel.k8s.io", "3eyJ")]
    {
        let input = ["0dGV4dA==", "0?", "4eyJXaWR0aCI6MSwiSGVpZ2h0IjoxfQ=="].map(Message::text);
        let output = exchange(EXEC, protocol, input.into()).await;
        assert_eq!(output[..2], ["1", "1dGV4dA=="].map(Message::text));
        assert!(output[2].to_string().starts_with(outcome), "{output:?}");
    }
}

/// Skips to the close frame.
async fn close_code(mut socket: WebSocketStream<TcpStream>) -> u16 {
    loop {
        if let Message::Close(frame) = socket.next().await.expect("a close frame").expect("a message") {
            return frame.map_or(1005, |frame| frame.code.into());
        }
    }
}

#[tokio::test]
async fn all_input_has_arrived_when_a_close_is_answered() {
    for bytes in [5, 5 << 20] {
        let (api, agent) = crate::tests::streams::cluster().await;
        let rest = RestFixture { router: router(api.0.clone()), api };
        let mut socket = open(&rest, EXEC, "v4.channel.k8s.io").await;
        socket.feed(Message::binary(vec![0; 1 + bytes])).await.expect("sent");
        socket.close(None).await.expect("sent");
        assert_eq!(close_code(socket).await, 1005);
        assert_eq!(agent.stdin_bytes.load(Ordering::SeqCst), bytes);
    }
}

#[tokio::test]
async fn a_message_above_32_mib_is_refused_with_its_close_code() {
    let mut socket = open(&rest().await, EXEC, "v4.channel.k8s.io").await;
    socket.send(Message::binary(vec![0; (32 << 20) + 1])).await.expect("sent");
    assert_eq!(close_code(socket).await, 1009);
}

#[tokio::test]
async fn a_large_message_counts_against_the_share_of_its_sender() {
    let rest = rest().await;
    let admin = crate::User { name: "admin".into(), ..Default::default() };
    let mut held = rest.api.0.open_requests().begin_buffer(&admin);
    held.try_resize(rest.api.0.settings().max_unread_bytes / 4).expect("within the share");
    let mut socket = open(&rest, EXEC, "v4.channel.k8s.io").await;
    socket.send(Message::binary(vec![0; 1 << 20])).await.expect("sent");
    assert_eq!(close_code(socket).await, 1013);
}

#[tokio::test]
async fn a_port_gets_the_data_that_precede_a_close() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let path = format!("{POD}/portforward?ports={}", listener.local_addr().expect("bound").port());
    let rest = rest().await;
    let mut socket = open(&rest, &path, "v4.channel.k8s.io").await;
    socket.feed(Message::binary("\0last")).await.expect("sent");
    socket.close(None).await.expect("sent");
    let (mut stream, _) = listener.accept().await.expect("a connection");
    assert_eq!(&stream.read_u32().await.expect("data").to_be_bytes(), b"last");
}

#[tokio::test]
async fn a_watch_sends_a_text_message_for_each_event() {
    let rest = rest().await;
    let path = "/api/v1/namespaces/default/configmaps";
    let create =
        async |name: &str| rest.send("POST", path, &xebec_json::json!({"metadata": {"name": name}})).await;
    create("a").await;
    create("b").await;
    // The protocol of Headlamp, which expects no base64.
    let mut socket = open(&rest, &format!("{path}?watch=1"), "base64.binary.k8s.io").await;
    create("c").await;
    for name in ["a", "b", "c"] {
        let Some(Ok(Message::Text(text))) = socket.next().await else { panic!("no text for {name}") };
        let event: Value = serde_json::from_str(&text).expect("one event");
        assert_eq!([&event["type"], &event["object"]["metadata"]["name"]], ["ADDED", name]);
    }
    socket.close(None).await.expect("sent");
    assert_eq!(close_code(socket).await, 1005);
}

#[tokio::test]
async fn logs_arrive_over_a_websocket() {
    let path = format!("{POD}/log?container=a&follow=true");
    for (protocol, expected) in [
        ("binary.k8s.io", ["", "a line\n"].map(Message::binary)),
        ("base64.binary.k8s.io", ["", "YSBsaW5lCg=="].map(Message::text)),
    ] {
        let messages = open(&rest().await, &path, protocol).await.map(|message| message.expect("a message"));
        assert_eq!(messages.take(2).collect::<Vec<_>>().await, expected);
    }
}

#[tokio::test]
async fn each_forwarded_port_has_two_channels() {
    let port = pong_server().await;
    let path = format!("{POD}/portforward?ports=81,{port}");
    let output = exchange(&path, "v4.channel.k8s.io", vec![Message::binary("\x02ping")]).await;
    let mut output: Vec<Vec<u8>> = output.into_iter().map(|message| message.into_data().into()).collect();
    let [low, high] = port.to_le_bytes();
    assert_eq!(output[..4], [[0, 81, 0], [1, 81, 0], [2, low, high], [3, low, high]]);
    output[4..].sort();
    assert!(output[4].starts_with(b"\x01error forwarding port 81 to pod web"), "{output:?}");
    assert_eq!(output[5], b"\x02pong");
}

struct SpdyClient(TcpStream);

impl SpdyClient {
    async fn upgrade(path: &str, protocol: &str) -> Self {
        let mut stream = connect(&rest().await).await;
        let request = format!(
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\
             X-Stream-Protocol-Version: v9.unknown\r\nX-Stream-Protocol-Version: {protocol}\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).await.expect("sent");
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(stream.read_u8().await.expect("a response").into());
        }
        assert!(
            head.starts_with("HTTP/1.1 101") && head.contains(&format!("version: {protocol}\r\n")),
            "{head}"
        );
        Self(stream)
    }

    /// Opens a stream and waits for the reply. The first stream is 1.
    async fn open(&mut self, stream: u32, headers: &[[&str; 2]]) {
        let mut block = (headers.len() as u32).to_be_bytes().to_vec();
        for text in headers.as_flattened() {
            block.extend((text.len() as u32).to_be_bytes().into_iter().chain(text.bytes()));
        }
        let zlib_header: &[u8] = if stream == 1 { b"\x78\xf9\xe3\xc6\xa7\xc2" } else { b"" };
        let stored_block = [0, block.len() as u8, 0, !(block.len() as u8), 0xff];
        self.send(
            0x8003_0001,
            false,
            &[&stream.to_be_bytes()[..], &[0; 6], zlib_header, &stored_block, &block].concat(),
        )
        .await;
        assert_eq!(self.receive().await.0, 0x8003_0002);
    }

    async fn send(&mut self, first_word: u32, fin: bool, body: &[u8]) {
        let second_word = u32::from(fin) << 24 | body.len() as u32;
        let frame = [&first_word.to_be_bytes()[..], &second_word.to_be_bytes(), body].concat();
        self.0.write_all(&frame).await.expect("sent");
    }

    /// The first word of the next frame, whether it ends its stream, and its body.
    async fn receive(&mut self) -> (u32, bool, String) {
        let head = self.0.read_u64().await.expect("a frame");
        let mut body = vec![0; head as usize & 0xff_ffff];
        self.0.read_exact(&mut body).await.expect("a body");
        ((head >> 32) as u32, head >> 24 & 1 == 1, String::from_utf8_lossy(&body).into_owned())
    }
}

#[tokio::test]
async fn commands_run_over_spdy() {
    for (protocol, streams, start) in [("v4.channel.k8s.io", 4, "{"), ("v2.channel.k8s.io", 3, "command")] {
        let mut client = SpdyClient::upgrade(&format!("{EXEC}&tty=true"), protocol).await;
        client.open(1, &[["streamtype", "error"]]).await;
        client.open(3, &[["streamtype", "stdin"]]).await;
        // The command ends before the client has a stream for its output.
        client.send(3, true, b"text").await;
        client.open(5, &[["streamtype", "stdout"]]).await;
        if streams == 4 {
            client.open(7, &[["streamtype", "resize"]]).await;
        }
        assert_eq!(client.receive().await, (5, false, "text".into()));
        let (stream, _, outcome) = client.receive().await;
        assert!(stream == 1 && outcome.starts_with(start) && outcome.contains(EXIT_MESSAGE), "{outcome}");
        for _ in 0..streams {
            assert!(client.receive().await.1, "each stream ends");
        }
        client.0.read_u8().await.expect_err("the connection ends");
    }
}

#[tokio::test]
async fn ports_are_forwarded_over_spdy() {
    let port = pong_server().await.to_string();
    let mut client = SpdyClient::upgrade(&format!("{POD}/portforward"), "portforward.k8s.io").await;
    for (stream, stream_type) in [(1, "error"), (3, "data")] {
        client.open(stream, &[["streamtype", stream_type], ["port", &port], ["requestid", "0"]]).await;
    }
    client.send(3, false, b"ping").await;
    assert_eq!(client.receive().await, (3, false, "pong".into()));
    assert_eq!(client.receive().await, (1, true, String::new()));
}
