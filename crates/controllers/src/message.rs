//! Bounds the messages of events and conditions. They quote errors, and errors quote what users wrote.

/// The longest message.
pub const MAX_MESSAGE_BYTES: usize = 4096;

/// The start of a message, at most [`MAX_MESSAGE_BYTES`] long.
#[must_use]
pub fn shorten(message: &str) -> String {
    if message.len() <= MAX_MESSAGE_BYTES {
        return message.to_owned();
    }
    format!("{}…", &message[..message.floor_char_boundary(MAX_MESSAGE_BYTES - '…'.len_utf8())])
}
