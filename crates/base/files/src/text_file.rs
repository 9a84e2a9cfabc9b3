//! Decodes text files as editors save them: in UTF-8, or in UTF-16 with a byte-order mark (PowerShell), and
//! with any line ending.
//!
//! All code that reads a user's file uses [`decode`]. Only a byte-order mark selects another encoding than UTF-8.
//! Invalid bytes are refused, since a guess or a replacement would change the user's data unnoticed.

use std::borrow::Cow;
use std::io;

use encoding_rs::{DecoderResult, UTF_8};

/// Why a file is not a text file. Lines start at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextFileError {
    /// The file has another encoding, or is not a text file.
    #[error(
        "line {line} is not UTF-8 (byte 0x{byte:02x}): save the file as UTF-8, or convert it, as in \
         `iconv -f WINDOWS-1252 -t UTF-8 FILE`"
    )]
    NotUtf8 {
        /// The line of the byte.
        line: usize,
        /// The first invalid byte.
        byte: u8,
    },
    /// The file has the byte-order mark of UTF-16, but is truncated or damaged.
    #[error("line {line} is damaged UTF-16: save the file as UTF-8")]
    DamagedUtf16 {
        /// The line of the damage.
        line: usize,
    },
    /// The text has the character U+0000.
    #[error(
        "line {line} has a zero byte, as in UTF-32 or in UTF-16 without a byte-order mark: save the file as UTF-8"
    )]
    ZeroByte {
        /// The line of the first one.
        line: usize,
    },
}

/// The end-of-file mark of DOS editors.
const END_OF_FILE: char = '\u{1a}';

