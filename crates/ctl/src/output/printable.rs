//! Escapes control characters in text from other sources. Event messages, annotations and server messages
//! could contain escape sequences that manipulate the terminal.

use std::borrow::Cow;

/// Escapes all control characters except tabs and newlines: ESC becomes `^[`.
pub(crate) fn printable(text: &str) -> Cow<'_, str> {
    if !text.chars().any(needs_escape) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.chars().map(escape).collect())
}

/// Escapes the text of a table cell and keeps only its first line.
pub(crate) fn printable_cell(text: &str) -> Cow<'_, str> {
    match text.split_once('\n') {
        Some((first, _)) => Cow::Owned(format!("{}...", printable_cell(first.trim_end_matches('\r')))),
        None if text.contains('\t') => Cow::Owned(printable(text).replace('\t', " ")),
        None => printable(text),
    }
}

fn needs_escape(character: char) -> bool {
    character.is_control() && !matches!(character, '\n' | '\t')
}

fn escape(character: char) -> String {
    match character {
        _ if !needs_escape(character) => character.to_string(),
        '\0'..='\u{1f}' | '\u{7f}' => format!("^{}", char::from(character as u8 ^ 0x40)),
        _ => format!("\\u{:04x}", u32::from(character)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_control_characters() {
        assert_eq!(printable("größer\n x"), "größer\n x");
        assert_eq!(printable("\u{1b}[2Ja\tb\r\u{7f}\u{9b}5m"), "^[[2Ja\tb^M^?\\u009b5m");
        assert_eq!(printable_cell("first\r\nsecond"), "first...");
        assert_eq!(printable_cell("\u{1b}[1m\tx"), "^[[1m x");
    }
}
