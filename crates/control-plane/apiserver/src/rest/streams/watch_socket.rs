//! A watch over a WebSocket: each chunk of the usual response becomes a message.
//!
//! The response changes last, so such a watch is limited and audited like any other.

use axum::extract::Request;
use axum::response::Response;
use xebec_apimachinery::error::ApiError;
use xebec_shares::SharePermit;

use super::message_encoding::MessageEncoding;
use super::socket::{self, StreamUpgrade};

/// The extension of a watch's response that is to be sent over a WebSocket.
#[derive(Clone)]
pub(in crate::rest) struct WatchSocket(StreamUpgrade);

impl WatchSocket {
    pub(in crate::rest) fn is_requested(request: &Request) -> bool {
        socket::requests(request, socket::WEBSOCKET)
    }

    /// As in Kubernetes, any subprotocol is accepted, and none has an effect. A browser must name one beside its token.
    pub(in crate::rest) fn new(
        request: &Request,
        is_protobuf: bool,
        buffers: SharePermit,
    ) -> Result<Self, ApiError> {
        let encoding = if is_protobuf { MessageEncoding::Binary } else { MessageEncoding::Text };
        StreamUpgrade::websocket(request, socket::first_offered_protocol(request), encoding, buffers)
            .map(Self)
    }

    /// Turns a response with this extension into the upgrade. Returns any other as it is.
    pub(in crate::rest) fn switch_protocols(mut response: Response) -> Response {
        let Some(Self(upgrade)) = response.extensions_mut().remove() else { return response };
        let (head, body) = response.into_parts();
        let mut switched = upgrade.open_for_output(body.into_data_stream());
        switched.headers_mut().extend(head.headers);
        switched
    }
}