/// Decodes a text file. Removes the byte-order mark and end-of-file marks, and ends every line with a line feed.
///
/// # Errors
/// [`TextFileError`] as an `InvalidData` error, so that it combines with read errors.
pub fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let mut text =
        decode_characters(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    text.truncate(text.trim_end_matches(END_OF_FILE).len());
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// Converts a file with certificates or keys to UTF-8 without a byte-order mark, and keeps its line endings.
///
/// An invalid byte is replaced. That is harmless in the comments between blocks, where tools write names in any
/// encoding, and the PEM parser refuses it within a block.
#[must_use]
pub fn to_utf8(bytes: &[u8]) -> Vec<u8> {
    let (text, ..) = UTF_8.decode(bytes);
    text.into_owned().into_bytes()
}

fn decode_characters(bytes: &[u8]) -> Result<String, TextFileError> {
    // This decoder removes a byte-order mark, and switches to its encoding.
    let mut decoder = UTF_8.new_decoder();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text =
        String::with_capacity(capacity.expect("a file in memory is far smaller than the address space"));
    let (result, read) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    let line_at = |offset: usize| text[..offset].matches('\n').count() + 1;
    // ASCII in UTF-16 without a mark is valid UTF-8, with a zero beside each letter that no editor shows.
    if let Some(offset) = text.find('\0') {
        return Err(TextFileError::ZeroByte { line: line_at(offset) });
    }
    match result {
        DecoderResult::InputEmpty => Ok(text),
        DecoderResult::Malformed(length, read_beyond) if decoder.encoding() == UTF_8 => {
            let byte = bytes[read - usize::from(length + read_beyond)];
            Err(TextFileError::NotUtf8 { line: line_at(text.len()), byte })
        }
        DecoderResult::Malformed(..) => Err(TextFileError::DamagedUtf16 { line: line_at(text.len()) }),
        DecoderResult::OutputFull => unreachable!("the text has the capacity for the worst case"),
    }
}

/// Describes a typographic character in a line that cannot be parsed, and names the character to use
/// instead.
#[must_use]
pub fn explain_stray_character(line: &str) -> Option<String> {
    let (stray, name, replacement) = line
        .chars()
        .find_map(|letter| stray_character(letter).map(|(name, replacement)| (letter, name, replacement)))?;
    let glyph: Cow<'_, str> = if replacement == "a space" { "".into() } else { format!("{stray} ").into() };
    Some(format!("it has a {name} {glyph}(U+{:04X}): write {replacement}", u32::from(stray)))
}

/// Names the likely cause of a YAML syntax error in this line, which starts at 1: a typographic character or a tab.
#[must_use]
pub fn explain_yaml_error(text: &str, line: usize) -> Option<String> {
    // A parser may report an error only after it has started the next line.
    let mut near = text.lines().skip(line.saturating_sub(2)).take(2);
    near.clone().find_map(explain_stray_character).or_else(|| {
        let is_tab_indented = |line: &str| line.trim_start_matches(' ').starts_with('\t');
        near.any(is_tab_indented).then(|| "indent with spaces, not tabs".to_owned())
    })
}

/// The description of a typographic character, and its replacement.
fn stray_character(letter: char) -> Option<(&'static str, &'static str)> {
    Some(match letter {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("non-breaking space", "a space"),
        '\u{2000}'..='\u{2006}' | '\u{2008}'..='\u{200b}' | '\u{3000}' | '\u{feff}' => {
            ("special space", "a space")
        }
        '“' | '”' | '„' | '‟' | '«' | '»' => ("typographic quote", "\""),
        '‘' | '’' | '‚' | '‛' => ("typographic quote", "'"),
        _ => return None,
    })
}

/// Whether the text contains a space character that parsers do not treat as one.
#[must_use]
pub fn has_stray_space(text: &str) -> bool {
    !text.is_ascii()
        && text
            .chars()
            .any(|letter| stray_character(letter).is_some_and(|(_, replacement)| replacement == "a space"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name: größer 🎉\nend\n";

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn all_encodings_decode_to_the_same_text() {
        let marked = format!("\u{feff}{TEXT}");
        for (form, bytes) in [
            ("UTF-8", TEXT.as_bytes().to_vec()),
            ("a byte-order mark", marked.as_bytes().to_vec()),
            ("UTF-16LE", utf16(&marked, u16::to_le_bytes)),
            ("UTF-16BE", utf16(&marked, u16::to_be_bytes)),
            ("CRLF", TEXT.replace('\n', "\r\n").into_bytes()),
            ("CR", TEXT.replace('\n', "\r").into_bytes()),
            ("end-of-file marks", format!("{TEXT}\u{1a}\u{1a}").into_bytes()),
            ("UTF-16 with CRLF", utf16(&marked.replace('\n', "\r\n"), u16::to_le_bytes)),
        ] {
            assert_eq!(decode(bytes).expect(form), TEXT, "{form}");
        }
        assert_eq!(decode(Vec::new()).expect("an empty file"), "");
        assert_eq!(decode(b"1".to_vec()).expect("one letter"), "1");
    }

    #[test]
    fn errors_name_the_line_and_the_fix() {
        let error = |bytes: &[u8]| decode(bytes.to_vec()).expect_err("an invalid encoding").to_string();
        let convert = "save the file as UTF-8, or convert it, as in `iconv -f WINDOWS-1252 -t UTF-8 FILE`";
        assert_eq!(error(b"a: 1\nb: W\xfcrz\n"), format!("line 2 is not UTF-8 (byte 0xfc): {convert}"));
        for bytes in
            [b"\xef".as_slice(), b"\xef\xbb", b"\xef\xbba", b"\xef\xbb\xbf\xefa", b"\xef\xbf\xbd\xef"]
        {
            assert_eq!(error(bytes), format!("line 1 is not UTF-8 (byte 0xef): {convert}"), "{bytes:x?}");
        }
        assert_eq!(error(b"\xff\xfea\0\n\0b"), "line 2 is damaged UTF-16: save the file as UTF-8");
        assert_eq!(error(b"\xff\xfe\x00\xd8a\0"), "line 1 is damaged UTF-16: save the file as UTF-8");
    }

    #[test]
    fn utf16_without_a_mark_and_utf32_are_refused() {
        for bytes in [
            utf16("a: 1\n", u16::to_le_bytes),
            utf16("a: 1\n", u16::to_be_bytes),
            utf16(TEXT, u16::to_le_bytes),
            utf16(TEXT, u16::to_be_bytes),
            b"\xff\xfe\0\0a\0\0\0".to_vec(),
            b"\0\0\xfe\xff\0\0\0a".to_vec(),
        ] {
            assert_eq!(
                decode(bytes).expect_err("an unsupported encoding").to_string(),
                "line 1 has a zero byte, as in UTF-32 or in UTF-16 without a byte-order mark: save the file as UTF-8"
            );
        }
    }

    #[test]
    fn to_utf8_keeps_the_bytes_of_certificates() {
        let pem = b"-----BEGIN X-----\r\nAA==\r\n-----END X-----\r\n";
        assert_eq!(to_utf8(pem), pem);
        assert_eq!(to_utf8(&[b"\xef\xbb\xbf", pem.as_slice()].concat()), pem);
        let text = std::str::from_utf8(pem).expect("ASCII");
        assert_eq!(to_utf8(&utf16(&format!("\u{feff}{text}"), u16::to_le_bytes)), pem);
        assert!(to_utf8(&[b"friendlyName: M\xfcller\n", pem.as_slice()].concat()).ends_with(pem));
    }

    #[test]
    fn typographic_characters_are_explained() {
        let output = |line| explain_stray_character(line).unwrap_or_default();
        assert_eq!(output("name:\u{a0}web"), "it has a non-breaking space (U+00A0): write a space");
        assert_eq!(output("name = “m1”"), "it has a typographic quote “ (U+201C): write \"");
        assert_eq!(output("name = ‘m1’"), "it has a typographic quote ‘ (U+2018): write '");
        assert_eq!(output("name = \"größer\""), "");
        assert!(has_stray_space("a\u{3000}b") && !has_stray_space("a “b”"));
    }
}
