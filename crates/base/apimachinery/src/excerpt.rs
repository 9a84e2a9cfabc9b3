//! Keeps messages short, however much they quote.

const ELLIPSIS: char = '…';
/// How many names [`list_names`] shows.
const LISTED_NAMES: usize = 5;

/// The text, without its middle if it has more than `max_bytes`. The start of a message names the subject, and its end
/// has the fix.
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

/// The first names, and the number of the others: `a, b, c, d, e, and 2 more`.
#[must_use]
pub fn list_names(names: &[String]) -> String {
    match names.split_at_checked(LISTED_NAMES) {
        Some((listed, more @ [_, ..])) => format!("{}, and {} more", listed.join(", "), more.len()),
        _ => names.join(", "),
    }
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

    #[test]
    fn names_past_the_fifth_are_counted() {
        let names = ["a", "b", "c", "d", "e", "f"].map(String::from);
        assert_eq!(list_names(&names[..1]), "a");
        assert_eq!(list_names(&names[..5]), "a, b, c, d, e");
        assert_eq!(list_names(&names), "a, b, c, d, e, and 1 more");
    }
}
