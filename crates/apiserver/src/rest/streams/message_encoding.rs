//! How a subprotocol puts bytes into WebSocket messages. The `base64` ones serve clients that handle only text.

use axum::extract::ws::Message;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use super::channels;

#[derive(Clone, Copy)]
pub(super) enum MessageEncoding {
    Binary,
    /// The whole message in base64.
    Base64,
    /// The channel as a character from `0` on, then the data in base64.
    Base64Channels,
}

impl MessageEncoding {
    pub(super) fn from_protocol(protocol: &str) -> Self {
        match protocol {
            "base64.binary.k8s.io" => Self::Base64,
            "base64.channel.k8s.io" | "v4.base64.channel.k8s.io" => Self::Base64Channels,
            _ => Self::Binary,
        }
    }

    pub(super) fn encode(self, bytes: Bytes) -> Message {
        match (self, bytes.split_first()) {
            (Self::Binary, _) => Message::Binary(bytes),
            (Self::Base64Channels, Some((channel, data))) => {
                Message::text(format!("{}{}", char::from(channel.wrapping_add(b'0')), STANDARD.encode(data)))
            }
            _ => Message::text(STANDARD.encode(bytes)),
        }
    }

    /// `None` for a control message or a malformed one.
    pub(super) fn decode(self, message: Message) -> Option<Bytes> {
        let bytes = matches!(message, Message::Binary(_) | Message::Text(_)).then(|| message.into_data())?;
        match self {
            Self::Binary => Some(bytes),
            Self::Base64 => STANDARD.decode(bytes).ok().map(Bytes::from),
            Self::Base64Channels => {
                let (channel, data) = bytes.split_first()?;
                Some(channels::message(channel.checked_sub(b'0')?, &STANDARD.decode(data).ok()?))
            }
        }
    }
}
