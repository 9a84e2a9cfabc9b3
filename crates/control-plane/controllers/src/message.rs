//! Bounds the messages of events and conditions. They quote errors, and errors quote what users wrote.

/// The longest message.
pub const MAX_MESSAGE_BYTES: usize = 4096;

/// The message, without its middle if it is longer than [`MAX_MESSAGE_BYTES`].
#[must_use]
pub fn shorten(message: &str) -> String {
    xebec_apimachinery::excerpt::shorten(message.to_owned(), MAX_MESSAGE_BYTES)
}
