//! Bounds the messages that quote a user's input, before they reach an event, a status or the log.

/// The limit for a message in a status, a queue or the log.
pub(crate) const MAX_MESSAGE_BYTES: usize = 2048;
/// Stands for the part that is left out.
const ELLIPSIS: &str = "...";

/// Cuts the middle out of a message that is longer than `max_bytes`. Its start names the field, and its end
/// has the cause and the fix.
pub(crate) fn shorten(message: String, max_bytes: usize) -> String {
    if message.len() <= max_bytes {
        return message;
    }
    let room = max_bytes.saturating_sub(ELLIPSIS.len());
    let start = &message[..message.floor_char_boundary(room.div_ceil(2))];
    let end = &message[message.ceil_char_boundary(message.len() - room / 2)..];
    [start, ELLIPSIS, end].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_message_keeps_its_ends_and_frees_the_rest() {
        assert_eq!(shorten("x".repeat(25), 25), "x".repeat(25));
        let short = shorten(format!("path {} is bad.", "ä".repeat(40_000)), 23);
        assert_eq!((short.as_str(), short.capacity()), ("path ää...ä is bad.", 22));
    }
}
