//! Reads stored JSON without building a tree.
//!
//! The input is canonical: sorted keys and no whitespace. So a lookup skips values without decoding them.
//! Other input gives meaningless results, but no panic.

use xebec_model::object::metadata::LABELS;

/// The string at a path. `None` if there is none, or if it has escapes.
#[must_use]
pub fn plain_text<'p>(json: &[u8], path: impl IntoIterator<Item = &'p str>) -> Option<&str> {
    let (text, _) = split_string(find(json, path)?)?;
    str::from_utf8(text).ok().filter(|text| !text.contains('\\'))
}

/// The labels of an object. Valid labels need no escapes.
pub fn labels(json: &[u8]) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = find(json, LABELS.path().iter().copied()).unwrap_or_default();
    std::iter::from_fn(move || {
        let (key, value) = split_key(rest)?;
        rest = skip_value(value);
        Some((key, value))
    })
    .filter_map(|(key, value)| Some((str::from_utf8(key).ok()?, plain_text(value, [])?)))
}

/// The input from the value at a path to the end.
#[must_use]
pub fn find<'p>(json: &[u8], path: impl IntoIterator<Item = &'p str>) -> Option<&[u8]> {
    path.into_iter().try_fold(json, |mut rest, wanted| {
        loop {
            let (key, value) = split_key(rest)?;
            if key == wanted.as_bytes() {
                return Some(value);
            }
            rest = skip_value(value);
        }
    })
}

/// A copy of an object without the member at a path. `None` if there is none.
#[must_use]
pub fn without_member(json: &[u8], path: &[&str]) -> Option<Vec<u8>> {
    let value = find(json, path.iter().copied())?;
    // The key has two quotes and a colon.
    let (before, after) = (&json[..json.len() - value.len() - path.last()?.len() - 3], skip_value(value));
    Some(match before.strip_suffix(b",") {
        Some(before) => [before, after].concat(),
        None => [before, after.strip_prefix(b",").unwrap_or(after)].concat(),
    })
}

/// Splits `{"key":…` or `,"key":…` into the key and what follows the colon.
#[must_use]
pub fn split_key(json: &[u8]) -> Option<(&[u8], &[u8])> {
    let [b'{' | b',', member @ ..] = json else { return None };
    let (key, rest) = split_string(member)?;
    Some((key, rest.strip_prefix(b":")?))
}

/// Splits `"text"…` into the text, with its escapes, and what follows.
fn split_string(json: &[u8]) -> Option<(&[u8], &[u8])> {
    let text = json.strip_prefix(b"\"")?;
    let mut end = 0;
    loop {
        end += memchr::memchr2(b'"', b'\\', text.get(end..)?)?;
        if text[end] == b'"' {
            return Some((&text[..end], &text[end + 1..]));
        }
        end += 2;
    }
}

/// What follows the value that the input starts with.
#[must_use]
pub fn skip_value(mut json: &[u8]) -> &[u8] {
    let mut depth = 0_usize;
    while let [byte, rest @ ..] = json {
        match byte {
            b',' | b'}' | b']' if depth == 0 => break,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        json = if *byte == b'"' { split_string(json).unwrap_or_default().1 } else { rest };
    }
    json
}
