//! The messages of `channel.k8s.io` and its later versions.
//!
//! The first byte of a message is its channel. Version 5 adds a message that closes a channel;
//! without it a command never sees the end of its input.

use bytes::{Bytes, BytesMut};
use xebec_json::{Value, json};
use xebec_model::{Status, status};
use xebec_rpc::v1::TerminalSize;

use super::socket::StreamProtocols;

pub(super) const STDIN: u8 = 0;
pub(super) const STDOUT: u8 = 1;
pub(super) const STDERR: u8 = 2;
const ERROR: u8 = 3;
pub(super) const RESIZE: u8 = 4;
/// The close channel of version 5. The next byte is the channel that ends.
pub(super) const CLOSE: u8 = 255;

/// The subprotocols for exec and attach.
pub(super) const PROTOCOLS: StreamProtocols = StreamProtocols {
    websocket: &[
        "v5.channel.k8s.io",
        "v4.channel.k8s.io",
        "v4.base64.channel.k8s.io",
        "channel.k8s.io",
        "base64.channel.k8s.io",
    ],
    spdy: &["v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io"],
};

/// The version of one of the [`PROTOCOLS`].
#[derive(Clone, Copy)]
pub(super) struct ChannelVersion(u8);

impl ChannelVersion {
    pub(super) fn from_protocol(protocol: &str) -> Self {
        match protocol.as_bytes() {
            [b'v', digit @ b'2'..=b'9', ..] => Self(digit - b'0'),
            _ => Self(1),
        }
    }

    /// Whether a SPDY client opens a stream for the size of its terminal.
    pub(super) fn has_resize_stream(self) -> bool {
        self.0 >= 3
    }

    /// The final message. Before version 4 it is the text of a failure, and success has none.
    pub(super) fn outcome(self, status: &Status) -> Option<Bytes> {
        if self.0 >= 4 {
            return Some(message(ERROR, status.json().to_string().as_bytes()));
        }
        status::MESSAGE.find(status).map(|text| message(ERROR, text.as_bytes()))
    }
}

/// A message of the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ClientInput {
    /// Data for stdin.
    Stdin(Bytes),
    /// The end of stdin.
    StdinClosed,
    /// The size of the terminal.
    Resize(TerminalSize),
}

/// Decodes a message. `None` for a message without a meaning here.
pub(super) fn decode(mut message: Bytes) -> Option<ClientInput> {
    if message.is_empty() {
        return None;
    }
    let body = message.split_off(1);
    match message[0] {
        STDIN => Some(ClientInput::Stdin(body)),
        CLOSE if body.first() == Some(&STDIN) => Some(ClientInput::StdinClosed),
        RESIZE => last_terminal_size(&body).map(ClientInput::Resize),
        _ => None,
    }
}

/// Reads sizes as Go's decoder does: one value after the other, with keys in any case, and zero for a missing one.
fn last_terminal_size(json: &[u8]) -> Option<TerminalSize> {
    let size =
        serde_json::Deserializer::from_slice(json).into_iter::<Value>().map_while(Result::ok).last()?;
    let number = |name: &str| match size.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)) {
        Some((_, value)) => u32::try_from(value.as_u64()?).ok(),
        None => Some(0),
    };
    Some(TerminalSize { columns: number("width")?, rows: number("height")? })
}

/// The first message, which tells the client that the streams are open.
pub(super) fn opened(stdout: bool, stderr: bool) -> Bytes {
    let channel = match (stdout, stderr) {
        (true, _) => STDOUT,
        (false, true) => STDERR,
        (false, false) => ERROR,
    };
    message(channel, &[])
}

/// The `Status` for an exit code.
pub(super) fn exit_status(code: Option<i32>) -> Status {
    let status = match code {
        None | Some(0) => json!({"metadata": {}, "status": "Success"}),
        Some(code) => json!({
            "metadata": {},
            "status": "Failure",
            "reason": "NonZeroExitCode",
            "message": format!("command terminated with non-zero exit code: exit status {code}"),
            "details": {"causes": [{"reason": "ExitCode", "message": code.to_string()}]},
        }),
    };
    status.into()
}

/// A message on a channel.
pub(super) fn message(channel: u8, bytes: &[u8]) -> Bytes {
    let mut message = BytesMut::with_capacity(bytes.len() + 1);
    message.extend_from_slice(&[channel]);
    message.extend_from_slice(bytes);
    message.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn client_messages_are_decoded() {
        let parse = |bytes: &'static [u8]| decode(Bytes::from_static(bytes));
        assert_eq!(parse(b"\0ls\n"), Some(ClientInput::Stdin("ls\n".into())));
        assert_eq!(parse(b"\0"), Some(ClientInput::Stdin(Bytes::new())));
        assert_eq!(parse(b"\xff\0"), Some(ClientInput::StdinClosed));
        let size = TerminalSize { columns: 80, rows: 24 };
        assert_eq!(parse(b"\x04{\"Width\":80,\"Height\":24}"), Some(ClientInput::Resize(size)));
        for ignored in
            [&b""[..], b"\xff", b"\xff\x01", b"\x04{", b"\x04{\"Width\":-1,\"Height\":2}", b"\x01x"]
        {
            assert_eq!(parse(ignored), None, "{ignored:?}");
        }
    }

    #[test]
    fn exit_status_matches_kubernetes() {
        assert_eq!(ChannelVersion::from_protocol("channel.k8s.io").outcome(&exit_status(Some(0))), None);
        let ended = |code| ChannelVersion(4).outcome(&exit_status(code)).expect("a status");
        let text = |message: Bytes| String::from_utf8(message.to_vec()).expect("text");
        assert_eq!(text(ended(Some(0))), "\u{3}{\"metadata\":{},\"status\":\"Success\"}");
        assert_eq!(text(ended(None)), text(ended(Some(0))));
        let status = xebec_json::parse(&ended(Some(3))[1..]).expect("JSON");
        assert_eq!(status["details"]["causes"][0], json!({"reason": "ExitCode", "message": "3"}));
        assert_eq!((&status["status"], &status["reason"]), (&json!("Failure"), &json!("NonZeroExitCode")));
        assert_eq!([opened(true, true)[0], opened(false, true)[0], opened(false, false)[0]], [1, 2, 3]);
    }

    proptest! {
        #[test]
        fn decoding_arbitrary_bytes_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
            let is_stdin = bytes.first() == Some(&STDIN);
            let rest = Bytes::copy_from_slice(bytes.get(1..).unwrap_or_default());
            let found = decode(Bytes::from(bytes));
            prop_assert_eq!(is_stdin, found == Some(ClientInput::Stdin(rest)));
        }
    }

    #[test]
    fn sizes_are_read_as_go_reads_them() {
        let size = |json: &str| last_terminal_size(json.as_bytes()).map(|size| [size.columns, size.rows]);
        assert_eq!(size(r#"{"width":80,"HEIGHT":24}"#), Some([80, 24]));
        assert_eq!(size("{\"Width\":1,\"Height\":1}\n{\"Width\":2}\n"), Some([2, 0]));
        assert_eq!(size(r#"{"Width":"80","Height":24}"#), None);
    }
}
