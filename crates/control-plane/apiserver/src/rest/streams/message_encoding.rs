//! How a subprotocol puts bytes into WebSocket messages. The `base64` ones serve clients that handle only text.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::port_forward::SPDY_IN_WEBSOCKET;
use super::socket::PIECE_BYTES;

#[derive(Clone, Copy)]
pub(super) enum MessageEncoding {
    Text,
    Binary,
    /// The channel as a byte, then the data.
    BinaryChannels,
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
            "binary.k8s.io" | SPDY_IN_WEBSOCKET => Self::Binary,
            _ => Self::BinaryChannels,
        }
    }

    pub(super) fn encode(self, bytes: Bytes) -> Message {
        match (self, bytes.split_first()) {
            (Self::Text, _) => {
                Utf8Bytes::try_from(bytes.clone()).map_or(Message::Binary(bytes), Message::Text)
            }
            (Self::Binary | Self::BinaryChannels, _) => Message::Binary(bytes),
            (Self::Base64Channels, Some((channel, data))) => {
                Message::text(format!("{}{}", char::from(channel.wrapping_add(b'0')), STANDARD.encode(data)))
            }
            _ => Message::text(STANDARD.encode(bytes)),
        }
    }

    /// A client's message as binary ones of at most [`PIECE_BYTES`] each. A malformed message gives none.
    pub(super) fn decode(self, message: Bytes) -> impl Iterator<Item = Bytes> {
        let (channel, data) = self.split_channel(message).unwrap_or_default();
        (0..data.len()).step_by(PIECE_BYTES).map(move |start| {
            // A copy, because a slice would keep the whole message in memory while it waits in a queue.
            let piece = &data[start..data.len().min(start + PIECE_BYTES)];
            [channel.as_slice(), piece].concat().into()
        })
    }

    fn split_channel(self, message: Bytes) -> Option<(Option<u8>, Bytes)> {
        let first = *message.first()?;
        Some(match self {
            Self::Text | Self::Binary => (None, message),
            Self::BinaryChannels => (Some(first), message.slice(1..)),
            Self::Base64 => (None, STANDARD.decode(message).ok()?.into()),
            Self::Base64Channels => {
                (Some(first.checked_sub(b'0')?), STANDARD.decode(&message[1..]).ok()?.into())
            }
        })
    }
}
