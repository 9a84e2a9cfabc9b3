//! Shortens messages that quote input. The start names the subject and the end has the fix, so the middle goes.

const ELLIPSIS: char = '…';

/// The text, without its middle if it has more than `max_bytes`.
#[must_use]
pub fn shorten(text: String, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text;
    }
    let room = max_bytes.saturating_sub(ELLIPSIS.len_utf8());
    let start = text.floor_char_boundary(room.div_ceil(2));
    let end = text.ceil_char_boundary(text.len() - room / 2);
    format!("{}{ELLIPSIS}{}", &text[..start], &text[end..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_keeps_its_start_and_end() {
        assert_eq!(shorten("abcdefghi".into(), 9), "abcdefghi");
        assert_eq!(shorten("abcdefghij".into(), 9), "abc…hij");
        assert_eq!(shorten("äöüäöü".into(), 9), "ä…ü");
    }
}
