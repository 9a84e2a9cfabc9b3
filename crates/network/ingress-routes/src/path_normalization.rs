//! Normalizes request paths for matching.
//!
//! Endpoints treat `//a`, `/x/../a` and `/%61` as `/a`. If rules did not, a client could bypass the
//! rule for `/a` and reach the endpoints of another one. The forwarded path is not changed.

use std::borrow::Cow;

use crate::pattern::ByteText;

/// Removes empty elements, `.`, `..` and needless percent-encoding (RFC 3986, section 6.2.2). Keeps
/// a trailing slash, which is significant for exact rules.
pub(crate) fn normalize_path(path: &str) -> Cow<'_, str> {
    let is_normal = !path.contains('%') && !path.contains("//") && !path.contains("/.");
    if is_normal { path.into() } else { remove_dot_segments(&decode_unreserved(path)).into() }
}

/// Decodes every code, `%2F` and `%25` included.
pub(crate) fn decode_once(path: &str) -> String {
    percent_encoding::percent_decode_str(path).decode_utf8_lossy().into_owned()
}

/// The path as nginx shows it to patterns: decoded once, then without empty elements, `.` and `..`.
pub(crate) fn decode_for_patterns(path: &str) -> ByteText {
    ByteText(remove_dot_segments(&ByteText::new(percent_encoding::percent_decode_str(path)).0))
}

/// Decodes letters, digits and `-._~`, and writes all other codes in upper case.
pub(crate) fn decode_unreserved(path: &str) -> String {
    let mut rest = path;
    let mut text = String::with_capacity(path.len());
    while let Some((before, code)) = rest.split_once('%') {
        text.push_str(before);
        let byte = code.get(..2).and_then(parse_hex);
        match byte.map(char::from) {
            Some(plain) if plain.is_ascii_alphanumeric() || "-._~".contains(plain) => text.push(plain),
            Some(_) => text.extend(["%", &code[..2].to_ascii_uppercase()]),
            // Not a valid code: left for the endpoint to interpret.
            None => text.push('%'),
        }
        rest = if byte.is_some() { &code[2..] } else { code };
    }
    text + rest
}

/// Parses exactly two hexadecimal digits. `from_str_radix` alone would accept a sign.
fn parse_hex(digits: &str) -> Option<u8> {
    if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    u8::from_str_radix(digits, 16).ok()
}

fn remove_dot_segments(path: &str) -> String {
    let mut elements = Vec::new();
    for element in path.split('/') {
        match element {
            "" | "." => {}
            ".." => {
                elements.pop();
            }
            element => elements.push(element),
        }
    }
    let is_folder = matches!(path.rsplit('/').next(), Some("" | "." | ".."));
    let end = if is_folder && !elements.is_empty() { "/" } else { "" };
    format!("/{}{end}", elements.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_has_one_normal_form() {
        for (written, expected) in [
            ("/", "/"),
            ("/a/b/", "/a/b/"),
            ("/a.b/..c", "/a.b/..c"),
            ("//", "/"),
            ("//a///b//", "/a/b/"),
            ("/./a/.", "/a/"),
            ("/x/../a", "/a"),
            ("/a/x/..", "/a/"),
            ("/../../a", "/a"),
            ("/..", "/"),
            ("/%61%7E/%2e%2E/%2E/b", "/b"),
            ("/a%2fb%C3%a9", "/a%2Fb%C3%A9"),
            ("/100%", "/100%"),
            ("/%zz%+1%4", "/%zz%+1%4"),
            ("/%\u{e9}%e\u{e9}", "/%\u{e9}%e\u{e9}"),
            ("*", "*"),
            ("", ""),
        ] {
            assert_eq!(normalize_path(written), expected, "{written}");
        }
    }
}
