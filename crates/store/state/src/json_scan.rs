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

/// Like [`find`], and quicker for a member that most objects lack: it first searches the bytes for the member's name.
#[must_use]
pub fn find_rare<'a>(json: &'a [u8], path: &[&str]) -> Option<&'a [u8]> {
    memchr::memmem::find(json, path.last()?.as_bytes())?;
    find(json, path.iter().copied())
}

/// A copy of an object without the members at these paths, made in one pass.
#[must_use]
pub fn without_members(json: &[u8], paths: &[&[&str]]) -> Vec<u8> {
    let mut copy = Vec::with_capacity(json.len());
    copy_other_members(json, paths, &mut copy);
    copy
}

/// Returns what follows the object.
fn copy_other_members<'a>(mut json: &'a [u8], paths: &[&[&str]], copy: &mut Vec<u8>) -> &'a [u8] {
    copy.push(b'{');
    while let Some((key, value)) = split_key(json) {
        let matching =
            paths.iter().filter_map(|path| path.split_first()).filter(|(name, _)| name.as_bytes() == key);
        let below: Vec<&[&str]> = matching.map(|(_, rest)| rest).collect();
        if below.iter().any(|rest| rest.is_empty()) {
            json = skip_value(value);
            continue;
        }
        copy.extend((copy.last() != Some(&b'{')).then_some(b','));
        let descends = !below.is_empty() && value.starts_with(b"{\"");
        let rest = if descends { value } else { skip_value(value) };
        copy.extend_from_slice(&json[1..json.len() - rest.len()]);
        json = if descends { copy_other_members(rest, &below, copy) } else { rest };
    }
    copy.push(b'}');
    json.get(1..).unwrap_or_default()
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
