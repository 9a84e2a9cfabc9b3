//! Splits the source into tokens.

use super::quoted;
use crate::error::CompileError;
use crate::value::Value;

/// Longer symbols come first.
const SYMBOLS: [&str; 24] = [
    "==", "!=", "<=", ">=", "&&", "||", "<", ">", "+", "-", "*", "/", "%", "!", "?", ":", ".", ",", "(", ")",
    "[", "]", "{", "}",
];

#[derive(Debug)]
pub(super) struct Token<'s> {
    pub(super) offset: usize,
    pub(super) text: &'s str,
    pub(super) kind: TokenKind,
}

#[derive(Debug)]
pub(super) enum TokenKind {
    Symbol,
    Name,
    /// An `int` without its sign, on which its range depends.
    Magnitude(u64),
    Literal(Value<'static>),
    End,
}

/// The tokens, of which the last is the end.
pub(super) fn tokenize(source: &str) -> Result<Vec<Token<'_>>, CompileError> {
    let mut tokens = Vec::new();
    let mut rest = skip_blanks(source);
    while let Some(first) = rest.chars().next() {
        let offset = source.len() - rest.len();
        let (kind, length) = read_token(rest).ok_or_else(|| {
            CompileError::new(source, offset, &format!("Syntax error: token recognition error at: '{first}'"))
        })?;
        tokens.push(Token { offset, text: &rest[..length], kind });
        rest = skip_blanks(&rest[length..]);
    }
    tokens.push(Token { offset: source.len(), text: "<EOF>", kind: TokenKind::End });
    Ok(tokens)
}

fn skip_blanks(mut text: &str) -> &str {
    while let Some(comment) = text.trim_start().strip_prefix("//") {
        text = comment.trim_start_matches(|c| c != '\n');
    }
    text.trim_start()
}

/// The first token and its length.
fn read_token(text: &str) -> Option<(TokenKind, usize)> {
    if text.strip_prefix('.').unwrap_or(text).starts_with(|c: char| c.is_ascii_digit()) {
        return read_number(text);
    }
    if let Some(name) = text.strip_prefix('`') {
        return Some((TokenKind::Name, name.find('`')? + 2));
    }
    let after = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let word = &text[..text.len() - after.len()];
    if after.starts_with(['"', '\''])
        && ["", "r", "b", "br", "rb"].iter().any(|it| it.eq_ignore_ascii_case(word))
    {
        let (value, rest) = quoted::read(word, after)?;
        return Some((TokenKind::Literal(value), text.len() - rest.len()));
    }
    let kind = match word {
        "" => {
            return Some((
                TokenKind::Symbol,
                SYMBOLS.iter().find(|symbol| text.starts_with(**symbol))?.len(),
            ));
        }
        "true" | "false" => TokenKind::Literal(Value::Bool(word == "true")),
        "null" => TokenKind::Literal(Value::Null),
        "in" => TokenKind::Symbol,
        _ => TokenKind::Name,
    };
    Some((kind, word.len()))
}

fn read_number(text: &str) -> Option<(TokenKind, usize)> {
    let (start, radix) = if text.starts_with("0x") { (2, 16) } else { (0, 10) };
    let skip_digits =
        |from: usize| text.len() - text[from..].trim_start_matches(|c: char| c.is_digit(radix)).len();
    let skip_part = |from: usize, marks: &[&str]| {
        let mark = marks.iter().find(|mark| text[from..].starts_with(**mark));
        let digits = mark.map(|mark| from + mark.len()).filter(|digits| skip_digits(*digits) > *digits);
        digits.map_or(from, skip_digits)
    };
    let whole_end = skip_digits(start);
    let end = skip_part(skip_part(whole_end, &["."]), &["e+", "e-", "e", "E+", "E-", "E"]);
    if radix == 10 && end > whole_end {
        return Some((TokenKind::Literal(Value::Double(text[..end].parse().ok()?)), end));
    }
    let number = u64::from_str_radix(&text[start..whole_end], radix).ok()?;
    if text[whole_end..].starts_with(['u', 'U']) {
        return Some((TokenKind::Literal(Value::Uint(number)), whole_end + 1));
    }
    Some((TokenKind::Magnitude(number), whole_end))
}
