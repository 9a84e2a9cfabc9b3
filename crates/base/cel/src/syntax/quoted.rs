//! String and bytes literals.

use crate::value::Value;

/// Reads the literal that starts the text, and returns what follows. In the prefix, `r` turns escapes
/// off and `b` makes bytes.
pub(super) fn read<'s>(prefix: &str, text: &'s str) -> Option<(Value<'static>, &'s str)> {
    let is_raw = prefix.contains(['r', 'R']);
    let is_bytes = prefix.contains(['b', 'B']);
    let quote = ["'''", "\"\"\"", "'", "\""].into_iter().find(|quote| text.starts_with(quote))?;
    let mut rest = &text[quote.len()..];
    let mut bytes = Vec::new();
    while !rest.starts_with(quote) {
        let mut next = rest.chars().next().filter(|next| quote.len() > 1 || !matches!(next, '\n' | '\r'))?;
        rest = &rest[next.len_utf8()..];
        if next == '\\' && !is_raw {
            (next, rest) = read_escape(rest)?;
            if is_bytes {
                bytes.push(u8::try_from(next).ok()?);
                continue;
            }
        }
        bytes.extend(next.encode_utf8(&mut [0; 4]).bytes());
    }
    let value =
        if is_bytes { Value::Bytes(bytes.into()) } else { Value::string(str::from_utf8(&bytes).ok()?) };
    Some((value, &rest[quote.len()..]))
}

fn read_escape(text: &str) -> Option<(char, &str)> {
    let code = |start: usize, end: usize, radix: u32| {
        Some((char::from_u32(u32::from_str_radix(text.get(start..end)?, radix).ok()?)?, &text[end..]))
    };
    let escaped = match text.chars().next()? {
        'x' | 'X' => return code(1, 3, 16),
        'u' => return code(1, 5, 16),
        'U' => return code(1, 9, 16),
        '0'..='3' => return code(0, 3, 8),
        'a' => '\x07',
        'b' => '\x08',
        'f' => '\x0c',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'v' => '\x0b',
        same @ ('\\' | '\'' | '"' | '`' | '?') => same,
        _ => return None,
    };
    Some((escaped, &text[1..]))
}
