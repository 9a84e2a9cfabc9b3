//! Escapes what a terminal would not show as it is. Text from other sources could contain commands for the
//! terminal, and invisible characters that reorder or hide the text around them.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::ops::RangeInclusive;

use xebec_json::Value;
use xebec_schema::text_format::yaml;

/// Unicode's format characters, line and paragraph separators, and default ignorable code points. The two
/// selectors that choose between a symbol and its emoji are left out, because ordinary text has them.
const INVISIBLE: [RangeInclusive<char>; 25] = [
    '\u{ad}'..='\u{ad}',
    '\u{34f}'..='\u{34f}',
    '\u{600}'..='\u{605}',
    '\u{61c}'..='\u{61c}',
    '\u{6dd}'..='\u{6dd}',
    '\u{70f}'..='\u{70f}',
    '\u{890}'..='\u{891}',
    '\u{8e2}'..='\u{8e2}',
    '\u{115f}'..='\u{1160}',
    '\u{17b4}'..='\u{17b5}',
    '\u{180b}'..='\u{180f}',
    '\u{200b}'..='\u{200f}',
    '\u{2028}'..='\u{202e}',
    '\u{2060}'..='\u{206f}',
    '\u{3164}'..='\u{3164}',
    '\u{fe00}'..='\u{fe0d}',
    '\u{feff}'..='\u{feff}',
    '\u{ffa0}'..='\u{ffa0}',
    '\u{fff0}'..='\u{fffb}',
    '\u{110bd}'..='\u{110bd}',
    '\u{110cd}'..='\u{110cd}',
    '\u{13430}'..='\u{1343f}',
    '\u{1bca0}'..='\u{1bca3}',
    '\u{1d173}'..='\u{1d17a}',
    '\u{e0000}'..='\u{e0fff}',
];

/// Escapes invisible characters and all control characters except tabs and newlines: ESC becomes `^[`.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.chars().any(needs_escape) {
        return Cow::Borrowed(text);
    }
    let escaped: String = text.chars().map(escape).collect();
    debug_assert!(!escaped.chars().any(needs_escape), "an escape consists of printable characters");
    Cow::Owned(escaped)
}

/// Escapes the text of a table cell and keeps only its first line.
pub fn printable_cell(text: &str) -> Cow<'_, str> {
    match text.split_once('\n') {
        Some((first, _)) => Cow::Owned(format!("{}...", printable_cell(first.trim_end_matches('\r')))),
        None if text.contains('\t') => Cow::Owned(printable(text).replace('\t', " ")),
        None => printable(text),
    }
}

/// Indented JSON with a final newline. It uses JSON's escapes, so a parser reads the same value.
pub fn printable_json(value: &Value) -> String {
    let mut text = String::new();
    for character in format!("{value:#}\n").chars() {
        if !needs_escape(character) {
            text.push(character);
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            // Writing to a String cannot fail.
            let _ = write!(text, "\\u{unit:04x}");
        }
    }
    text
}

/// A YAML document. It uses YAML's escapes, so a parser reads the same value.
pub fn printable_yaml(value: &Value) -> String {
    yaml::to_string_escaping(value, needs_escape)
}

fn needs_escape(character: char) -> bool {
    character.is_control() && !matches!(character, '\n' | '\t')
        || !character.is_ascii() && INVISIBLE.iter().any(|range| range.contains(&character))
}

fn escape(character: char) -> String {
    match character {
        _ if !needs_escape(character) => character.to_string(),
        '\0'..='\u{1f}' | '\u{7f}' => format!("^{}", char::from(character as u8 ^ 0x40)),
        ..='\u{ffff}' => format!("\\u{:04x}", u32::from(character)),
        _ => format!("\\U{:08x}", u32::from(character)),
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

    #[test]
    fn escapes_invisible_characters_and_no_script() {
        assert_eq!(printable("a\u{202e}b\u{2066}c\u{200b}\u{e0041}"), "a\\u202eb\\u2066c\\u200b\\U000e0041");
        let visible = "שלום مرحبا 日本語 e\u{301} 🎉 ⚠\u{fe0f}";
        assert_eq!(printable(visible), visible);
    }

    #[test]
    fn json_escapes_and_keeps_the_value() {
        let value = xebec_json::json!({"a": "x\u{7f}y\u{85}z\u{9b}5m\u{1b}[2J ü 🎉 \u{2028}\u{e0041}"});
        let text = printable_json(&value);
        assert_eq!(
            text,
            "{\n  \"a\": \"x\\u007fy\\u0085z\\u009b5m\\u001b[2J ü 🎉 \\u2028\\udb40\\udc41\"\n}\n"
        );
        assert_eq!(serde_json::from_str::<Value>(&text).expect("valid JSON"), value);
    }
}
