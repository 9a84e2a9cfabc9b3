//! Decodes text files as editors save them: with a byte-order mark, in UTF-16 (PowerShell), and
//! with any line ending.
//!
//! All code that reads a user's file uses [`decode`]. Code pages such as Windows-1252 cannot be
//! detected reliably, so such files are refused.

use std::borrow::Cow;
use std::io;

/// Why a file is not a text file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextFileError {
    /// The file has another encoding, or is not a text file.
    #[error(
        "line {line} is not UTF-8 (byte 0x{byte:02x}): save the file as UTF-8, or convert it, as in \
         `iconv -f WINDOWS-1252 -t UTF-8 FILE`"
    )]
    NotUtf8 {
        /// The line number, starting at 1.
        line: usize,
        /// The first invalid byte.
        byte: u8,
    },
    /// The UTF-16 is truncated or damaged.
    #[error("the file is damaged UTF-16: save it as UTF-8")]
    DamagedUtf16,
    /// UTF-32, which hardly any program supports.
    #[error("the file is UTF-32: save it as UTF-8")]
    Utf32,
}

/// The end-of-file mark of DOS editors.
const END_OF_FILE: char = '\u{1a}';

/// Decodes a UTF-8 or UTF-16 file. Removes the byte-order mark and end-of-file marks, and ends every line
/// with a line feed.
///
/// # Errors
/// [`TextFileError`] as an `InvalidData` error, so that it combines with read errors.
pub fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let bytes = to_utf8(bytes).map_err(invalid)?;
    let mut text = String::from_utf8(bytes).map_err(|error| {
        let valid = error.utf8_error().valid_up_to();
        let line = error.as_bytes()[..valid].iter().filter(|&&byte| byte == b'\n').count() + 1;
        invalid(TextFileError::NotUtf8 { line, byte: error.as_bytes()[valid] })
    })?;
    text.truncate(text.trim_end_matches(END_OF_FILE).len());
    Ok(if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text })
}

/// Removes the byte-order mark and converts UTF-16 to UTF-8, without other changes. Used for
/// certificates and keys.
///
/// # Errors
/// Damaged UTF-16, and UTF-32.
pub fn to_utf8(mut bytes: Vec<u8>) -> Result<Vec<u8>, TextFileError> {
    let (skipped, unit): (usize, fn([u8; 2]) -> u16) = match bytes.as_slice() {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(TextFileError::Utf32),
        [0xff, 0xfe, ..] => (2, u16::from_le_bytes),
        [0xfe, 0xff, ..] => (2, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, ..] => {
            bytes.drain(..3);
            return Ok(bytes);
        }
        // UTF-8 text contains no zero bytes. In UTF-16 without a mark, every second byte of ASCII
        // text is zero.
        [1..=255, 0, 1..=255, 0, ..] | [1..=255, 0] => (0, u16::from_le_bytes),
        [0, 1..=255, 0, 1..=255, ..] | [0, 1..=255] => (0, u16::from_be_bytes),
        _ => return Ok(bytes),
    };
    let (units, rest) = bytes[skipped..].as_chunks::<2>();
    if !rest.is_empty() {
        return Err(TextFileError::DamagedUtf16);
    }
    let text = char::decode_utf16(units.iter().map(|&bytes| unit(bytes))).collect::<Result<String, _>>();
    text.map(String::into_bytes).map_err(|_| TextFileError::DamagedUtf16)
}

fn invalid(error: TextFileError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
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
            ("UTF-16LE without a mark", utf16(TEXT, u16::to_le_bytes)),
            ("UTF-16BE without a mark", utf16(TEXT, u16::to_be_bytes)),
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
        assert_eq!(error(b"\xff\xfea\0b"), "the file is damaged UTF-16: save it as UTF-8");
        assert_eq!(error(b"\xff\xfe\x00\xd8a\0"), "the file is damaged UTF-16: save it as UTF-8");
        assert_eq!(error(b"\xff\xfe\0\0a\0\0\0"), "the file is UTF-32: save it as UTF-8");
    }

    #[test]
    fn to_utf8_keeps_the_bytes_of_certificates() {
        let pem = b"-----BEGIN X-----\r\nAA==\r\n-----END X-----\r\n";
        assert_eq!(to_utf8(pem.to_vec()), Ok(pem.to_vec()));
        assert_eq!(to_utf8([b"\xef\xbb\xbf", pem.as_slice()].concat()), Ok(pem.to_vec()));
        let text = std::str::from_utf8(pem).expect("ASCII");
        assert_eq!(to_utf8(utf16(&format!("\u{feff}{text}"), u16::to_le_bytes)), Ok(pem.to_vec()));
        assert_eq!(to_utf8(b"\x30\x82\x01\x0a\x02".to_vec()), Ok(b"\x30\x82\x01\x0a\x02".to_vec()), "DER");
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
